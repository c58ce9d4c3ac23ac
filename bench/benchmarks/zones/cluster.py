"""Three nodes in three network namespaces and racks, and an object store with the latency of a cloud."""

import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import permutations
from pathlib import Path
from typing import Any

from harness import Cluster, Node, await_state, hosts
from harness.host_cluster import NODES, HostNode
from harness.object_store import Proxy, Store
from harness.settings import Settings

from benchmarks.limited import memory_limit
from benchmarks.limited.cloud_disk import Mounted, mounted
from benchmarks.measured_cluster import MIB, REPLICATION

STORE_DELAYS_S = {"put": 0.1, "get": 0.03}


class ZoneCluster(Cluster):
    """`mode` is the value of `cross.rack.replication` for the topic of the load. `stack` owns the disks and namespaces."""

    nodes: list[HostNode]  # type: ignore[assignment]

    def __init__(self, stack: ExitStack, proxy: Proxy, mode: str, settings: Settings) -> None:
        self.stack = stack
        self.proxy = proxy
        self.mode = mode
        self.volumes: dict[int, Mounted] = {number: stack.enter_context(mounted()) for number in NODES}

        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="chronik-bench-")))
        super().__init__(folder, len(NODES), {**REPLICATION, **proxy.settings, **settings}, node_type=HostNode)

        # Clients and the store have the address of the bridge, so their bytes do not count.
        for sender, receiver in permutations(self.nodes, 2):
            sender.machine.count_bytes_to(receiver.host)

    def new_node(self, number: int, **options: Any) -> Node:
        node = super().new_node(number, data=self.volumes[number].directory / "data", **options)
        assert isinstance(node, HostNode)
        self.stack.callback(node.machine.close)

        node.settings["broker.rack"] = f"zone{number}"
        node.prefix = [*memory_limit.new_group(self.stack, memory_limit.NODE_BYTES), *node.prefix]
        return node

    def create_topic(self, topic: str, partitions: int, mode: str) -> None:
        config = ["-c", f"cross.rack.replication={mode}"] if mode != "direct" else []
        self.run("topic", "create", topic, "-y", "-p", partitions, *config)
        self.await_health()

    def bytes_between_nodes(self) -> int:
        return sum(node.machine.counted_bytes() for node in self.nodes)

    def store_requests(self) -> Counter[tuple[str, str]]:
        """By operation and address of the node."""
        with self.proxy.lock:
            return self.proxy.requests_by_client.copy()

    def peak_memory_mb(self) -> float:
        """The highest resident memory that a node has had."""
        return max(node.memory("VmHWM") for node in self.nodes) / MIB

    def await_store_in_use(self) -> None:
        def is_in_use() -> bool:
            return self.metric("chronik_store_replication_active ") == len(self.nodes)

        await_state("all nodes use the store", is_in_use, self.timeout_s, every_s=0.2)


@contextmanager
def started(mode: str, settings: Settings) -> Iterator[ZoneCluster]:
    """New nodes and a new store. This process stays in their network, which has no route to other machines."""
    hosts.enter_private_network()
    with ExitStack() as stack:
        store = stack.enter_context(Store(stack.enter_context(mounted()).directory / "minio"))
        proxy = stack.enter_context(Proxy(store, host=hosts.DRIVER))
        proxy.operation_delays_s = STORE_DELAYS_S

        cluster = stack.enter_context(ZoneCluster(stack, proxy, mode, settings))
        cluster.start()
        cluster.await_health()
        yield cluster
