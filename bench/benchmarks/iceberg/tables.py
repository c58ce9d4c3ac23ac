"""The measurements of `bench/iceberg`. Each starts its own broker with default settings."""

import random
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from confluent_kafka import Producer  # type: ignore[import-not-found]
from harness import await_state
from harness.object_store import Proxy, Store
from harness.settings import Settings
from harness.table_readers import DuckDb

from benchmarks import programs
from benchmarks.disturbances import await_quiet_disk
from benchmarks.iceberg.sink import Sink
from benchmarks.measured_cluster import MIB, MeasuredNode
from benchmarks.report import Table

RECORDS = 2_000_000
# The default size of the queue of the producer.
QUEUE_RECORDS = 100_000
# A day with the default interval.
COMMITS = 1440
QUERY = "SELECT country, count(*), sum(amount), max(note) FROM c.topics.{} GROUP BY country"


def orders(count: int) -> Iterator[tuple[str, str]]:
    """Keys, and JSON of about 180 bytes."""
    draw = random.Random(count)
    for number in range(count):
        yield (
            str(number),
            (
                f'{{"id":{number},"customer":"customer-{draw.getrandbits(16)}","product":"product-{draw.getrandbits(10)}",'
                f'"country":"c{draw.getrandbits(5)}","quantity":{draw.getrandbits(3)},"amount":{draw.getrandbits(17) / 100},"paid":true,'
                f'"status":"confirmed","note":"{draw.getrandbits(128):032x}"}}'
            ),
        )


def fill(
    broker: MeasuredNode, topic: str, count: int = RECORDS, before_commit: Callable[[], object] = lambda: None
) -> None:
    """In one transaction, so that a running reader finds a backlog."""
    producer = Producer(
        {
            "bootstrap.servers": broker.address,
            "linger.ms": 100,
            "log_level": 0,
            "transactional.id": "fill",
            "transaction.timeout.ms": 600_000,
        }
    )
    producer.init_transactions()
    producer.begin_transaction()
    for number, (key, value) in enumerate(orders(count), 1):
        producer.produce(topic, value, key)
        if number % QUEUE_RECORDS == 0:
            producer.flush()
    producer.flush()
    before_commit()
    producer.commit_transaction()


@contextmanager
def running(folder: Path, settings: Settings | None = None) -> Iterator[MeasuredNode]:
    with MeasuredNode(folder, settings) as broker:
        broker.start()
        yield broker
        broker.stop()


def enable(broker: MeasuredNode, topic: str, is_enabled: bool = True) -> None:
    broker.run("topic", "alter", topic, "-y", "-c", f"table.enable={str(is_enabled).lower()}")


def sync(broker: MeasuredNode, topic: str, rows: int) -> dict[str, int]:
    """Returns the status of the table."""
    broker.run("table", "sync", topic, "--wait", "10m")
    status: dict[str, int] = next(table for table in broker.json("table", "status") if table["name"] == topic)
    if (status["rows"], status["error_rows"]) != (rows, 0):
        sys.exit(f"the table must have {rows} rows without errors: {status}")
    return status


def backlog(table: Table, folder: Path, partitions: int) -> None:
    with running(folder) as broker:
        broker.run("topic", "create", "orders", "--partitions", partitions)
        fill(broker, "orders")
    # A new process has no free memory left from the producer.
    with running(folder) as broker:
        cpu, memory = broker.cpu_seconds(), broker.rss()
        enable(broker, "orders")
        status, name = sync(broker, "orders", RECORDS), f"Chronik, partitions: {partitions}"
        table.add(f"{name}: speed", "records per CPU second", RECORDS / (broker.cpu_seconds() - cpu))
        table.add(f"{name}: added memory, peak", "MB", broker.rss("VmHWM") - memory)
        table.add(f"{name}: data files", "", status["files"])


def baseline(table: Table, folder: Path, libraries: Path) -> None:
    """Neither the first records, which warm the JVM up, nor the work of the broker count."""
    with running(folder) as broker:
        for topic in "orders", "control-iceberg":
            broker.run("topic", "create", topic)
        fill(broker, "orders", RECORDS // 2)
        with Sink(libraries, folder / "sink", broker.address, "orders") as sink:
            sink.launch()
            sink.await_rows(RECORDS // 2)
            cpu = []
            fill(broker, "orders", before_commit=lambda: cpu.append(sink.cpu_seconds()))
            sink.await_rows(RECORDS // 2 + RECORDS)
            table.add("Connect's sink: speed", "records per CPU second", RECORDS / (sink.cpu_seconds() - cpu[0]))
            table.add("Connect's sink: memory, peak", "MB", sink.memory("VmHWM") / MIB)


def producer_latency(table: Table, folder: Path) -> None:
    def p99() -> float:
        result = broker.json("bench", "produce", "other", "--rate", 1000, "--for", "10s", "--warm-up", "500ms", "-y")
        return float(result["latency_ms"]["p99"])

    with Store(folder / "minio") as minio, Proxy(minio) as proxy:
        with running(folder / "broker", proxy.settings) as broker:
            for topic in "orders", "other":
                broker.run("topic", "create", topic)
            fill(broker, "orders", 3 * RECORDS)
        # A new process has no work left from these records, which would raise the first figure.
        with running(folder / "broker", proxy.settings) as broker:
            await_quiet_disk(folder)
            before = p99()
            enable(broker, "orders")
            during = p99()
            with proxy.failing("hanging"):
                if not broker.json("table", "status")[0]["lag"]:
                    sys.exit("the table was current before the end of the measurement")
                await_state("a request that hangs", lambda: proxy.affected, 120)
                hanging = p99()
            sync(broker, "orders", 3 * RECORDS)
    table.add("1,000 records/s to another topic, acks=all: p99", "ms", before)
    table.add("p99 during a backlog / without a table", "×", during / before)
    table.add("p99 while the store hangs / without a table", "×", hanging / before)


def reader(broker: MeasuredNode) -> DuckDb:
    return DuckDb(
        subprocess.check_output([programs.SERVER, "-b", broker.address, "table", "connect", "duckdb"], text=True)
    )


def query_ms(duckdb: DuckDb, topic: str) -> float:
    duckdb.connection.execute("SET enable_external_file_cache = false")
    times = []
    for _ in range(7):
        begin = time.monotonic()
        duckdb.connection.sql(QUERY.format(topic)).fetchall()
        times.append(1000 * (time.monotonic() - begin))
    return statistics.median(times)


def many_commits(table: Table, folder: Path) -> None:
    count = RECORDS // COMMITS
    with running(folder) as broker:
        for topic in "once", "often":
            broker.run("topic", "create", topic)
        fill(broker, "once", count * COMMITS)
        for topic in "once", "often":
            enable(broker, topic)
        producer = Producer({"bootstrap.servers": broker.address, "log_level": 0})
        for number, (key, value) in enumerate(orders(count * COMMITS), 1):
            producer.produce("often", value, key)
            if number % count == 0:
                producer.flush()
                broker.run("table", "sync", "often")
        files = [sync(broker, topic, count * COMMITS)["files"] for topic in ("once", "often")]
        duckdb = reader(broker)
        once, often = query_ms(duckdb, "once"), query_ms(duckdb, "often")
    table.add(f"data files after {COMMITS:,} commits", "", files[1])
    table.add(f"DuckDB's scan after {COMMITS:,} commits / after a backlog", "×", often / once)


def access(table: Table, folder: Path) -> None:
    with Store(folder / "minio") as minio, Proxy(minio) as proxy:
        settings = proxy.settings | {"remote.log.storage.endpoint": f"http://{minio.address}"}
        with running(folder / "broker", settings) as broker:
            broker.run("topic", "create", "orders", "-c", "table.enable=true")
            fill(broker, "orders")
            sync(broker, "orders", RECORDS)
            through_broker = query_ms(reader(broker), "orders")
        with running(folder / "broker", settings | {"table.access": "direct"}) as broker:
            duckdb = reader(broker)
            duckdb.add_keys(minio)
            direct = query_ms(duckdb, "orders")
    table.add("DuckDB's scan at MinIO", "ms", direct)
    table.add("DuckDB's scan through the broker / at MinIO", "×", through_broker / direct)
