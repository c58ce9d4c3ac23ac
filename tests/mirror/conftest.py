"""Each case gets a new target cluster, because two clusters of Kafka use the same producer IDs."""

import pytest
from harness import OPTIONS
from harness.faults import Environment, running_cluster
from sources import TARGET_SETTINGS


@pytest.fixture
def environment(target, tmp_path_factory, request, rng):
    # pytest deletes `tmp_path` if only the start or the stop of the cluster fails.
    folder = tmp_path_factory.mktemp(request.node.originalname)
    with running_cluster(target, folder / "target", TARGET_SETTINGS) as cluster:
        yield Environment(cluster, folder, rng, OPTIONS.long)
