import pytest
from harness.identity_provider import IdentityProvider
from registry_cluster import RegistryCluster, secured


@pytest.fixture(scope="session")
def provider(tmp_path_factory):
    provider = IdentityProvider(tmp_path_factory.mktemp("provider"))
    with provider:
        yield provider


@pytest.fixture(scope="session")
def cluster(tmp_path_factory, provider):
    """Three secured nodes."""
    with RegistryCluster(tmp_path_factory.mktemp("cluster"), 3, secured(provider)) as cluster:
        yield cluster


@pytest.fixture
def single(tmp_path):
    """A new node without logins."""
    with RegistryCluster(tmp_path / "cluster", 1) as cluster:
        yield cluster
