"""The cases of a target share one cluster."""

import pytest
from harness import OPTIONS
from harness.faults import Environment, running_cluster


@pytest.fixture(scope="session")
def cluster(target, tmp_path_factory):
    with running_cluster(target, tmp_path_factory.mktemp(target)) as running:
        yield running


@pytest.fixture
def environment(cluster, tmp_path, rng):
    return Environment(cluster, tmp_path, rng, OPTIONS.long)
