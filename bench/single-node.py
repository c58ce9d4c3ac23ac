#!/usr/bin/env python3
"""Benchmark of one node, compared with the limits of the machine ("floors") in the same run.

    bench/single-node.py [--rounds 5] [--quick] [--dir DIR]

Builds the `dist` binaries, starts a broker on free ports with its data in DIR (default: a temporary directory), and stops
all processes at the end. Each figure is the median of the rounds, with minimum and maximum. Run it on an idle
machine; the output contains the load average. `bench/compare` also measures Apache Kafka.
"""

import argparse
import os
import pathlib
import shutil
import sys
import tempfile
import time

import rig
from rig import Broker, Table, bench, floors, number, produce

PARTS = ["small", "latency", "partitions", "journal", "metadata", "transactions", "compaction"]
# The part of the CPU time that a quiet host withholds at most.
QUIET_STEAL = 0.02


def small(table, directory, quick):
    """Startup, memory, latency and throughput."""
    seconds = 2 if quick else 5
    broker = Broker(directory)
    broker.dir.mkdir(parents=True)
    table.add("ready on an empty directory", "under 300 ms", "ms", broker.start() * 1000)
    time.sleep(2)
    table.add("resident memory, idle", "under 40 MB", "MB", broker.rss())
    begin, before = time.monotonic(), broker.cpu_seconds()
    time.sleep(5 if quick else 15)
    table.add("CPU of an idle node", "under 1 % of a core", "%", (broker.cpu_seconds() - before) / (time.monotonic() - begin) * 100)
    sync, trip = floors(directory, seconds)
    table.add("floor: 4 KiB append + fdatasync", "", "µs", sync)
    table.add("floor: loopback round trip of 1 KiB", "", "µs", trip)
    rate, p50 = produce(broker.port, 1, seconds)
    table.add("one producer, acks=1, 1 KiB: p50", "", "µs", p50)
    table.add("one producer: p50 / (sync + round trip)", "at most 2", "×", p50 / (sync + trip))
    rate64, p50_64 = produce(broker.port, 64, seconds)
    table.add("64 producers on 64 partitions", "", "requests/s", rate64)
    table.add("64 producers / one", "at least 10", "×", rate64 / rate)
    table.add("64 producers: p50", "", "µs", p50_64)
    for partitions in (64, 1000):
        syncs, begin = broker.metric("chronik_journal_syncs"), time.monotonic()
        rate, _ = produce(broker.port, partitions, seconds)
        # chronik-bench has a warm-up of one second with the same load.
        table.add(f"syncs/s with {partitions} active partitions", "does not grow", "/s", (broker.metric("chronik_journal_syncs") - syncs) / (time.monotonic() - begin))
        table.add(f"requests/s with {partitions} active partitions", "", "/s", rate)
    broker.stop()


def latency(table, directory, quick):
    """Latency of a new node at a low rate. The delays of a virtual machine change within seconds, so node and chain run in short turns."""
    broker = Broker(directory)
    broker.dir.mkdir(parents=True)
    broker.start()
    rig.client(broker, "topic", "create", "rate", "-y", "-p", 4)
    rig.await_quiet_disk(directory)
    for _ in range(2 if quick else 10):
        begin, steal = time.monotonic(), rig.steal_seconds()
        _, p99 = rig.produce_at_rate(broker, "rate", 3, 1000)
        chain = number(bench("hand-overs", "--dir", directory, "--seconds", 3), r"p99 ([\d.,]+)") / 1000
        is_quiet = rig.steal_seconds() - steal < QUIET_STEAL * (time.monotonic() - begin) * os.cpu_count()
        host = "quiet host" if is_quiet else "busy host"
        table.add(f"{host}: p99 at 1,000 records/s", "", "ms", p99)
        table.add(f"{host}: floor: p99 of the chain of threads", "", "ms", chain)
        table.add(f"{host}: p99 / floor", "at most 1.5", "×", p99 / chain)
    broker.stop()


def many_partitions(table, directory):
    broker = Broker(directory)
    broker.dir.mkdir(parents=True)
    broker.start()
    begin = time.monotonic()
    bench("topics", "--bootstrap", f"127.0.0.1:{broker.port}", "--topics", 1000, "--partitions", 100, "--per-request", 100)
    table.add("100,000 partitions created", "under 20 s", "s", time.monotonic() - begin)
    table.add("resident memory with them", "under 400 MB", "MB", broker.rss())
    broker.kill()
    table.add("ready again after kill -9", "under 5 s", "s", broker.start())
    table.add("resident memory after that", "under 400 MB", "MB", broker.rss())
    threads, files = broker.threads_and_files()
    table.add("threads", "none per partition", "", threads)
    table.add("open files", "none per partition", "", files)
    broker.stop()


def long_journal(table, directory):
    """Restart with 1 GiB of unflushed records."""
    overrides = ["journal.max.bytes=4294967296", "memory.unflushed.bytes=3221225472"]
    broker = Broker(directory, overrides)
    broker.dir.mkdir(parents=True)
    broker.start()
    while broker.metric("chronik_unflushed_bytes") < 1 << 30:
        produce(broker.port, 8, 1, in_flight=4, size=256 << 10)
    unflushed = broker.metric("chronik_unflushed_bytes") / (1 << 30)
    broker.kill()
    table.add("unflushed bytes at the kill", "1 GiB", "GiB", unflushed)
    table.add("ready after kill -9 with them", "under 5 s", "s", broker.start())
    broker.stop()


def long_metadata(table, directory, entries):
    """Restart with a long metadata log."""
    broker = Broker(directory)
    broker.dir.mkdir(parents=True)
    broker.start()
    begin = time.monotonic()
    # One client with one topic per request creates one log entry per topic.
    bench("topics", "--bootstrap", f"127.0.0.1:{broker.port}", "--topics", entries, "--per-request", 1)
    table.add("one topic per request, one client", "", "topics/s", entries / (time.monotonic() - begin))
    broker.kill()
    table.add(f"ready after kill -9 with {entries:,} metadata entries", "under 3 s", "s", broker.start())
    broker.stop()


def transactions(table, directory, quick):
    """Transactions with one record, and consumers of transactions."""
    seconds = 2 if quick else 5
    broker = Broker(directory)
    broker.dir.mkdir(parents=True)
    broker.start()
    sync, trip = floors(directory, seconds)
    table.add("floor: 4 KiB append + fdatasync", "", "µs", sync)
    table.add("floor: loopback round trip of 1 KiB", "", "µs", trip)
    rate, rate100, p50 = measure_transactions(table, broker.port, seconds)
    table.add("one producer: p50 / (4 × (sync + round trip) + 4 round trips)", "at most 1", "×", p50 / (4 * sync + 8 * trip))
    table.add("100 producers / one", "at least 10", "×", rate100 / rate)
    broker.stop()


def measure_transactions(table, port, seconds):
    """Returns the rates of one and of 100 producers, and the median latency of one."""

    def measure(producers):
        out = bench("transactions", "--bootstrap", f"127.0.0.1:{port}", "--producers", producers, "--seconds", seconds)
        return number(out, r"([\d.,]+)/s"), number(out, r"p50 ([\d.,]+)")

    rate, p50 = measure(1)
    table.add("one transactional producer, one record per transaction: p50", "", "µs", p50)
    rate100, _ = measure(100)
    table.add("100 transactional producers", "", "transactions/s", rate100)
    out = bench("consume", "--bootstrap", f"127.0.0.1:{port}")
    all, committed = (number(out, rf"read_{level}: ([\d.,]+) MB/s") for level in ("uncommitted", "committed"))
    table.add("consumer, read_uncommitted", "", "MB/s", all)
    table.add("read_committed / read_uncommitted", "at least 0.95", "×", committed / all)
    return rate, rate100, p50


def compaction(table, directory, quick):
    """Speed of compaction, and its effect on produce requests to another topic."""
    directory.mkdir(parents=True)
    out = bench("compaction", "--dir", directory)
    table.add("compaction, 1 million keys, 2 records of 1 KiB each", "at least 100 MB/s", "MB/s per core", number(out, r"([\d.,]+) MB/s per core"))
    for buffer_kib in (512, 128):
        measure_compaction(table, directory / str(buffer_kib), buffer_kib, 2 if quick else 5)


def measure_compaction(table, directory, buffer_kib, seconds):
    directory.mkdir()
    # Records are flushed early, because only flushed segments are compacted.
    broker = Broker(directory, ["log.cleaner.backoff.ms=100", f"log.cleaner.io.buffer.size={buffer_kib << 10}", f"memory.unflushed.bytes={64 << 20}"])
    broker.start()
    at = ["--bootstrap", broker.address]
    bench("keyed", *at, "compacted", "--keys", 2_000_000)

    def p99():
        return number(bench("produce", *at, "--seconds", seconds), r"p99 ([\d.,]+)")

    rig.await_quiet_disk(directory)
    before = p99()
    bench("config", *at, "--topic", "compacted", "cleanup.policy", "compact")
    time.sleep(1)
    begin, compacted = time.monotonic(), broker.metric("chronik_compacted_bytes")
    during = p99()
    rate = (broker.metric("chronik_compacted_bytes") - compacted) / (time.monotonic() - begin)
    if compacted == 0 or broker.metric("chronik_compacted_logs") > 0:
        sys.exit("the compaction did not run during the whole measurement")
    broker.stop()
    shutil.rmtree(directory)
    table.add("one producer, acks=1, 1 KiB: p99", "", "µs", before)
    table.add(f"buffers of {buffer_kib} KiB: p99 during a compaction / without", "at most 1.5", "×", during / before)
    table.add(f"buffers of {buffer_kib} KiB: reads and writes of this compaction", "", "MB/s", rate / 1e6)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--quick", action="store_true", help="short measurements")
    parser.add_argument("--only", choices=PARTS, action="append")
    parser.add_argument("--entries", type=int, default=200_000)
    parser.add_argument("--dir", help="directory on the disk to measure")
    arguments = parser.parse_args()
    rig.build()
    parts = arguments.only or PARTS
    base = pathlib.Path(tempfile.mkdtemp(prefix="chronik-bench-", dir=arguments.dir))
    table = Table()
    try:
        for at in range(arguments.rounds):
            load = os.getloadavg()[0]
            print(f"round {at + 1} of {arguments.rounds}, load {load:.1f}", file=sys.stderr)
            rounds = {
                "small": lambda d: small(table, d, arguments.quick),
                "latency": lambda d: latency(table, d, arguments.quick),
                "partitions": lambda d: many_partitions(table, d),
                "journal": lambda d: long_journal(table, d),
                "metadata": lambda d: long_metadata(table, d, arguments.entries),
                "transactions": lambda d: transactions(table, d, arguments.quick),
                "compaction": lambda d: compaction(table, d, arguments.quick),
            }
            for name in parts:
                if name == "metadata" and at > 0:
                    continue
                directory = base / f"{name}-{at}"
                rounds[name](directory)
                shutil.rmtree(directory)
        table.print()
    finally:
        rig.end_all()
        shutil.rmtree(base, ignore_errors=True)


if __name__ == "__main__":
    main()
