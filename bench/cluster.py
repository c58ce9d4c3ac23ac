"""Three nodes of Chronik on free ports of this machine."""

import pathlib

from rig import Broker, free_port
from runner.cluster import Cluster
from runner.common import await_state

SETTLE_DEADLINE_S = 60


class MeasuredCluster(Cluster):
    """Three nodes with separate data directories."""

    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        controllers = [free_port() for _ in range(3)]
        voters = ",".join(f"{id}@127.0.0.1:{port}" for id, port in enumerate(controllers, 1))
        super().__init__()
        for id, controller in enumerate(controllers, 1):
            node = Broker(self.dir / f"node{id}")
            node.overrides += [
                f"node.id={id}",
                f"listeners=PLAINTEXT://127.0.0.1:{node.port},CONTROLLER://127.0.0.1:{controller}",
                f"controller.quorum.voters={voters}",
                "controller.listener.names=CONTROLLER",
                "default.replication.factor=3",
                "min.insync.replicas=2",
            ]
            node.dir.mkdir(parents=True)
            self.nodes.append(node)

    @property
    def bootstrap(self):
        return self.nodes[0].address

    def await_controller(self):
        """The ID of the only active controller."""
        return self.nodes.index(self.active_controller()) + 1

    def await_in_sync(self, every_s=0.1, timeout_s=SETTLE_DEADLINE_S):
        """Waits until all replicas are in sync."""
        what = f"all replicas in sync (see {self.dir})"
        await_state(what, lambda: not self.metric("chronik_under_replicated_partitions "), timeout_s, every_s)
