"""A topic with `write.caching=all`."""

import functools
import re

import admin
import journal
from acknowledged import Acknowledged, offset_of
from harness import await_state
from release_cluster import TIMEOUT_S, ReleaseCluster, ReleaseNode

TOPIC = "cached"
TOPIC_SETTINGS = {"write.caching": "all"}
POLL_S = 0.5


def await_written(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Waits until each journal has the last record of the topic. Before that, `kill -9` may lose the record."""
    if TOPIC not in state.records:
        return

    topic_names = admin.topic_names(cluster.nodes[0])
    last = offset_of(state.records[TOPIC][0][-1])
    written = re.compile(rf"append \d+\.\.={last} |flushed \d+\.\.{last + 1} ")

    def is_written(node: ReleaseNode) -> bool:
        return any(entry.topic == TOPIC and written.match(entry.text) for entry in journal.entries(node, topic_names))

    for node in cluster.nodes:
        await_state(
            f"the cached records on the disk of node {node.number}",
            functools.partial(is_written, node),
            TIMEOUT_S,
            POLL_S,
        )
