import pytest
from connect_cluster import ConnectCluster


@pytest.fixture(scope="session")
def nodes(tmp_path_factory):
    with ConnectCluster(tmp_path_factory.mktemp("cluster")) as cluster:
        cluster.start()
        cluster.await_health()
        yield cluster


@pytest.fixture
def cluster(nodes):
    """The nodes with both workers, and without connectors. All tests share the processes, because Java starts slowly."""
    nodes.start_workers()
    for name in nodes.rest("GET", "/connectors"):
        nodes.rest("DELETE", f"/connectors/{name}")
    return nodes
