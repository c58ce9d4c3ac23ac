import pytest
from proxy_cluster import ProxyCluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Three nodes behind nginx. Each file has its own, so that a failed restart does not fail the others."""
    with ProxyCluster(tmp_path_factory.mktemp("cluster")) as cluster:
        yield cluster
