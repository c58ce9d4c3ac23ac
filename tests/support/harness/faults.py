"""A cluster whose nodes a test kills, and the random choices of that test."""

import random
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from . import clients
from .cluster import Cluster
from .settings import QUICK_GROUPS, SHORT_SESSIONS
from .targets import new_cluster
from .waiting import await_state

# Short timeouts, so that a killed broker is replaced and can return soon.
QUICK_RECOVERY = {
    **SHORT_SESSIONS, "group.min.session.timeout.ms": "1000",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "500",
    "group.streams.session.timeout.ms": "4000", "group.streams.min.session.timeout.ms": "4000", "group.streams.num.standby.replicas": "1",
    "group.streams.heartbeat.interval.ms": "500", "group.streams.min.heartbeat.interval.ms": "500",
    "group.streams.initial.rebalance.delay.ms": "500",
    **QUICK_GROUPS,
}


@contextmanager
def running_cluster(target, folder, settings=None):
    """The cluster of a target with `QUICK_RECOVERY`. Its nodes must stop cleanly at the end."""
    with new_cluster(target, folder, QUICK_RECOVERY | (settings or {})) as cluster:
        cluster.start()
        yield cluster
        cluster.stop()


@dataclass
class Environment:
    """What a test gets. `dir` is for its own files."""

    broker: Cluster
    dir: Path
    random: random.Random
    long: bool

    def kill_node(self):
        """Kills a random node and starts it again."""
        return self.restart(self.random.choice(self.broker.nodes))

    def kill_leader(self, topic, partition):
        """Kills the leader of a partition and starts it again."""
        def leading():
            leader = clients.leader(self.broker.bootstrap, topic, partition)
            return [node for node in self.broker.nodes if node.number == leader]
        return self.restart(*await_state(f"a leader of {topic}-{partition}", leading, clients.TIMEOUT_S, every_s=0.1))

    def restart(self, node):
        node.kill()
        return f"killed node {node.number} (ready again after {node.start():.1f} s)"

    def kill_all_nodes(self):
        """Kills all nodes and starts them again."""
        self.broker.kill()
        self.broker.start()
        return "killed all nodes"
