#!/usr/bin/env python3
"""Speed of the schema registry, of validation and of decoding, each beside the same work without schemas.

Builds the `dist` binaries, unless CHRONIK_BIN names a program with `chronik-bench` beside it. Run it on an idle machine.
"""

import argparse
import http.client
import json
import struct
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import report
import rig

PARTS = ["reads", "registrations", "loading", "validation", "filters"]
VERSIONS = 100_000
FILTERED_RECORDS = 200_000
RECORDS_PER_BATCH = 100
LOAD_TIMEOUT_S = 120
TEXTS = ["customer", "product", "street", "city", "note"]
FIELDS = [{"name": "id", "type": "long"}, {"name": "amount", "type": "double"}, *({"name": name, "type": "string"} for name in TEXTS)]
TEXT = "x" * 36


def schema(name: str) -> str:
    return json.dumps({"type": "record", "name": name, "fields": FIELDS}, separators=(",", ":"))


class Node:
    """A running node with a registry."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.port = folder, rig.free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.broker = rig.Broker(folder, [f"schema.registry.listener={self.address}"])
        self.broker.start()

    def call(self, path: str, body: object = None) -> int:
        """The status of a GET request, or of a POST request with a body."""
        connection = http.client.HTTPConnection(self.address, timeout=LOAD_TIMEOUT_S)
        try:
            connection.request("POST" if body else "GET", path, json.dumps(body) if body else None)
            return connection.getresponse().status
        finally:
            connection.close()

    def register(self, subject: str) -> None:
        if (status := self.call(f"/subjects/{subject}/versions", {"schema": schema("Order")})) != 200:
            raise SystemExit(f"the registration has failed with {status}; see {self.folder}")

    def command(self, *words: object) -> bytes:
        return rig.client(self.broker, "--registry", f"http://{self.address}", *words)

    def seconds_of(self, *words: object) -> float:
        begin = time.monotonic()
        self.command(*words)
        return time.monotonic() - begin

    def restart(self, path: str) -> tuple[float, float]:
        """The seconds from the start until the registry serves this path, and the resident memory then in MiB."""
        self.broker.stop()
        begin = time.monotonic()
        self.broker.start()
        while self.call(path) != 200:
            if time.monotonic() - begin > LOAD_TIMEOUT_S:
                raise SystemExit(f"the registry does not serve {path}; see {self.folder}")
            time.sleep(0.005)
        return time.monotonic() - begin, self.broker.rss()


class Run:
    def __init__(self, folder: Path, rounds: int, seconds: float, scale: float) -> None:
        self.folder, self.rounds, self.seconds, self.scale = folder, range(rounds), seconds, scale
        self.rows: dict[tuple[str, str, str], list[tuple[float, float]]] = {}

    def add(self, what: str, compared: str, target: str, value: float, base: float) -> None:
        self.rows.setdefault((what, compared, target), []).append((value, base))

    def table(self) -> str:
        rows = [
            [what, report.cell([value for value, _ in pairs]), compared, report.cell([base for _, base in pairs]),
             report.cell([value / base for value, base in pairs]), target]
            for (what, compared, target), pairs in self.rows.items()
        ]
        return report.table(["", "with schemas", "compared with", "", "ratio", "target"], rows)

    @contextmanager
    def node(self) -> Iterator[Node]:
        with tempfile.TemporaryDirectory(prefix="chronik-schemas-", dir=self.folder) as folder:
            node = Node(Path(folder))
            try:
                yield node
            finally:
                node.broker.kill()

    def load(self, address: str, *words: object) -> tuple[float, float]:
        """Requests per second, and their median in µs."""
        output = rig.bench("schemas", address, "--seconds", self.seconds, *words)
        return rig.number(output, r"([\d.]+)/s"), rig.number(output, r"p50 ([\d.]+)")

    def reads(self) -> None:
        with self.node() as node:
            node.register("orders-value")
            for _ in self.rounds:
                by_id, _ = self.load(node.address, "http", "/schemas/ids/1", "--connections", 8)
                health, _ = self.load(f"127.0.0.1:{node.broker.admin}", "http", "/livez", "--connections", 8)
                self.add("reads by ID per second", "`/livez`", "at least 0.5", by_id, health)

    def registrations(self) -> None:
        with self.node() as node:
            node.register("orders-value")
            for number in self.rounds:
                body = json.dumps({"schema": schema(f"Order{number}_#")})
                _, registration = self.load(node.address, "http", f"/subjects/s{number}-#/versions", "--body", body)
                output = rig.bench("produce", "--bootstrap", node.broker.address, "--acks=-1", "--seconds", max(1, round(self.seconds)), "--warmup", 0)
                self.add("registration, p50, µs", "produce with `acks=all`", "at most 3", registration, rig.number(output, r"p50 ([\d.]+)"))

    def loading(self) -> None:
        count = max(1, round(VERSIONS * self.scale))
        with self.node() as node, self.node() as other:
            file = node.folder / "records"
            with file.open("w") as lines:
                for number in range(count):
                    version = {"subject": f"topic-{number // 10}-value", "version": number % 10 + 1}
                    key = {"keytype": "SCHEMA", **version, "magic": 1}
                    value = {**version, "id": number + 1, "schema": schema(f"Order{number}"), "deleted": False}
                    print(*(json.dumps(part, separators=(",", ":")) for part in (key, value)), sep="|", file=lines)
            for one, topic in ((node, "_schemas"), (other, "copy")):
                one.command("topic", "create", topic, "--config", "cleanup.policy=compact")
                one.command("produce", topic, "-K", "|", "--file", file)
            for _ in self.rounds:
                (seconds, memory), (start, base) = node.restart(f"/schemas/ids/{count}"), other.restart("/subjects")
                consumed = other.seconds_of("consume", "copy", "--all", "--decode", "none", "--key", "absent")
                self.add(f"loading {count:,} versions, s", "`chronik consume`", "at most 3", seconds - start, consumed)
                self.add("their memory, MiB", "their records", "at most 2", memory - base, file.stat().st_size / 2**20)

    def validation(self) -> None:
        checks = {"none": [], "ids": ["confluent.value.schema.validation"], "payloads": ["confluent.value.schema.validation", "schema.validation.payload"]}
        for _ in self.rounds:
            rates = {}
            # Each load has a new node, so that none waits for the segments of the previous one.
            for name, keys in checks.items():
                with self.node() as node:
                    node.register("orders-value")
                    node.command("topic", "create", "orders", *(f"--config={key}=true" for key in keys))
                    value = node.folder / "value"
                    # Schema 1, ID 1, the amount, and the texts with their lengths.
                    value.write_bytes(b"\0\0\0\0\1\2" + struct.pack("<d", 950.5) + (bytes([2 * len(TEXT)]) + TEXT.encode()) * len(TEXTS))
                    rates[name] = self.load(node.broker.address, "batches", "orders", value, "--records", RECORDS_PER_BATCH)[0] * RECORDS_PER_BATCH
            self.add("records per second with ID checks", "no checks", "at least 0.9", rates["ids"], rates["none"])
            self.add("the same with Avro payload checks", "no checks", "at least 0.5", rates["payloads"], rates["none"])

    def filters(self) -> None:
        count = max(1, round(FILTERED_RECORDS * self.scale))
        with self.node() as node:
            file = node.folder / "records"
            records = ({"id": number, "amount": number % 1000 + 0.5, **dict.fromkeys(TEXTS, TEXT)} for number in range(count))
            file.write_text("".join(json.dumps(record, separators=(",", ":")) + "\n" for record in records))
            node.register("avro-value")
            for topic, options in (("avro", ["--schema", "latest"]), ("json", [])):
                node.command("topic", "create", topic)
                node.command("produce", topic, "--file", file, *options)
            for _ in self.rounds:
                avro, text = (count / node.seconds_of("consume", topic, "--all", "--filter", ".value.amount > 999") for topic in ("avro", "json"))
                self.add("Avro records per second in `--filter`", "JSON", "at least 1", avro, text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", choices=PARTS, help="may be repeated")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=2, help="of each load")
    parser.add_argument("--scale", type=float, default=1, help="a factor for the numbers of versions and filtered records")
    parser.add_argument("--dir", type=Path, default=Path(tempfile.gettempdir()), help="the place of the data")
    parser.add_argument("--docs", action="store_true", help="write the table of docs/performance.md")
    options = parser.parse_args()
    if min(options.rounds, options.seconds, options.scale) <= 0:
        parser.error("--rounds, --seconds and --scale must be above 0")
    rig.build()
    run = Run(options.dir, options.rounds, options.seconds, options.scale)
    try:
        for part in options.only or PARTS:
            getattr(run, part)()
    finally:
        rig.end_all()
        print(run.table())
    if options.docs:
        report.write_blocks("docs/performance.md", {"schemas": run.table()})


if __name__ == "__main__":
    main()
