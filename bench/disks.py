#!/usr/bin/env python3
"""Chronik and Apache Kafka on slow disks, with the default settings of real clients. Needs root and 10 GB of free memory.

    bench/disks.py [--rounds 3] [--system NAME]… [LOAD]…

Each measurement has new nodes on a new disk; three nodes share one. Records have 1,000 bytes and `acks=all`. The writes of the
device include those of a final `sync`, and so all of Kafka's. CHRONIK_BIN selects another program, which is not built.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass

import load
import real_clients
import rig
from cloud_disk import Disk, Mounted, mounted, used_by_new_nodes
from runner.broker import ChronikNode
from runner.process import chronik_command

TOPIC = "load"
SECONDS = 25
LOW_RATE = 1000
CLOUD = Disk(sync_delay_ms=1, mb_per_s=125)
# Two cores can saturate two of these.
SMALL = Disk(sync_delay_ms=1, mb_per_s=40)
SLOW = Disk(sync_delay_ms=2)
# The figures of a client by their units, and the bytes that it has written.
Result = tuple[dict[str, float], float]


def java(records: int) -> Callable[[str], Result]:
    def run(bootstrap: str) -> Result:
        rate = real_clients.perf_test(bootstrap, TOPIC, records)
        return {"MB/s": rate * load.RECORD_BYTES / 1e6}, records * load.RECORD_BYTES
    return run


def librdkafka(bootstrap: str) -> Result:
    # As with keys, each record goes to another partition.
    settings = ["enable.idempotence=true", "sticky.partitioning.linger.ms=0"]
    producer = real_clients.Producer("librdkafka", bootstrap, TOPIC, 0, SECONDS, settings)
    rate, records = map(float, producer.output().split())
    return {"MB/s": rate * load.RECORD_BYTES / 1e6}, records * load.RECORD_BYTES


def latency(has_nagle: bool) -> Callable[[str], Result]:
    def run(bootstrap: str) -> Result:
        settings = ["linger.ms=0", f"socket.nagle.disable={not has_nagle}"]
        samples = real_clients.Producer("librdkafka", bootstrap, TOPIC, LOW_RATE, 5, settings).samples()[LOW_RATE:]
        return {"ms (p50)": statistics.median(ms for _, ms in samples)}, 0
    return run


def start_bench(bootstrap: str, action: str, *options: str) -> subprocess.Popen[bytes]:
    arguments = [str(load.CHRONIK), "-b", bootstrap, "-f", "json", "bench", action, TOPIC, "--warm-up", "0s", *options]
    return subprocess.Popen(arguments, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)


def large_batches(bootstrap: str, seconds: int = 6) -> Result:
    result = json.loads(start_bench(bootstrap, "produce", "--clients", "4", "--for", f"{seconds}s").communicate()[0])
    return {"MB/s": result["records_per_second"] * load.RECORD_BYTES / 1e6}, result["records"] * load.RECORD_BYTES


def sustained(bootstrap: str) -> Result:
    """A new node fills journal files with zeros, which takes seconds on a small disk."""
    return large_batches(bootstrap, SECONDS)


def six_readers(bootstrap: str) -> Result:
    start_bench(bootstrap, "produce", "--rate", "125000", "--for", "8s").communicate()
    readers = [start_bench(bootstrap, "consume", "--for", "5s") for _ in range(6)]
    rates = [json.loads(reader.communicate()[0])["records_per_second"] for reader in readers]
    return {"MB/s": sum(rates) * load.RECORD_BYTES / 1e6}, 0


@dataclass
class Load:
    client: str
    run: Callable[[str], Result]
    partitions: int
    disk: Disk
    nodes: int = 1
    # The value of `write.caching` for Chronik.
    caching: str = "false"
    # The number of such disks, each with a data directory. Only for one node.
    disks: int = 1

    def __str__(self) -> str:
        caching = f", `write.caching={self.caching}`" * (self.caching != "false")
        return f"{self.client}, partitions: {self.partitions:,}, nodes: {self.nodes}, disks: {self.disks} ({self.disk}){caching}"


LOADS = {
    "many": Load("idempotent librdkafka", librdkafka, 2000, Disk()),
    "many-slow": Load("idempotent librdkafka", librdkafka, 2000, Disk(sync_delay_ms=1)),
    "many-cloud": Load("idempotent librdkafka", librdkafka, 2000, CLOUD),
    "many-cloud-cached": Load("idempotent librdkafka", librdkafka, 2000, CLOUD, caching="all"),
    "six": Load("Java", java(900_000), 6, Disk()),
    "six-slow": Load("Java", java(900_000), 6, SLOW),
    "one-slow": Load("Java", java(360_000), 1, SLOW),
    "one-slow-cached": Load("Java", java(450_000), 1, SLOW, caching="all"),
    "replicated-slow": Load("Java", java(150_000), 1, SLOW, nodes=3),
    "replicated-slow-cached": Load("Java", java(240_000), 1, SLOW, nodes=3, caching="all"),
    "saturated": Load("Java", java(1_200_000), 24, CLOUD),
    "saturated-cached": Load("Java", java(1_200_000), 24, CLOUD, caching="all"),
    "nagle": Load("librdkafka at 1,000/s with Nagle's algorithm", latency(True), 1, SLOW),
    "no-nagle": Load("librdkafka at 1,000/s", latency(False), 1, SLOW),
    "large": Load("`chronik bench` with large batches", large_batches, 6, Disk()),
    "one-disk": Load("`chronik bench` with large batches", sustained, 6, SMALL),
    "two-disks": Load("`chronik bench` with large batches", sustained, 6, SMALL, disks=2),
    "readers": Load("six readers of 1 GB", six_readers, 6, Disk()),
}


class NodeWithLogDirs(ChronikNode):
    """`--data-dir` has precedence over `log.dirs`."""

    def arguments(self) -> list[object]:
        return list(chronik_command(self.settings["log.dirs"], self.settings))


def written_to(volumes: list[Mounted]) -> list[int]:
    return [sum(counts) for counts in zip(*(volume.written() for volume in volumes), strict=True)]


def measure(system: str, chosen: Load) -> dict[str, float]:
    settings = [("write.caching", chosen.caching)] if system == "chronik" else []
    with ExitStack() as stack:
        others = [stack.enter_context(mounted(chosen.disk)) for _ in range(chosen.disks - 1)]
        volumes = [stack.enter_context(used_by_new_nodes(chosen.disk)), *others]
        directories = {"log.dirs": ",".join(str(volume.directory / "data") for volume in volumes)} if others else {}
        node_type = NodeWithLogDirs if others and system == "chronik" else None
        cluster = stack.enter_context(load.LoadedCluster(system, chosen.nodes, directories, node_type=node_type))
        cluster.create_topic(TOPIC, chosen.partitions, settings)
        os.sync()
        before, cpu = written_to(volumes), cluster.resources()["cpu"]
        figures, produced = chosen.run(cluster.bootstrap)
        cpu = cluster.resources()["cpu"] - cpu
        os.sync()
        operations, written = (now - earlier for now, earlier in zip(written_to(volumes), before, strict=True))
    if produced:
        copies = produced * chosen.nodes
        figures |= {"operations per GB": operations * 1e9 / copies, "bytes per byte": written / copies, "CPU s per GB": cpu * 1e9 / copies}
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--system", choices=["chronik", "kafka"], action="append")
    parser.add_argument("loads", nargs="*", metavar="LOAD", help=", ".join(LOADS))
    arguments = parser.parse_args()
    if unknown := set(arguments.loads) - set(LOADS):
        parser.error(f"unknown loads: {', '.join(sorted(unknown))}")
    load.prepare(tempfile.gettempdir())
    real_clients.install()
    table = rig.Table()
    for at in range(arguments.rounds):
        for name in arguments.loads or LOADS:
            for system in (arguments.system or ["chronik", "kafka"])[::-1 if at % 2 else 1]:
                figures = measure(system, LOADS[name])
                print(name, system, {unit: round(value, 2) for unit, value in figures.items()}, file=sys.stderr)
                for unit, value in figures.items():
                    table.add(f"{LOADS[name]}: {system}, {unit}", "", "", value)
    table.print()


if __name__ == "__main__":
    main()
