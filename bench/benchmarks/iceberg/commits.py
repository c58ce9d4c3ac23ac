"""The cost of single commits, for `bench/iceberg`: among many keys, and after a long history."""

import json
import random
import statistics
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from confluent_kafka import Producer  # type: ignore[import-not-found]
from harness import await_state

from benchmarks import programs
from benchmarks.iceberg.tables import enable, running, sync
from benchmarks.measured_cluster import MeasuredNode
from benchmarks.report import Table

TOPIC = "orders"
# Only `table sync` causes a commit.
SETTINGS = {"table.commit.interval.ms": "3600000"}
# Enough commits to include merges of their files.
SAMPLES = 20
UPDATES = [1, 1000]
IDLE_WINDOW_S = 0.25
IDLE_CPU_SHARE = 0.05
TIMEOUT_S = 1800


class Cost(NamedTuple):
    cpu_seconds: float
    read_kb: float
    written_kb: float


def key(number: int) -> str:
    """Distinct keys without an order, so that the bounds of a file exclude no key."""
    return f"{number * 0x9E3779B97F4A7C15 % 2**64:016x}"


def value(number: int) -> str:
    return f'{{"id":{number},"amount":{number % 9973}}}'


def load_keys(broker: MeasuredNode, count: int) -> None:
    command = [
        str(programs.SERVER),
        "-b",
        broker.address,
        "produce",
        TOPIC,
        "--key-separator",
        "=",
        "--compression",
        "lz4",
        "--quiet",
    ]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as producer:
        assert producer.stdin
        producer.stdin.writelines(f"{key(number)}={value(number)}\n" for number in range(count))
    if producer.returncode:
        sys.exit("`chronik produce` failed")


def cpu_seconds(broker: MeasuredNode) -> float:
    """From the clock that `clock_getcpuclockid` returns on Linux. The ticks in /proc are longer than a small commit."""
    return time.clock_gettime(~broker.pid << 3 | 2)


def total_cost(broker: MeasuredNode) -> Cost:
    return Cost(
        cpu_seconds(broker),
        broker.required_metric("chronik_tier_downloaded_bytes") / 1000,
        broker.required_metric("chronik_tier_uploaded_bytes") / 1000,
    )


def await_idle(broker: MeasuredNode) -> None:
    """Waits for the end of the merges that follow a commit."""

    def is_idle() -> bool:
        before = cpu_seconds(broker)
        time.sleep(IDLE_WINDOW_S)
        return cpu_seconds(broker) - before < IDLE_CPU_SHARE * IDLE_WINDOW_S

    await_state("an idle broker", is_idle, TIMEOUT_S)


def reset_peak_memory(broker: MeasuredNode) -> None:
    """The start has its own peak. A difference from the memory after it would be too low, because the table reuses what the start has freed."""
    Path(f"/proc/{broker.pid}/clear_refs").write_text("5")


class Committer:
    def __init__(self, broker: MeasuredNode) -> None:
        self.broker = broker
        self.producer = Producer({"bootstrap.servers": broker.address, "log_level": 0})

    def commit(self, numbers: Iterable[int]) -> None:
        for number in numbers:
            self.producer.produce(TOPIC, value(number), key(number))
        if self.producer.flush(TIMEOUT_S):
            sys.exit("records were not acknowledged")

        self.broker.run("table", "sync", TOPIC, "--wait", f"{TIMEOUT_S}s")

    def measure(self, numbers: Iterable[int]) -> Cost:
        """All work of the broker counts: the requests, the commit, its merges, and the idle time after them."""
        before = total_cost(self.broker)
        self.commit(numbers)
        await_idle(self.broker)
        return Cost(*(end - start for start, end in zip(before, total_cost(self.broker))))


def report(table: Table, name: str, costs: list[Cost]) -> None:
    for cost in costs:
        table.add(f"{name}: CPU", "s", cost.cpu_seconds)
        table.add(f"{name}: read from the store", "kB", cost.read_kb)
        table.add(f"{name}: written to the store", "kB", cost.written_kb)

    # A median hides the merges.
    if len(costs) > 1:
        table.add(f"{name}: CPU, mean", "s", statistics.mean(cost.cpu_seconds for cost in costs))


def keyed(table: Table, folder: Path, key_counts: list[int]) -> None:
    for keys in key_counts:
        build_keyed(table, folder / str(keys), keys)
        for updates in UPDATES:
            update_keyed(table, folder / str(keys), keys, min(updates, keys))


def build_keyed(table: Table, folder: Path, keys: int) -> None:
    with running(folder, SETTINGS) as broker:
        broker.run("topic", "create", TOPIC, "--partitions", 1, "-c", "table.mode=latest")
        load_keys(broker, keys)

    # A new process has no free memory left from the producer.
    with running(folder, SETTINGS) as broker:
        cpu = cpu_seconds(broker)
        reset_peak_memory(broker)
        enable(broker, TOPIC)
        broker.run("table", "sync", TOPIC, "--wait", f"{TIMEOUT_S}s")
        await_idle(broker)

        name = f"{keys:,} keys, backlog"
        table.add(f"{name}: speed", "records per CPU second", keys / (cpu_seconds(broker) - cpu))
        table.add(f"{name}: memory of the whole broker, peak", "MB", broker.rss("VmHWM"))
        table.add(f"{name}: files", "", sync(broker, TOPIC, keys)["files"])


def update_keyed(table: Table, folder: Path, keys: int, updates: int) -> None:
    draw = random.Random(updates)
    name = f"{keys:,} keys, commit of {updates:,}"

    with running(folder, SETTINGS) as broker:
        committer = Committer(broker)
        sync(broker, TOPIC, keys)
        await_idle(broker)
        reset_peak_memory(broker)

        first, *others = [committer.measure(draw.sample(range(keys), updates)) for _ in range(1 + SAMPLES)]
        sync(broker, TOPIC, keys)

        report(table, f"{name}, first after a start", [first])
        report(table, name, others)
        table.add(f"{name}: memory of the whole broker, peak", "MB", broker.rss("VmHWM"))


def history(table: Table, folder: Path, commits: int) -> None:
    """Each commit has one record, so that the metadata causes most of its cost."""
    with running(folder, SETTINGS) as broker:
        broker.run("topic", "create", TOPIC, "-c", "table.enable=true")
        committer = Committer(broker)
        report(table, "commit of a new table", [committer.measure([number]) for number in range(min(SAMPLES, commits))])

        for number in range(SAMPLES, commits):
            committer.commit([number])
        await_idle(broker)

        name = f"after {commits:,} commits"
        report_metadata(table, name, broker)
        report(table, f"commit {name}", [committer.measure([commits + number]) for number in range(SAMPLES)])
        sync(broker, TOPIC, commits + SAMPLES)


def report_metadata(table: Table, name: str, broker: MeasuredNode) -> None:
    with urllib.request.urlopen(
        f"http://{broker.admin_address}/iceberg/v1/namespaces/topics/tables/{TOPIC}", timeout=TIMEOUT_S
    ) as response:
        body = response.read()
    loaded = json.loads(body)
    sizes = {path.name: path.stat().st_size for path in (broker.data / "remote/tables").rglob("*") if path.is_file()}

    table.add(f"{name}: snapshots", "", len(loaded["metadata"]["snapshots"]))
    table.add(f"{name}: metadata file", "kB", sizes[Path(loaded["metadata-location"]).name] / 1000)
    table.add(f"{name}: response of the catalog", "kB", len(body) / 1000)
    table.add(f"{name}: all files in the store", "MB", sum(sizes.values()) / 1e6)
