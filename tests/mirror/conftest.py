"""Each case gets a new target cluster, because two clusters of Kafka use the same producer IDs."""

import pytest
from harness import OPTIONS
from harness.faults import Environment, running_cluster
from sources import TARGET_SETTINGS


@pytest.fixture
def environment(target, tmp_path, rng):
    with running_cluster(target, tmp_path / "target", TARGET_SETTINGS) as cluster:
        yield Environment(cluster, tmp_path, rng, OPTIONS.long)
