#!/usr/bin/env python3
"""Tiered storage of one node on MinIO: latency, reads, requests, memory and a restore.

    bench/tier.py [--rounds 3] [--mib 512] [--cache-mib 256] [--seconds 10] [--rate 20000] [--store-cores 0]

Builds the `dist` binaries, unless CHRONIK_BIN names a program. Needs root for its network namespace, and disk space for
twelve times --mib. Run it on an idle machine.
"""

import argparse
import importlib
import os
import random
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

import load
import rig

sys.path += [str(rig.ROOT / "tests" / suite) for suite in ("tier", "transactions", "mirror")]
import launcher  # type: ignore[import-not-found]
import store  # type: ignore[import-not-found]
from runner.common import await_state

MIB, GIB, VALUE_BYTES = 1 << 20, 1 << 30, 1 << 16
OBJECT_BYTES, READ_AHEAD_BYTES, ROUND_TRIP_S = 16 * MIB, 32 * MIB, 0.1
PARTITIONS, TIMEOUT_S = 1000, 600
TIERED = {"remote.storage.enable": "true", "segment.bytes": str(8 * MIB), "local.retention.bytes": "1"}


class Measurement:
    """The modules are imported late, because they need the Python of the client suites."""

    def __init__(self, stack: ExitStack, options: argparse.Namespace, table: rig.Table) -> None:
        self.kafka, self.nodes, self.records, self.clients = map(importlib.import_module, ("confluent_kafka", "nodes", "records", "clients"))
        self.options, self.table, self.folder = options, table, Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cores = sorted(os.sched_getaffinity(0))
        # Threads and processes inherit the cores of the thread that starts them.
        os.sched_setaffinity(0, cores[:options.store_cores] or cores)
        self.store = stack.enter_context(store.Store(self.folder / "minio"))
        self.proxy = stack.enter_context(store.Proxy(self.store))
        os.sched_setaffinity(0, cores[options.store_cores:])
        settings = {"remote.log.upload.interval.ms": 900_000, "memory.remote.bytes": options.cache_mib * MIB}
        self.cluster = stack.enter_context(self.nodes.TierCluster(self.folder / "node", 1, self.proxy, settings))
        self.node, self.written = self.cluster.nodes[0], 0
        for topic, config in ("old", TIERED), ("uploaded", {"remote.storage.enable": "true"}), ("local", {}), ("ping", {}):
            self.clients.create_topics(self.cluster.bootstrap, [topic], 1, config)

    def consumer(self, *positions: tuple[str, int]) -> Any:
        """Its connection is open, and it knows the leaders."""
        reader = self.records.consumer(self.cluster, {"fetch.queue.backoff.ms": 1, "fetch.wait.max.ms": 500})
        for topic, _ in positions:
            reader.get_watermark_offsets(self.kafka.TopicPartition(topic, 0), TIMEOUT_S)
        reader.assign([self.kafka.TopicPartition(topic, 0, offset) for topic, offset in positions])
        return reader

    def grow(self, size: int) -> int:
        """Writes to `old` until it has this size. Returns the local start."""
        writer, value = self.records.producer(self.cluster), random.randbytes(VALUE_BYTES)
        while self.written < size:
            self.records.write(writer, "old", [(None, value)] * (OBJECT_BYTES // VALUE_BYTES))
            self.written += OBJECT_BYTES

        def local_start() -> int:
            self.records.flush(self.node)
            partition = self.cluster.partitions("old")[0]
            is_done = partition["pending_bytes"] < OBJECT_BYTES and partition["local_bytes"] < 2 * OBJECT_BYTES
            return partition["local_start"] if is_done else 0
        return await_state("the upload", local_start, TIMEOUT_S, 0.5)

    def read(self, end: int, delay_s: float) -> float:
        """Reads `old` up to an offset, with an empty cache. Returns bytes per second, from the first record on."""
        self.cluster.restart()
        self.proxy.delay_s, began, count = delay_s, 0.0, 0
        with closing(self.consumer(("old", 0))) as reader:
            while count < end:
                if (message := reader.poll(TIMEOUT_S)) is None or message.error():
                    sys.exit(f"the reader has stopped at offset {count}")
                began, count = began or time.monotonic(), count + 1
            rate = count * VALUE_BYTES / (time.monotonic() - began)
        self.proxy.delay_s = 0
        return rate

    def peak_memory_mb(self) -> float:
        return rig.number(Path(f"/proc/{self.node.process.pid}/status").read_text(), r"VmHWM:\s+(\d+)") / 1024

    def server_rate(self) -> float:
        """Bytes per second of MinIO without the proxy, with eight requests at a time."""
        names, began = self.store.names(f"{self.cluster.id}/data/")[:32], time.monotonic()
        with ThreadPoolExecutor(8) as pool:
            return sum(pool.map(lambda name: len(self.store.object("GET", name)), names)) / (time.monotonic() - began)

    def tier(self) -> None:
        add, size = self.table.add, self.options.mib * MIB
        self.read(self.grow(size), ROUND_TRIP_S)
        small_mb = self.peak_memory_mb()
        end = self.grow(10 * size)
        add("writes per GiB", "at most 70", "", self.proxy.requests["put", "data"] * GIB / self.cluster.partitions("old")[0]["remote_bytes"])
        before = self.proxy.requests["get", "data"]
        rate = self.read(end, ROUND_TRIP_S)
        add("reads per GiB", "at most 340", "", (self.proxy.requests["get", "data"] - before) * GIB / (end * VALUE_BYTES))
        add(f"peak memory of a read of {self.options.mib} MiB", "", "MB", small_mb)
        add("the same with a tier ten times as large", "the same", "MB", self.peak_memory_mb())
        add("one sequential reader", "", "MB/s", rate / 1e6)
        add("the same, relative to the limit", "at least 0.7", "×", rate / min(self.server_rate(), READ_AHEAD_BYTES / ROUND_TRIP_S))
        for offset in 0, end // 2, end - 1:
            add("first record at an old offset", "at most 4", "round trips", self.round_trips(offset))

    def round_trips(self, offset: int) -> int:
        """A round trip takes so long that all other delays together are shorter."""
        self.cluster.restart()
        self.proxy.delay_s = delay_s = 2
        with closing(self.consumer(("old", offset))) as reader:
            began = time.monotonic()
            if (message := reader.poll(TIMEOUT_S)) is None or message.offset() != offset:
                sys.exit(f"the record at offset {offset} was not read")
            self.proxy.delay_s = 0
            return int((time.monotonic() - began) / delay_s)

    def produce_p99(self, topic: str) -> float:
        os.sync()
        return self.cluster.json("bench", "produce", topic, "--rate", self.options.rate, "--for", f"{self.options.seconds}s", "--yes")["latency_ms"]["p99"]

    def fetch_p99(self, is_hanging: bool) -> float:
        """From a write until its consumer has it. While the store hangs, the same fetches also request an old offset."""
        self.cluster.restart()
        writer, times = self.records.producer(self.cluster, {"linger.ms": 0}), []
        positions = [("ping", self.records.ends(self.cluster, ["ping"])["ping", 0]), *([("old", 0)] if is_hanging else [])]
        self.records.write(writer, "ping", [(None, b"warm-up")])
        with self.proxy.failing("hanging" if is_hanging else None), closing(self.consumer(*positions)) as reader:
            reader.poll(TIMEOUT_S)
            deadline = time.monotonic() + self.options.seconds
            while (began := time.monotonic()) < deadline:
                writer.produce("ping", b"ping")
                if (message := reader.poll(TIMEOUT_S)) is None or message.error():
                    sys.exit("the local partition was not read")
                times.append(time.monotonic() - began)
        return 1000 * sorted(times)[len(times) * 99 // 100]

    def latencies(self, order: int) -> None:
        produce = {topic: self.produce_p99(topic) for topic in ["local", "uploaded"][::order]}
        fetch = {is_hanging: self.fetch_p99(is_hanging) for is_hanging in [False, True][::order]}
        for name, condition, base, value in (
            ("produce p99", "during uploads", produce["local"], produce["uploaded"]), ("fetch p99", "while the store hangs", fetch[False], fetch[True]),
        ):
            self.table.add(name, "", "ms", base)
            self.table.add(f"{name} {condition}", "at most 1.2", "×", value / base)

    def write_to_all(self, cluster: Any) -> None:
        writer, errors = self.records.producer(cluster), []
        for partition in range(PARTITIONS):
            writer.produce("wide", b"record", partition=partition, on_delivery=lambda error, _: errors.append(error))
        if writer.flush(TIMEOUT_S) or any(errors):
            sys.exit("a partition did not accept a record")

    def restore(self) -> None:
        self.cluster.restart({"remote.log.upload.interval.ms": 1000})
        self.clients.create_topics(self.cluster.bootstrap, ["wide"], PARTITIONS, TIERED)
        self.write_to_all(self.cluster)
        self.cluster.await_status("the upload", lambda status: sum(one["tier_end"] for one in self.nodes.partitions(status, "wide")) == PARTITIONS)
        self.cluster.await_catalog()
        cluster_id = self.cluster.id
        self.cluster.kill()
        with self.nodes.TierCluster(self.folder / "restored", 1, self.proxy) as restored:
            self.proxy.delay_s, began = ROUND_TRIP_S, time.monotonic()
            restored.run("tier", "restore", cluster_id, "--yes")
            self.write_to_all(restored)
            self.table.add(f"restore of {PARTITIONS:,} partitions, until each has a new record", "at most 30", "s", time.monotonic() - began)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--mib", type=int, default=512, help="of the smaller tier; more than the cache")
    parser.add_argument("--cache-mib", type=int, default=256, help="memory.remote.bytes")
    parser.add_argument("--seconds", type=int, default=10, help="of each measurement of a latency")
    parser.add_argument("--rate", type=int, default=20_000, help="records per second of the measurement of the produce latency")
    parser.add_argument("--store-cores", type=int, default=0, help="cores that only MinIO and the proxy use")
    options, table = parser.parse_args(), rig.Table()
    launcher.enter_python_with_clients()
    if load.CHRONIK == rig.BUILT and not store.is_isolated():
        rig.build()
    store.install()
    store.isolate()
    try:
        for number in range(options.rounds):
            with ExitStack() as stack:
                measurement = Measurement(stack, options, table)
                measurement.tier()
                measurement.latencies(-1 if number % 2 else 1)
                measurement.restore()
    finally:
        table.print()


if __name__ == "__main__":
    main()
