import pytest
from harness.identity_provider import IdentityProvider
from nodes import RegistryCluster, secured


@pytest.fixture(scope="session")
def provider(tmp_path_factory):
    provider = IdentityProvider(tmp_path_factory.mktemp("provider"))
    with provider:
        yield provider


@pytest.fixture(scope="session")
def cluster(provider):
    """Three secured nodes."""
    with RegistryCluster(3, secured(provider)) as cluster:
        yield cluster


@pytest.fixture
def single():
    """A new node without logins."""
    with RegistryCluster(1) as cluster:
        yield cluster
