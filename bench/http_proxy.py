#!/usr/bin/env python3
"""The HTTP proxy of one node, beside the node's Kafka protocol.

Measures idle event streams, the latency of single records, a queue, the rate of writes, and their effect on a producer.
Both protocols send prebuilt requests with the same JSON records of 1 kB, and each write waits for its sync.
The protocols alternate, and each ratio or difference compares two adjacent runs.

5,000 streams need a hard limit of about 81,000 open files. If the limit cannot be raised, fewer streams are measured.
The data is in TMPDIR, which should be on a disk. Needs Linux.
"""

import argparse
import json
import random
import resource
import socket
import statistics
import sys
import tempfile
import time
import uuid
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

from benchmarks import programs
from benchmarks.disturbances import await_quiet_disk
from benchmarks.measured_cluster import MeasuredNode
from benchmarks.report import Table
from harness import wire

RECORD_BYTES = 1_000
RECORDS_PER_REQUEST = 100
# Each connection has one request in flight, because an HTTP client does not pipeline.
CONNECTIONS = 4
WORKERS = 4
MAX_RECORDS = [1, 100]
STREAM_PARTITIONS = 3

TIMEOUT_S = 30
# A load begins this long before the latency beside it is measured, and ends this long afterwards.
LOAD_MARGIN_S = 0.15

# The limits of the proxy.
READERS_PER_ADDRESS = 1_000
FILES_PER_CONNECTION = 16
# The connections that the streams leave for other requests.
SPARE_CONNECTIONS = 50

HTTP, KAFKA = "HTTP", "Kafka"
PROTOCOLS = [HTTP, KAFKA]
ACKS_ALL = -1

Variant = TypeVar("Variant")


@dataclass(frozen=True)
class Ports:
    http: int
    kafka: int


@dataclass(frozen=True)
class Write:
    """A prebuilt request that writes `records` records."""

    protocol: str
    port: int
    request: bytes
    records: int


@dataclass
class Topic:
    name: str
    acknowledged: int = 0


@dataclass(frozen=True)
class Load:
    records: int
    seconds: float

    @property
    def rate(self) -> float:
        return self.records / self.seconds


def to_json(value: object) -> bytes:
    """The proxy stores JSON without white space, so both protocols store these bytes."""
    return json.dumps(value, separators=(",", ":")).encode()


def record_value(number: int) -> dict[str, object]:
    fields: dict[str, object] = {"id": number, "customer": f"customer-{number}", "paid": True, "items": [1, 2, 3]}
    missing_bytes = RECORD_BYTES - len(to_json(fields | {"note": ""}))
    return fields | {"note": random.Random(number).randbytes(RECORD_BYTES).hex()[:missing_bytes]}


VALUES = [record_value(number) for number in range(RECORDS_PER_REQUEST)]


def http_request(method: str, path: str, body: bytes = b"") -> bytes:
    head = [
        f"{method} {path} HTTP/1.1",
        "Host: localhost",
        "Content-Type: application/json",
        f"Content-Length: {len(body)}",
    ]
    return "\r\n".join([*head, "", ""]).encode() + body


class HttpConnection:
    """A keep-alive connection. Python's `http.client` would add its slow parser of headers to the proxy's latency."""

    def __init__(self, port: int, source: str = "127.0.0.1") -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_S, (source, 0))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")

    def ask(self, request: bytes, status: bytes = b"200") -> bytes:
        """Returns the body of the response. The body of a stream has no length, and remains to be read."""
        self.socket.sendall(request)
        status_line = self.read_line()

        length = 0
        while (header := self.read_line()) != b"\r\n":
            name, _, value = header.partition(b":")
            if name.lower() == b"content-length":
                length = int(value)
        body = self.input.read(length)

        if status_line.split()[1] != status:
            sys.exit(f"{request.splitlines()[0]!r} has failed: {status_line!r} {body[:500]!r}")
        return body

    def await_line(self, text: bytes) -> None:
        # The comments of an idle stream keep the timeout of the socket from expiring.
        deadline = time.monotonic() + TIMEOUT_S
        while text not in (line := self.read_line()):
            if line.startswith(b"event: failure"):
                sys.exit(f"a stream has failed: {self.read_line()!r}")
            if time.monotonic() > deadline:
                sys.exit(f"a stream has not sent {text!r} within {TIMEOUT_S} s")

    def read_line(self) -> bytes:
        line = self.input.readline()
        if not line:
            sys.exit("the proxy has closed a connection")
        return line

    def close(self) -> None:
        self.input.close()
        self.socket.close()


class HttpWriter:
    def __init__(self, write: Write) -> None:
        self.write = write
        self.connection = HttpConnection(write.port)

    def send(self) -> None:
        # A JSON parser would take CPU time from the node, for HTTP only.
        body = self.connection.ask(self.write.request)
        if body.count(b'"error_code":null') != self.write.records:
            sys.exit(f"a write over HTTP has not stored each record: {body[:500]!r}")


class KafkaWriter:
    def __init__(self, write: Write) -> None:
        self.write = write
        self.connection = wire.Connection(write.port, TIMEOUT_S)

    def send(self) -> None:
        self.connection.send(self.write.request)
        _, response = self.connection.answer()
        code, _ = wire.produced(response)
        if code != wire.NO_ERROR:
            sys.exit(f"a produce request has failed: error code {code}")


def connect(write: Write) -> HttpWriter | KafkaWriter:
    return HttpWriter(write) if write.protocol == HTTP else KafkaWriter(write)


def prepare_write(ports: Ports, protocol: str, topic: str, values: Sequence[object]) -> Write:
    if protocol == HTTP:
        body = to_json({"records": [{"value": value} for value in values]})
        return Write(HTTP, ports.http, http_request("POST", f"/topics/{topic}", body), len(values))

    # The batch has no producer ID, because the node would store a repeated sequence number only once.
    batch = wire.plain([to_json(value) for value in values], int(time.time() * 1000))
    request = wire.request(wire.PRODUCE, 7, 0, wire.produce(topic, batch, ACKS_ALL))
    return Write(KAFKA, ports.kafka, request, len(values))


def run_load(write: Write, seconds: float) -> Load:
    def repeat(writer: HttpWriter | KafkaWriter) -> int:
        records = 0
        with closing(writer.connection):
            while time.monotonic() < begin + seconds:
                writer.send()
                records += write.records
        return records

    writers = [connect(write) for _ in range(CONNECTIONS)]
    begin = time.monotonic()
    with ThreadPoolExecutor(CONNECTIONS) as threads:
        records = sum(threads.map(repeat, writers))
    return Load(records, time.monotonic() - begin)


def latencies_ms(write: Write, seconds: float) -> list[float]:
    writer = connect(write)
    latencies = []
    end = time.monotonic() + seconds
    with closing(writer.connection):
        while (begin := time.monotonic()) < end:
            writer.send()
            latencies.append(1000 * (time.monotonic() - begin))
    return latencies


def percentiles(latencies: list[float]) -> dict[str, float]:
    return {"median": statistics.median(latencies), "99th percentile": sorted(latencies)[len(latencies) * 99 // 100]}


def finish_jobs(connection: HttpConnection, group: str, topic: str, max_records: int) -> list[int]:
    """Receives jobs once and accepts them. Returns their offsets."""
    path = f"/queues/{group}/topics/{topic}/receive?max_records={max_records}&timeout=10000"
    jobs = json.loads(connection.ask(http_request("POST", path)))
    if not jobs:
        sys.exit(f"the queue {group} has delivered no job within 10 s")

    receipts = to_json({"receipts": [job["receipt"] for job in jobs]})
    connection.ask(http_request("POST", f"/queues/{group}/accept", receipts), status=b"204")
    return [job["offset"] for job in jobs]


def run_workers(port: int, topic: str, max_records: int, seconds: float) -> Load:
    def work(connection: HttpConnection) -> list[int]:
        offsets = []
        with closing(connection):
            while time.monotonic() < begin + seconds:
                offsets += finish_jobs(connection, group, topic, max_records)
        return offsets

    # A new group begins at the first record. Its first request joins the group, and is not measured.
    group = f"workers-{uuid.uuid4()}"
    connections = [HttpConnection(port) for _ in range(WORKERS)]
    finish_jobs(connections[0], group, topic, max_records)

    begin = time.monotonic()
    with ThreadPoolExecutor(WORKERS) as threads:
        offsets = [offset for finished in threads.map(work, connections) for offset in finished]
    elapsed = time.monotonic() - begin

    if len(set(offsets)) != len(offsets):
        sys.exit(f"the queue {group} has delivered a job twice")
    return Load(len(offsets), elapsed)


class Benchmark:
    def __init__(self, node: MeasuredNode, rounds: int, seconds: float) -> None:
        self.rounds = rounds
        self.seconds = seconds
        self.table = Table()

        self.node = node
        self.ports = Ports(http=node.port_of("proxy"), kafka=node.port)
        node.settings |= {"http.proxy.listener": node.address_of("proxy"), "schema.registry.listener": ""}
        node.start()

    def measure_streams(self, count: int, idle_seconds: float) -> None:
        name = f"{count:,} streams"
        self.node.run("topic", "create", "events", "--partitions", STREAM_PARTITIONS)
        memory_before = self.node.rss()

        with ExitStack() as connections:
            streams = []
            for number in range(count):
                source = f"127.0.0.{2 + number // READERS_PER_ADDRESS}"
                stream = connections.enter_context(closing(HttpConnection(self.ports.http, source)))
                stream.ask(http_request("GET", "/topics/events/events"))
                stream.await_line(b"event: start")
                streams.append(stream)

            cpu_before = self.node.cpu_seconds()
            time.sleep(idle_seconds)
            cpu_share = (self.node.cpu_seconds() - cpu_before) / idle_seconds
            memory = self.node.rss() - memory_before
            self.table.add(f"{name}, added memory", "MiB", memory)
            self.table.add(f"{name}, added memory for each", "KiB", 1024 * memory / count)
            self.table.add(f"{name}, CPU of the idle node", "% of a core", 100 * cpu_share)

            for number in range(self.rounds):
                self.table.add(f"{name}, from a write to the last stream", "ms", self.delivery_ms(streams, number))

    def delivery_ms(self, streams: list[HttpConnection], number: int) -> float:
        """An upper bound: it includes the sync of the record, and the time in which this script reads all streams."""
        value = record_value(number)
        expected = to_json(value)
        writer = connect(prepare_write(self.ports, KAFKA, "events", [value]))

        with closing(writer.connection):
            begin = time.monotonic()
            writer.send()
            for stream in streams:
                stream.await_line(expected)
            return 1000 * (time.monotonic() - begin)

    def measure_latency(self) -> None:
        with self.topic() as topic:
            writes = {protocol: prepare_write(self.ports, protocol, topic.name, VALUES[:1]) for protocol in PROTOCOLS}
            # The first write of the proxy also gets a producer ID.
            for write in writes.values():
                topic.acknowledged += len(latencies_ms(write, self.seconds / 4))

            for order in self.orders(PROTOCOLS):
                results = {}
                for protocol in order:
                    latencies = latencies_ms(writes[protocol], self.seconds)
                    topic.acknowledged += len(latencies)
                    results[protocol] = percentiles(latencies)
                self.add_latencies("one record", results)

    def measure_queue(self) -> None:
        with self.topic() as topic:
            # Workers are slower than this load, so they do not reach the end of the topic.
            fill = prepare_write(self.ports, KAFKA, topic.name, VALUES)
            topic.acknowledged += run_load(fill, 2 * self.seconds).records
            await_quiet_disk(self.node.folder, attempts=2)

            for order in self.orders(MAX_RECORDS):
                for max_records in order:
                    jobs = run_workers(self.ports.http, topic.name, max_records, self.seconds)
                    self.table.add(f"queue, {WORKERS} workers, max_records={max_records}", "jobs/s", jobs.rate)

    def measure_rate(self) -> None:
        name = f"{RECORDS_PER_REQUEST} records in a request"
        # The proxy creates a producer for each write in flight, and keeps it.
        self.rate_and_cpu(HTTP, self.seconds / 4)

        for order in self.orders(PROTOCOLS):
            rates, cpu = {}, {}
            for protocol in order:
                rates[protocol], cpu[protocol] = self.rate_and_cpu(protocol, self.seconds)

            for protocol in PROTOCOLS:
                self.table.add(f"{name}, {protocol}", "records/s", rates[protocol])
            self.table.add(f"{name}, HTTP relative to Kafka", "%", 100 * rates[HTTP] / rates[KAFKA])
            # If the disk limits both rates, only the CPU time shows the cost of the proxy.
            for protocol in PROTOCOLS:
                self.table.add(f"{name}, CPU of the node, {protocol}", "µs/record", cpu[protocol])

    def rate_and_cpu(self, protocol: str, seconds: float) -> tuple[float, float]:
        """Returns records per second, and the node's CPU time for each record in microseconds."""
        with self.topic() as topic:
            write = prepare_write(self.ports, protocol, topic.name, VALUES)
            cpu_before = self.node.cpu_seconds()
            load = run_load(write, seconds)
            cpu_seconds = self.node.cpu_seconds() - cpu_before
            topic.acknowledged += load.records
        return load.rate, 1e6 * cpu_seconds / load.records

    def measure_latency_beside_load(self) -> None:
        name = "one Kafka record beside a load"
        # In this process, the threads of the load would add the wait for Python's interpreter lock to each latency.
        with ProcessPoolExecutor(1) as process, self.topic() as topic:
            single = prepare_write(self.ports, KAFKA, topic.name, VALUES[:1])

            for order in self.orders(PROTOCOLS):
                results, rates = {}, {}
                for protocol in order:
                    with self.topic() as loaded:
                        write = prepare_write(self.ports, protocol, loaded.name, VALUES)
                        running = process.submit(run_load, write, self.seconds + 2 * LOAD_MARGIN_S)
                        time.sleep(LOAD_MARGIN_S)
                        latencies = latencies_ms(single, self.seconds)
                        load = running.result()
                        loaded.acknowledged += load.records

                    topic.acknowledged += len(latencies)
                    results[protocol] = percentiles(latencies)
                    rates[protocol] = load.rate

                self.add_latencies(name, results)
                # Both loads run at full speed, so the slower one also puts fewer bytes on the disk.
                for protocol in PROTOCOLS:
                    self.table.add(f"{name}, rate of the load, {protocol}", "records/s", rates[protocol])

    def add_latencies(self, name: str, results: dict[str, dict[str, float]]) -> None:
        for percentile in results[HTTP]:
            for protocol in PROTOCOLS:
                self.table.add(f"{name}, {percentile}, {protocol}", "ms", results[protocol][percentile])
            difference = results[HTTP][percentile] - results[KAFKA][percentile]
            self.table.add(f"{name}, {percentile}, HTTP minus Kafka", "ms", difference)

    def orders(self, variants: list[Variant]) -> list[list[Variant]]:
        """Each variant is first in half of the rounds, so that a drift of the machine favors neither."""
        return [variants[::-1] if number % 2 else variants for number in range(self.rounds)]

    @contextmanager
    def topic(self) -> Iterator[Topic]:
        """A new topic with one partition, which must have exactly the acknowledged records at the end."""
        topic = Topic(f"records-{uuid.uuid4()}")
        self.node.run("topic", "create", topic.name, "--partitions", 1)
        yield topic

        end_offset = self.get(f"/topics/{topic.name}/partitions/0/offsets")["end_offset"]
        if end_offset != topic.acknowledged:
            sys.exit(f"{topic.acknowledged} records were acknowledged, but the end offset is {end_offset}")

        # All loads together can write more than 10 GB.
        self.node.run("topic", "delete", topic.name, "--yes")

    def get(self, path: str) -> Any:
        with closing(HttpConnection(self.ports.http)) as connection:
            return json.loads(connection.ask(http_request("GET", path)))


def raise_open_files(streams: int) -> int:
    """Raises the limit of this process, which the node inherits. Returns the number of streams that fit."""
    needed = (streams + SPARE_CONNECTIONS) * FILES_PER_CONNECTION
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    limit = max(needed, hard_limit)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
        return streams
    except ValueError:
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))

    fitting = hard_limit // FILES_PER_CONNECTION - SPARE_CONNECTIONS
    problem = (
        f"{streams:,} streams need a hard limit of {needed:,} open files (ulimit -Hn), but it is {hard_limit:,}, "
        "and raising it needs CAP_SYS_RESOURCE"
    )
    if fitting < 1:
        sys.exit(problem)
    print(f"Only {fitting:,} streams are measured: {problem}.", flush=True)
    return fitting


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=8, help="each has eight runs (default: 8)")
    parser.add_argument("--seconds", type=float, default=1, help="the duration of a run (default: 1)")
    parser.add_argument("--streams", type=int, default=5_000, help="the number of event streams (default: 5000)")
    parser.add_argument(
        "--idle", type=float, default=30, help="the seconds that streams idle; each wakes every 15 s (default: 30)"
    )
    options = parser.parse_args()
    for name, value in vars(options).items():
        if value <= 0:
            parser.error(f"--{name} must be above 0")

    programs.build(with_bench=False)
    streams = raise_open_files(options.streams)

    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder, MeasuredNode(Path(folder)) as node:
        benchmark = Benchmark(node, options.rounds, options.seconds)
        # The streams are first, because they would reuse the memory that a load has freed.
        benchmark.measure_streams(streams, options.idle)
        # The loads are last, because a disk can stay slow after them.
        benchmark.measure_latency()
        benchmark.measure_queue()
        benchmark.measure_rate()
        benchmark.measure_latency_beside_load()
        benchmark.table.print()


if __name__ == "__main__":
    main()
