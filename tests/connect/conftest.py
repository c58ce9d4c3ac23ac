import pytest
from nodes import TIMEOUT_S, Cluster


@pytest.fixture(scope="session")
def nodes(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster")) as cluster:
        cluster.start()
        cluster.chronik("cluster", "health", "--wait", f"{TIMEOUT_S}s")
        yield cluster


@pytest.fixture
def cluster(nodes):
    """The nodes with both workers, and without connectors. All tests share the processes, because Java starts slowly."""
    nodes.start_workers()
    for name in nodes.rest("GET", "/connectors"):
        nodes.rest("DELETE", f"/connectors/{name}")
    return nodes
