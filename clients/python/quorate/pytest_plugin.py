"""The fixture quorate_cluster, which pytest finds through the package's entry point."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from .testing import Cluster

_SHOWN_LINES = 30


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "quorate(*flags, nodes=3, exec=None, beside=None, ...): the arguments of quorate.testing.Cluster for quorate_cluster")


@pytest.fixture
def quorate_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A new quorate.testing.Cluster, with the arguments of the closest mark `quorate`. The report of a failed test has the ends of its logs."""
    mark = request.node.get_closest_marker("quorate")
    with Cluster(*mark.args, **mark.kwargs) if mark else Cluster() as cluster:
        yield cluster
        for log in sorted(cluster.directory.glob("node*.log")):
            print(f"-- the end of {log.name}", *log.read_text(errors="replace").splitlines()[-_SHOWN_LINES:], sep="\n")
