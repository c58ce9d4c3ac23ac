"""The clusters that `--target` selects."""

from pathlib import Path
from typing import NamedTuple

from .cluster import Cluster
from .kafka import KafkaNode
from .node import Node
from .settings import Settings, common_settings


class Target(NamedTuple):
    node_type: type[Node]
    brokers: int
    controllers: int = 0


TARGETS = {
    "chronik": Target(Node, brokers=1),
    "cluster": Target(Node, brokers=3),
    "separate": Target(Node, brokers=3, controllers=3),
    "kafka": Target(KafkaNode, brokers=1),
    "kafka-cluster": Target(KafkaNode, brokers=3),
}


def new_cluster(target: str, folder: Path, settings: Settings | None = None) -> Cluster:
    """The cluster of a target with `common_settings`, not started."""
    node_type, brokers, controllers = TARGETS[target]
    all_settings = {**common_settings(brokers), **(settings or {})}
    return Cluster(folder, brokers, all_settings, controllers=controllers, node_type=node_type)
