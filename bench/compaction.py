#!/usr/bin/env python3
"""The speed of a compaction, and its effect on the latency of a producer to another topic."""

import argparse
import sys
import tempfile
import time
from pathlib import Path

import rig

SECONDS = 2


def measure_producer(table: rig.Table, directory: str, buffer_kib: int) -> None:
    # Records are flushed early, because only flushed segments are compacted.
    settings = [
        "log.cleaner.backoff.ms=100",
        f"log.cleaner.io.buffer.size={buffer_kib << 10}",
        f"memory.unflushed.bytes={64 << 20}",
    ]
    broker = rig.Broker(Path(directory), settings)
    broker.start()
    rig.bench("keyed", "--bootstrap", broker.address, "compacted", "--keys", 2_000_000)

    def p99() -> float:
        return rig.number(rig.bench("produce", "--bootstrap", broker.address, "--seconds", SECONDS), r"p99 ([\d.,]+)")

    rig.await_quiet_disk(directory)
    before = p99()
    rig.client(broker, "topic", "alter", "compacted", "-y", "-c", "cleanup.policy=compact")
    time.sleep(1)
    begin, compacted = time.monotonic(), broker.metric("chronik_compacted_bytes")
    during = p99()
    rate = (broker.metric("chronik_compacted_bytes") - compacted) / (time.monotonic() - begin)
    if compacted == 0 or broker.metric("chronik_compacted_logs") > 0:
        sys.exit("the compaction did not run during the whole measurement")
    broker.stop()
    table.add("one producer, acks=1, 1 KiB: p99", "µs", before)
    table.add(f"buffers of {buffer_kib} KiB: p99 during a compaction / without", "×", during / before)
    table.add(f"buffers of {buffer_kib} KiB: reads and writes of this compaction", "MB/s", rate / 1e6)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--dir", help="directory on the disk to measure")
    arguments, table = parser.parse_args(), rig.Table()
    rig.build()
    try:
        for _ in range(arguments.rounds):
            with tempfile.TemporaryDirectory(dir=arguments.dir) as directory:
                speed = rig.number(rig.bench("compaction", "--dir", directory), r"([\d.,]+) MB/s per core")
            table.add("1 million keys, two records of 1 KiB each", "MB/s per core", speed)
            for buffer_kib in (512, 128):
                with tempfile.TemporaryDirectory(dir=arguments.dir) as directory:
                    measure_producer(table, directory, buffer_kib)
        table.print()
    finally:
        rig.end_all()


if __name__ == "__main__":
    main()
