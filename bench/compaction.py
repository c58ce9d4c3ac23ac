#!/usr/bin/env python3
"""The speed of a compaction, and its effect on the latency of a producer to another topic."""

import argparse
import sys
import tempfile
import time
from pathlib import Path

from benchmarks import programs
from benchmarks.disturbances import await_quiet_disk
from benchmarks.measured_cluster import MeasuredNode
from benchmarks.report import Table

SECONDS = 2


def settings(buffer_kib: int) -> dict[str, int]:
    # Records are flushed early, because only flushed segments are compacted.
    return {
        "log.cleaner.backoff.ms": 100,
        "log.cleaner.io.buffer.size": buffer_kib << 10,
        "memory.unflushed.bytes": 64 << 20,
    }


def measure_producer(table: Table, broker: MeasuredNode, buffer_kib: int) -> None:
    broker.start()
    programs.bench("keyed", "--bootstrap", broker.address, "compacted", "--keys", 2_000_000)

    def p99() -> float:
        return programs.number(
            programs.bench("produce", "--bootstrap", broker.address, "--seconds", SECONDS), r"p99 ([\d.,]+)"
        )

    await_quiet_disk(broker.folder)
    before = p99()
    broker.run("topic", "alter", "compacted", "-y", "-c", "cleanup.policy=compact")
    time.sleep(1)
    begin, compacted = time.monotonic(), broker.required_metric("chronik_compacted_bytes")
    during = p99()
    rate = (broker.required_metric("chronik_compacted_bytes") - compacted) / (time.monotonic() - begin)
    if compacted == 0 or broker.required_metric("chronik_compacted_logs") > 0:
        sys.exit("the compaction did not run during the whole measurement")
    broker.stop()
    table.add("one producer, acks=1, 1 KiB: p99", "µs", before)
    table.add(f"buffers of {buffer_kib} KiB: p99 during a compaction / without", "×", during / before)
    table.add(f"buffers of {buffer_kib} KiB: reads and writes of this compaction", "MB/s", rate / 1e6)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--dir", help="directory on the disk to measure")
    arguments, table = parser.parse_args(), Table()
    programs.build()
    for _ in range(arguments.rounds):
        with tempfile.TemporaryDirectory(dir=arguments.dir) as directory:
            speed = programs.number(programs.bench("compaction", "--dir", directory), r"([\d.,]+) MB/s per core")
        table.add("1 million keys, two records of 1 KiB each", "MB/s per core", speed)
        for buffer_kib in (512, 128):
            with (
                tempfile.TemporaryDirectory(dir=arguments.dir) as directory,
                MeasuredNode(Path(directory), settings(buffer_kib)) as broker,
            ):
                measure_producer(table, broker, buffer_kib)
    table.print()


if __name__ == "__main__":
    main()
