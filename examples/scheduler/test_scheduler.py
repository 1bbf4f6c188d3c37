"""Tests of ./scheduler, in C or in Go. Each has its own cluster of three processes."""
import os
import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.quorate(exec='./scheduler {config} 10 >>"$QUORATE_LOCAL_DIR/fired"')


def expect_each_run_once(cluster):
    environment = os.environ | {"QUORATE_ENDPOINT": cluster.url(cluster.leader())}
    subprocess.run([Path(__file__).with_name("check"), cluster.directory / "fired"], env=environment, check=True)


@pytest.fixture
def cluster(quorate_cluster):
    expect_each_run_once(quorate_cluster)
    return quorate_cluster


def test_the_leader_is_killed(cluster):
    cluster.kill("leader")
    expect_each_run_once(cluster)


def test_the_leader_is_cut_off(cluster):
    cluster.cut("leader")
    expect_each_run_once(cluster)
    cluster.heal()
    expect_each_run_once(cluster)


def test_a_response_is_lost(cluster):
    cluster.fault("leader", "lose-response 2")
    expect_each_run_once(cluster)


def test_a_disk_is_lost(cluster):
    cluster.wipe("leader")
    expect_each_run_once(cluster)


def test_all_nodes_lose_power(cluster):
    cluster.power_cut("all")
    cluster.restart("all")
    expect_each_run_once(cluster)
