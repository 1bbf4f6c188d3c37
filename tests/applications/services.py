"""Programs on SQLAlchemy: each runs its migrations and its main job."""

from concurrent.futures import ThreadPoolExecutor

from kit import Application, Connection, scene


@scene
def mlflow_tracks_runs_and_registers_a_model(nodes):
    nodes.start()
    app = Application(nodes, "mlflow")
    with app.serve(f"mlflow server --backend-store-uri '{app.url('sqlite+quorate')}' --host 127.0.0.1 --port $PORT --workers 1 --allowed-hosts '*'", "/health") as port:
        app.run(f"MLFLOW_TRACKING_URI=http://127.0.0.1:{port} python $PROGRAMS/track.py")
    app.run(f"mlflow db upgrade '{app.url('sqlite+quorate')}'")
    assert nodes.leader().query("SELECT count(*) FROM metrics") == [[50]]


@scene
def airflow_runs_a_dag(nodes):
    """Airflow takes a URL that begins with sqlite for the name of a file."""
    nodes.start()
    app = Application(nodes, "airflow")
    app.environment |= {"AIRFLOW__DATABASE__SQL_ALCHEMY_CONN": app.url("quorate"), "AIRFLOW__DATABASE__SQL_ALCHEMY_CONN_ASYNC": app.url("quorate+aio"),
                        "AIRFLOW__CORE__LOAD_EXAMPLES": "false"}
    app.run("mkdir -p airflow/dags && cp $PROGRAMS/two_tasks.py airflow/dags && airflow db migrate && airflow dags reserialize && airflow dags test tea")
    assert nodes.leader().query("SELECT task_id, CAST(value AS INTEGER) FROM xcom ORDER BY 1") == [["brew", 21], ["serve", 42]]


@scene
def jupyterhub_keeps_users_and_deletes_their_tokens_with_them(nodes):
    nodes.start()
    app = Application(nodes, "web")
    token = "a-token-of-the-administrator"
    (nodes.directory / "jupyterhub_config.py").write_text(f"""
c.JupyterHub.db_url = {app.url("sqlite+quorate")!r}
c.JupyterHub.hub_bind_url = "http://127.0.0.1:{nodes.port()}"
c.ConfigurableHTTPProxy.api_url = "http://127.0.0.1:{nodes.port()}"
c.JupyterHub.authenticator_class = "null"
c.JupyterHub.services = [{{"name": "admin", "api_token": "{token}", "admin": True}}]
""")
    for first in True, False:
        with app.serve("jupyterhub --ip 127.0.0.1 --port $PORT", "/hub/health") as port:
            def ask(method, path, port=port):
                return Connection(port).ask(method, f"/hub/api/{path}", "{}", {"Authorization": f"token {token}"}).status
            if first:
                assert [ask("POST", path) for path in ("users/ada", "users/bob", "users/ada/tokens", "users/bob/tokens")] == [201] * 4
            else:
                assert ask("DELETE", "users/bob") == 204
    assert nodes.leader().query("SELECT name FROM api_tokens LEFT JOIN users ON users.id = user_id WHERE user_id NOT NULL") == [["ada"]]


@scene
def fastapi_with_asynchronous_sqlalchemy_outlasts_a_stop_of_the_leader(nodes):
    nodes.start()
    app = Application(nodes, "web")
    app.environment["DATABASE_URL"] = app.url("sqlite+aioquorate")
    with app.serve("env PYTHONDONTWRITEBYTECODE=1 uvicorn notes:app --app-dir $PROGRAMS --port $PORT", "/notes") as port, ThreadPoolExecutor(8) as pool:
        added = {f"n{number}": pool.submit(Connection(port).ask, "POST", f"/notes/n{number}", "") for number in range(400)}
        added["n100"].result()
        nodes.leader().stop()
        ids = {text: answer.result().json for text, answer in added.items()}
        assert Connection(port).ask("POST", "/notes/n0", "").status == 409
        assert Connection(port).ask("GET", "/notes").json == ids


@scene
def alembic_keeps_the_children_of_a_table_that_it_rebuilds(nodes):
    nodes.start()
    app = Application(nodes, "web")
    nodes.leader().execute("CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT)", "CREATE TABLE posts (author REFERENCES users ON DELETE CASCADE)",
                           "INSERT INTO users VALUES (1, 'Ada')", "INSERT INTO posts VALUES (1)")
    app.run(f"python $PROGRAMS/rebuild.py '{app.url('sqlite+quorate')}'")
    assert nodes.leader().query("SELECT name FROM posts JOIN users ON id = author") == [["Ada"]]
