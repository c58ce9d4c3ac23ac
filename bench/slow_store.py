#!/usr/bin/env python3
"""Tiered storage of one node on a slow or busy store: MinIO behind a proxy with a limited link, delays and errors.

    bench/slow_store.py [--rounds 3] [--seconds 30]

Builds the `dist` binaries, unless CHRONIK_BIN names a program. Needs root for its network namespace, and 3 GB of disk space.
"""

import argparse
import importlib
import random
import sys
import tempfile
import threading
import time
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

import load
import rig

sys.path += [str(rig.ROOT / "tests" / suite) for suite in ("tier", "transactions", "mirror")]
import launcher  # type: ignore[import-not-found]
import store  # type: ignore[import-not-found]
from runner.common import await_state

MIB, VALUE_BYTES, TIMEOUT_S = 1 << 20, 1 << 16, 600
LINK_BYTES_PER_S, PARTITIONS, PARTITION_MIB, FAST_MIB = 50e6 / 8, 120, 6, 512
HELD = {"remote.storage.enable": "true", "remote.log.copy.disable": "true", "segment.bytes": str(MIB)}


class Measurement:
    """The modules are imported late, because they need the Python of the client suites."""

    def __init__(self, stack: ExitStack, seconds: int, table: rig.Table) -> None:
        self.kafka, self.nodes, self.records, self.clients = map(importlib.import_module, ("confluent_kafka", "nodes", "records", "clients"))
        self.seconds, self.add, folder = seconds, table.add, Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.proxy = stack.enter_context(store.Proxy(stack.enter_context(store.Store(folder / "minio"))))
        self.cluster = stack.enter_context(self.nodes.TierCluster(folder / "node", 1, self.proxy))

    def upload(self, topic: str, partitions: int, mib: int) -> float:
        """Writes a topic, and then lets the node upload it. Returns the bytes that the store has received for each byte."""
        self.clients.create_topics(self.cluster.bootstrap, [topic], partitions, HELD)
        writer, value = self.records.producer(self.cluster), random.randbytes(VALUE_BYTES)
        for number in range(partitions * mib * MIB // VALUE_BYTES):
            writer.produce(topic, value, partition=number * VALUE_BYTES // (mib * MIB))
            if number % 512 == 0:
                writer.flush(TIMEOUT_S)
        writer.flush(TIMEOUT_S)
        self.proxy.received = self.proxy.most_puts = 0
        self.cluster.run("topic", "alter", topic, "-c", "remote.log.copy.disable=false", "-c", "local.retention.ms=1", "--yes")
        await_state("the upload", lambda: all(one["local_start"] == one["log_end"] for one in self.cluster.partitions(topic)), TIMEOUT_S, 0.5)
        return self.proxy.received / (partitions * mib * MIB)

    def uploads(self) -> None:
        first_seen: dict[str, tuple[int, float]] = {}

        def throttles(path: str) -> bool:
            number, time_s = first_seen.setdefault(path, (len(first_seen), time.monotonic()))
            return number % 5 == 0 and time.monotonic() < time_s + 2
        self.proxy.throttles = throttles
        self.add("bytes sent for each byte, if every fifth object gets 503 for 2 s", "", "×", self.upload("throttled", 1, 150))
        self.proxy.throttles, self.proxy.delay_s = None, 0.5
        self.upload("fast", 1, FAST_MIB)
        self.add("concurrent uploads of full objects", "more than 4", "", self.proxy.most_puts)
        self.upload("wide", PARTITIONS, PARTITION_MIB)
        self.add(f"concurrent uploads of {PARTITIONS} partitions", "more than 4", "", self.proxy.most_puts)
        self.proxy.delay_s = 0

    def consumer(self, topic: str, partitions: int) -> Any:
        reader = self.records.consumer(self.cluster, {"fetch.queue.backoff.ms": 1, "fetch.wait.max.ms": 500, "queued.max.messages.kbytes": 16384})
        reader.assign([self.kafka.TopicPartition(topic, partition, 0) for partition in range(partitions)])
        return closing(reader)

    def slow_link(self) -> None:
        self.cluster.restart()
        self.proxy.rate, self.proxy.sent, count, deadline = LINK_BYTES_PER_S, 0, 0, time.monotonic() + self.seconds
        with self.consumer("wide", 60) as reader:
            while time.monotonic() < deadline:
                count += sum(not message.error() for message in reader.consume(16, 0.1))
        self.add("50 Mbit/s, 60 partitions: delivered part of the link", "at least 0.7", "×", count * VALUE_BYTES / self.seconds / LINK_BYTES_PER_S)
        self.proxy.rate = None

    def fast_rate(self) -> float:
        """Of the first half minute, or of the whole topic."""
        count, began = 0, time.monotonic()
        with self.consumer("fast", 1) as reader:
            while count * VALUE_BYTES < FAST_MIB * MIB and time.monotonic() < began + self.seconds:
                count += sum(not message.error() for message in reader.consume(64, 0.1))
            return count * VALUE_BYTES / (time.monotonic() - began)

    def neighbours(self) -> None:
        self.cluster.restart()
        alone, stop, started = self.fast_rate(), threading.Event(), threading.Event()

        def read_slowly() -> None:
            with self.consumer("wide", PARTITIONS) as reader:
                count = 0
                while not stop.wait(0.02):
                    count += reader.poll(0.1) is not None
                    if count > 100:
                        started.set()
        self.cluster.restart()
        slow = threading.Thread(target=read_slowly)
        slow.start()
        started.wait(TIMEOUT_S)
        try:
            beside = self.fast_rate()
        finally:
            stop.set()
            slow.join()
        self.add("a fast consumer alone", "", "MB/s", alone / 1e6)
        self.add(f"the same beside a slow one of {PARTITIONS} partitions", "at least 0.5", "×", beside / alone)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=30, help="of each measurement of a consumer")
    options, table = parser.parse_args(), rig.Table()
    launcher.enter_python_with_clients()
    if load.CHRONIK == rig.BUILT and not store.is_isolated():
        rig.build()
    store.install()
    store.isolate()
    try:
        for _ in range(options.rounds):
            with ExitStack() as stack:
                measurement = Measurement(stack, options.seconds, table)
                measurement.uploads()
                measurement.slow_link()
                measurement.neighbours()
    finally:
        table.print()


if __name__ == "__main__":
    main()
