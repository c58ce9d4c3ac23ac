"""Tables of the last release with table format 1: their migration, and the remedy for their split columns."""

import base64
import json
import re
import shlex
import time
from decimal import Decimal
from pathlib import Path
from typing import Any

import admin
import pytest
import schemas
import tables
import versions
from confluent_kafka import Producer
from harness import Failure, eventually, expect
from harness.paths import program_under_test
from release_cluster import TIMEOUT_S, ReleaseCluster, ReleaseNode
from writer import client_settings

DAYS = 90
DAY_MS = 86_400_000
KEYS = 40
MODES = {
    "decimals": "append",
    "numeric": "debezium",
    "envelope": "append",
    "keyed": "latest",
    "backlog": "append",
    "paused": "append",
    "deleted": "append",
}
# The other tables get records only from the first program.
WRITTEN = ["decimals", "numeric", "envelope", "keyed"]
PRICES = [Decimal(10), Decimal("10.5"), Decimal("9.99")]
PROTO = 'syntax = "proto3"; import "confluent/type/decimal.proto"; message Price { confluent.type.Decimal price = 1; }'
NUMERIC = {
    "type": "struct",
    "name": "io.debezium.data.VariableScaleDecimal",
    "field": "price",
    "fields": [{"type": "int32", "field": "scale"}, {"type": "bytes", "field": "value"}],
}
ROW = {"type": "struct", "fields": [{"type": "int32", "field": "id"}, NUMERIC]}
EVENT = {"type": "struct", "fields": [ROW | {"field": "after"}, {"type": "string", "field": "op"}]}

Rows = list[dict[str, Any]]


@pytest.mark.parametrize("release", ["44bf34c"])
def test_table_format(tmp_path: Path, host: str, old: Path) -> None:
    new = program_under_test()

    with ReleaseCluster(tmp_path, host, 1, old, {"table.commit.interval.ms": 500}) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        contents = Contents(cluster)
        contents.create()
        expect("whether the release leaves rows without a partition", unpartitioned_files(node) > 0, True)

        cluster.restart(node, new)
        contents.write_and_compare()

        eventually(lambda: check_names(node))
        eventually(lambda: expect("files of the backlog without a partition", unpartitioned_files(node), 0))
        contents.write_and_compare()
        expect("the typed price of the newest envelope", contents.rows["envelope"][-1].get("price"), PRICES[-1])

        versions.finish(cluster)
        follow_remedies(node, contents.rounds)
        node.run("table", "verify", "--deep")


class Contents:
    """The records of the topics, and the columns and rows that the tables had at the last comparison."""

    def __init__(self, cluster: ReleaseCluster) -> None:
        self.node = cluster.nodes[0]
        self.producer = Producer({**client_settings(cluster), "enable.idempotence": True})
        self.schema_id = schemas.change(
            self.node, "POST", "/subjects/decimals-value/versions", {"schemaType": "PROTOBUF", "schema": PROTO}
        )["id"]
        self.rounds = 0
        self.amounts = dict.fromkeys(range(KEYS), 0)
        self.columns: dict[str, Rows] = {}
        self.rows: dict[str, Rows] = {}

    def create(self) -> None:
        for topic, mode in MODES.items():
            admin.create_topic(self.node, topic, 1, {"table.mode": mode})

        now_ms = int(time.time() * 1000)
        for age in reversed(range(DAYS)):
            self.producer.produce("backlog", json.dumps({"age": age}), timestamp=now_ms - age * DAY_MS)
        for topic in "keyed", "paused", "deleted":
            for key in range(KEYS):
                self.producer.produce(topic, json.dumps({"id": key, "amount": 0}), str(key))
        self.flush()

        for topic in MODES:
            admin.configure(self.node, topic, "table.enable", "true")
            sync(self.node, topic)
        admin.configure(self.node, "paused", "table.enable", "false")
        admin.delete_topic(self.node, "deleted")
        self.write_and_compare()

    def flush(self) -> None:
        if self.producer.flush(TIMEOUT_S):
            raise Failure(f"records were not acknowledged within {TIMEOUT_S} s")

    def write_prices(self) -> None:
        for number, price in enumerate(PRICES, self.rounds * len(PRICES)):
            scale = -price.as_tuple().exponent
            digits = int(price.scaleb(scale)).to_bytes(2)
            message = b"\x0a\x06\x0a\x02" + digits + bytes([0x18, scale])
            self.producer.produce("decimals", self.schema_id.to_bytes(5) + b"\0" + message)

            row = {"id": number, "price": {"scale": scale, "value": base64.b64encode(digits).decode()}}
            self.producer.produce("envelope", json.dumps({"schema": ROW, "payload": row}))
            self.producer.produce(
                "numeric",
                json.dumps({"schema": EVENT, "payload": {"op": "c", "after": row}}),
                json.dumps({"id": number}),
            )

    def change_keys(self) -> None:
        """Replaces a row of the previous program, and deletes a row of the first program."""
        self.amounts[0] += 1
        self.producer.produce("keyed", json.dumps({"id": 0, "amount": self.amounts[0]}), "0")

        deleted, _ = self.amounts.popitem()
        self.producer.produce("keyed", None, str(deleted))

    def write_and_compare(self) -> None:
        self.write_prices()
        self.change_keys()
        self.flush()
        self.rounds += 1
        for topic in WRITTEN:
            sync(self.node, topic)

        results = tables.query(
            self.node, [f'SELECT to_json(t) FROM c.topics."{topic}" t ORDER BY _kafka_offset' for topic in MODES]
        )
        for topic, lines in zip(MODES, results):
            self.compare_columns(topic)
            self.compare_rows(topic, [json.loads(line, parse_float=Decimal) for line in lines])

    def compare_columns(self, topic: str) -> None:
        """Each column keeps its ID, its name and its type."""
        table = tables.metadata(self.node, topic)
        columns = next(
            schema["fields"] for schema in table["schemas"] if schema["schema-id"] == table["current-schema-id"]
        )
        expect(
            f"changed columns of {topic} in round {self.rounds}",
            [column for column in self.columns.get(topic, []) if column not in columns],
            [],
        )
        self.columns[topic] = columns

    def compare_rows(self, topic: str, rows: Rows) -> None:
        what = f"{topic} in round {self.rounds}"
        expect(f"errors of {what}", [row["_kafka_error"] for row in rows if row["_kafka_error"]], [])
        if topic == "keyed":
            expect(f"rows of {what}", sorted((row["id"], row["amount"]) for row in rows), list(self.amounts.items()))
            return

        if topic in WRITTEN:
            expect(f"prices of {what}", [price_of(row) for row in rows], PRICES * self.rounds)
        else:
            expect(f"number of rows of {what}", len(rows), DAYS if topic == "backlog" else KEYS)

        for row, before in zip(rows, self.rows.get(topic, [])):
            expect(f"a row of {what}", {column: row[column] for column in before}, before)
        self.rows[topic] = rows


def price_of(row: dict[str, Any]) -> Decimal:
    """The price as a query for a table of the release finds it: in the text of the envelope, or in one of the split columns."""
    if "payload" in row:
        price = json.loads(row["payload"])["price"]
        return Decimal(int.from_bytes(base64.b64decode(price["value"]))).scaleb(-price["scale"])

    [price] = [value for column, value in row.items() if column.startswith("price") and value is not None]
    return Decimal(price)


def sync(node: ReleaseNode, topic: str) -> None:
    node.run("table", "sync", topic, "--wait", f"{TIMEOUT_S}s")


def unpartitioned_files(node: ReleaseNode) -> int:
    """The backlog has one row for each day, so these files are the only ones with several rows."""
    return tables.query(
        node, ["SELECT count(*) FROM (FROM c.topics.backlog SELECT filename GROUP BY filename HAVING count(*) > 1)"]
    )[0][0]


def check_names(node: ReleaseNode) -> None:
    names = {topic: Path(tables.load(node, topic)["metadata-location"]).name for topic in MODES}
    expect(
        "metadata files without a version",
        {topic: name for topic, name in names.items() if not re.fullmatch(r"\d{5}-.+\.metadata\.json", name)},
        {},
    )


def follow_remedies(node: ReleaseNode, rounds: int) -> None:
    def warnings() -> list[dict[str, Any]]:
        done = node.attempt("cluster", "health", "--format", "json")
        expect("the exit code of `cluster health`", done.returncode, versions.CONDITION_NOT_MET)
        health = json.loads(done.stdout)
        return [problem for problem in health["details"] if problem["text"] in health["problems"]]

    # The envelopes that the release has read have null in the typed columns.
    topics = ["decimals", "envelope", "numeric"]
    expected = [("table_type_conflict", [f"topic/{topic}"]) for topic in topics]
    eventually(
        lambda: expect("problems", sorted((problem["kind"], problem["objects"]) for problem in warnings()), expected)
    )

    for problem in warnings():
        for command in re.findall("`chronik table (.*?)`", problem["text"]):
            node.run("table", *shlex.split(command), "--yes")

    for topic in topics:
        sync(node, topic)
        [[answer]] = tables.query(node, [f'SELECT [sum(price), max(price)]::VARCHAR[] FROM c.topics."{topic}"'])
        expect(f"sum and maximum of {topic}", list(map(Decimal, answer)), [sum(PRICES) * rounds, max(PRICES)])
    node.run("cluster", "health", "--wait", f"{TIMEOUT_S}s")
