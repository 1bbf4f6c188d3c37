"""A DAG of Airflow whose second task gets the result of the first."""

from airflow.sdk import dag, task


@task
def brew():
    return 21


@task
def serve(cups):
    return 2 * cups


@dag
def tea():
    serve(brew())


tea()
