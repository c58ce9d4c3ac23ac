"""New nodes of one system on new disks, and the measurement of loads on them."""

import os
import sys
import time
from contextlib import ExitStack
from typing import Any
from urllib.request import urlopen

import rig
from cloud_disk import Mounted, mounted, used_by_new_nodes
from load import RECORD_BYTES, LoadedCluster
from loads import LOADS, TARGETS, Load, Setup, warm_up
from runner.broker import ChronikNode
from runner.common import await_state, command
from runner.process import chronik_command

# A measurement is repeated if the host withholds more of the CPU time. The last attempt counts in any case.
STEAL_PERCENT_MAX = 5
ATTEMPTS = 3


class NodeWithLogDirs(ChronikNode):
    """`--data-dir` has precedence over `log.dirs`."""

    def arguments(self) -> list[object]:
        return list(chronik_command(self.settings["log.dirs"], self.settings))


def run(setup: Setup, system: str, targets: list[str], loads: list[str]) -> list[dict[str, Any]]:
    """Returns the figures of each load and target, and those of the node."""
    with ExitStack() as stack:
        others = [stack.enter_context(mounted(setup.disk)) for _ in range(setup.disks - 1)]
        volumes = [stack.enter_context(used_by_new_nodes(setup.disk)), *others]
        # By default, Kafka keeps the files of a deleted topic for a minute.
        settings = {"log.segment.delete.delay.ms": "1000"} if system == "kafka" else {}
        if others:
            settings["log.dirs"] = ",".join(str(volume.directory / "data") for volume in volumes)
        cluster = stack.enter_context(LoadedCluster(system, setup.nodes, settings, NodeWithLogDirs if others else None))
        node = {"ready_s": cluster.ready_s, "idle_mb": cluster.memory_mb()}
        if setup.has_warm_up:
            warm_up(cluster, "warm-up")
            delete(cluster, volumes, "warm-up")
        results = []
        for name in loads:
            cluster.create_topic(name, LOADS[name].partitions)
            if prepare := LOADS[name].prepare:
                prepare(cluster, name)
            for target in targets:
                cluster.run("topic", "alter", name, "-y", "-c", TARGETS[target].setting)
                figures = measure(cluster, volumes, name, LOADS[name])
                print(f"  {name}, {target}: {', '.join(f'{key} {value:.4g}' for key, value in figures.items())}", file=sys.stderr)
                results.append({"load": name, "target": target} | figures)
            if name != loads[-1] and figures.get("mb_per_s"):
                delete(cluster, volumes, name)
        return [*results, {"load": "node", "target": system.capitalize(), "loaded_mb": cluster.memory_mb()} | node]


def measure(cluster: LoadedCluster, volumes: list[Mounted], topic: str, load: Load) -> dict[str, float]:
    for discarded in range(ATTEMPTS):
        flush(cluster)
        os.sync()
        before, cpu, begin, stolen = written_to(volumes), cluster.cpu_seconds(), time.monotonic(), rig.steal_seconds()
        figures, records = load.run(cluster, topic)
        flush(cluster)
        cpu = cluster.cpu_seconds() - cpu
        steal = 100 * (rig.steal_seconds() - stolen) / (time.monotonic() - begin) / (os.cpu_count() or 1)
        figures |= {"steal_percent": steal, "discarded": discarded}
        if steal <= STEAL_PERCENT_MAX:
            break
    if gigabytes := records * RECORD_BYTES / 1e9:
        # The writes include those of the page cache.
        os.sync()
        operations, written = (now - earlier for now, earlier in zip(written_to(volumes), before, strict=True))
        figures |= {"cpu_s_per_gb": cpu / gigabytes, "operations_per_gb": operations / gigabytes, "bytes_per_byte": written / 1e9 / gigabytes}
    return figures


def flush(cluster: LoadedCluster) -> None:
    """Records that are only in Chronik's journal or memory belong to the costs of their own load, and not of the next."""
    for node in cluster.nodes if cluster.system == "chronik" else []:
        urlopen(f"http://{node.admin_address}/flush", data=b"", timeout=120).close()


def written_to(volumes: list[Mounted]) -> list[int]:
    return [sum(counts) for counts in zip(*(volume.written() for volume in volumes), strict=True)]


def delete(cluster: LoadedCluster, volumes: list[Mounted], topic: str) -> None:
    """Frees the memory that the records take in the page cache and in the disks."""
    cluster.run("topic", "delete", "-y", topic)
    await_state(f"the deletion of {topic}", lambda: not any(cluster.data.glob(f"{topic}-*")), 60, every_s=0.1)
    os.sync()
    for volume in volumes:
        command(["fstrim", volume.directory])
