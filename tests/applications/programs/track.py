"""Uses the server of MLflow at $MLFLOW_TRACKING_URI: runs, a search, and the registry of models."""

import mlflow

experiment = mlflow.set_experiment("Tea")
for rate in range(5):
    with mlflow.start_run(run_name=f"Run {rate}") as run:
        mlflow.log_params({"rate": rate})
        for step in range(10):
            mlflow.log_metric("loss", rate + 1 / (step + 1), step=step)

client = mlflow.MlflowClient()


def found(condition):
    return [each.data.params["rate"] for each in client.search_runs([experiment.experiment_id], condition, order_by=["metrics.loss DESC"])]


assert found("metrics.loss < 2") == ["1", "0"]
assert (found("attributes.run_name LIKE 'run 3'"), found("attributes.run_name ILIKE 'run 3'")) == ([], ["3"])
assert len(client.get_metric_history(run.info.run_id, "loss")) == 10
client.create_registered_model("taster")
version = client.create_model_version("taster", f"runs:/{run.info.run_id}/model", run.info.run_id).version
client.set_registered_model_alias("taster", "best", version)
client.rename_registered_model("taster", "judge")
assert client.get_model_version_by_alias("judge", "best").run_id == run.info.run_id
client.delete_run(run.info.run_id)
assert found("") == ["3", "2", "1", "0"]
