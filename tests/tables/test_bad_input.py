"""Records that no table expects. Each has a row with its content or its bytes, and the table continues."""

import json
import re
import struct

import pytest
import topic_cases
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from harness import Failure, eventually, expect
from tables import check, objects, project

HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS


class Topic(topic_cases.Topic):
    def rows_of(self, messages, config=None):
        """Writes the messages, and a good one after their commit. Returns the rows of the former, which both readers agree on."""
        self.cluster.create(self.name, 1, config)
        good = {"value": '{"good": "yes"}'}
        for part in messages, [good]:
            self.cluster.write(self.name, part)
            self.cluster.sync(self.name)
        found = self.readers[0].rows(self.name)
        check(self.readers[1:], self.name, found)
        expect(f"the offsets of {self.name}", [row["_kafka_offset"] for row in found], list(range(len(messages) + 1)))
        expect(f"the last row of {self.name}", (found[-1].get("good"), found[-1]["_kafka_error"]), ("yes", None))
        for row, message in zip(found, messages):
            value = message["value"].encode() if isinstance(message["value"], str) else message["value"]
            expect(
                f"the bytes of {self.name} at {row['_kafka_offset']}",
                row["_kafka_value"],
                value if row["_kafka_error"] else None,
            )
        wanted = {
            "state": "running",
            "cause": None,
            "rows": len(found),
            "error_rows": sum(bool(row["_kafka_error"]) for row in found),
        }
        expect(f"the status of {self.name}", project([self.cluster.status(self.name)], wanted), [wanted])
        return found[:-1]


@pytest.fixture
def topic(topic):
    return Topic(topic.cluster, topic.readers, topic.name)


def fields(row):
    return {
        name: value for name, value in row.items() if value is not None and not re.fullmatch(r"_kafka_[a-z_]+", name)
    }


def test_undecodable(topic, rng):
    registry = SchemaRegistryClient({"url": topic.cluster.nodes[0].registry_url})
    registry.set_compatibility(f"{topic.name}-value", "NONE")

    def register(subject, **types):
        schema = {
            "type": "record",
            "name": "Order",
            "fields": [{"name": name, "type": kind} for name, kind in types.items()],
        }
        return struct.pack(">bi", 0, registry.register_schema(subject, Schema(json.dumps(schema), "AVRO")))

    # Its items have no bytes.
    nulls = register(f"{topic.name}-value", nulls={"type": "array", "items": "null"})
    own = register(f"{topic.name}-value", number="int", text="string", sizes={"type": "array", "items": "int"})
    foreign, valid = register("other-value", foreign="int"), own + b"\x0e\x04ab\x00"
    bad = [
        *(valid[:length] for length in range(1, len(valid))),
        foreign + b"\x02",
        b"\x00\x7f\xff\xff\xff\x02",
        own + b"\x0e\x04\xff\xfe\x00",
        own + b"\x0e" + b"\xfe" * 8 + b"\x01",
        own + b"\x0e\x00" + b"\xfe" * 8 + b"\x01\x00",
        b'{"partial": 1, "end": ',
        b'{"text": "\xff"}',
        b"\xff\xfe",
        b"[" * 100_000,
        nulls + b"\xfe" * 8 + b"\x01\x00",
    ]
    arbitrary = [b"", b'{"deep": ' + b"[" * 5000 + b"]" * 5000 + b"}", b'{"huge": 1e999}', b'{"half": "\\ud800"}']
    arbitrary += [rng.choice([b"", own]) + rng.randbytes(rng.randrange(1, 20)) for _ in range(200)]
    first, null, *others = topic.rows_of([{"value": value} for value in [valid, None, *bad, *arbitrary]])
    expect("the valid record", (first["number"], first["text"], first["_kafka_error"]), (7, "ab", None))
    expect("the null value", (fields(null), null["_kafka_error"]), ({}, None))
    for value, row in zip(bad, others):
        expect(f"the error and the fields of {value[:30]!r}", (bool(row["_kafka_error"]), fields(row)), (True, {}))
    expect("columns of failed decodings", {"foreign", "partial"} & set(first), set())


def test_changing_types(topic):
    amounts = [12, 12.5, "12", True, {"a": [1]}, [1, "b"], 2**53 + 1, -(2**63), 13]
    found = topic.rows_of(objects({"amount": amount} for amount in amounts))
    for amount, row in zip(amounts, found):
        values = [json.loads(value) if isinstance(amount, dict | list) else value for value in fields(row).values()]
        expect(f"the row of {amount!r}", (values, row["_kafka_error"]), ([amount], None))
    expect(
        "the column of numbers",
        [row["amount"] for row in found],
        [amount if type(amount) in (int, float) else None for amount in amounts],
    )
    expect("the column of text", list(fields(found[2])), ["amount__string"])
    topic.cluster.await_problem("table_type_conflict")


def test_many_names(topic):
    """10,000 names in one record, and 10,000 others in 500."""
    values = [
        {"good": "first"},
        *({f"a{n + k}": k for k in range(20)} for n in range(0, 10_000, 20)),
        {f"b{n}": n for n in range(10_000)},
    ]
    found = topic.rows_of(objects(values))
    for value, row in zip(values, found):
        expect("the error of a row", row["_kafka_error"], None)
        expect("the fields of a row", fields(row) | json.loads(row["_kafka_other"] or "{}"), value)
    # The names of the tenth record would not all fit, so none of them gets a column.
    expect("the columns for fields", sum(not name.startswith("_kafka_") for name in found[0]), 181)


def test_odd_names(topic):
    names = [
        "id",
        "ID",
        "Id",
        "id_2",
        'a"b',
        "a'b",
        "a`b",
        "a.b",
        "a b",
        "a\nb",
        "a\0b",
        "a\\",
        "'); DROP TABLE c; --",
        "",
        "1st",
        "größe",
        "名前",
        "select",
        "_kafka_offset",
        "_KAFKA_ERROR",
        "_partition",
        "_file",
        "_pos",
        "_deleted",
        "_spec_id",
        "_row_id",
        "x" * 5000,
    ]
    values = [
        {name: f"value {n}" for n, name in enumerate(names)},
        *({name: f"value {n}"} for n, name in enumerate(names)),
    ]
    together, *single = topic.rows_of(objects(values))
    for value, row in zip(values, [together, *single]):
        found = [*fields(row).values(), *json.loads(row["_kafka_other"] or "{}").values()]
        expect(f"the values of {list(value)!r:.60}", sorted(found), sorted(value.values()))
        expect("a column that differs between rows", fields(row).items() - fields(together).items(), set())
    expect("the names without a column", [name for name, row in zip(names, single) if row["_kafka_other"]], names[-1:])
    if odd := [name for name in together if not re.fullmatch(r"\w+", name) or name != name.lower()]:
        raise Failure(f"columns with other characters than lower case letters, digits and _: {odd}")


def test_wild_timestamps(topic, rng):
    """Up to the year 9999, a timestamp must be exact, and its row must reach the partition of its hour."""
    exact = [
        1,
        253_402_300_799_999,
        *(day * DAY_MS + rng.randrange(DAY_MS) for day in rng.sample(range(1, 100_000), 100)),
    ]
    wild = [253_402_300_800_000, 2**63 // 1000, 2**63 // 1000 + 1, 2**62, 2**63 - 1, -1]
    config = {"table.partition.by": "hour"}
    found = topic.rows_of(
        [{"value": json.dumps({"number": n}), "timestamp": ms} for n, ms in enumerate(wild + exact)], config
    )
    expect("the timestamps", [row["_kafka_timestamp"] for row in found[len(wild) :]], [ms * 1000 for ms in exact])
    expect(
        "rows without their number or their bytes",
        [n for n, row in enumerate(found) if row["number"] != n and not row["_kafka_value"]],
        [],
    )
    early = [
        row for row in found if row["_kafka_timestamp"] is not None and row["_kafka_timestamp"] < 10_957 * DAY_MS * 1000
    ]
    check(topic.readers, topic.name, early, "_kafka_timestamp < '2000-01-01T00:00:00+00:00'")

    hours = {ms // HOUR_MS for ms in exact}
    eventually(lambda: expect("the hours without a partition", hours - topic.rows_by_partition().keys(), set()))


def test_bad_keys(topic):
    """In a keyed table, an error row replaces the row of its key, and a record without a key is an error row."""
    cluster, good = topic.cluster, '{"number": 1}'
    cluster.create(topic.name, 1, {"table.mode": "latest"})
    for part in (
        [(b"a", good), (b"b", "{"), (None, good), (b"", good)],
        [(b"a", "{"), (b"b", good), (None, good), (b"absent", None)],
    ):
        cluster.write(topic.name, [{"key": key, "value": value} for key, value in part])
        cluster.sync(topic.name)
    for reader in topic.readers:
        found = [
            (row["_kafka_offset"], row["_kafka_key"], bool(row["_kafka_error"])) for row in reader.rows(topic.name)
        ]
        expect(
            f"the keyed rows in {reader.name}",
            found,
            [(2, None, True), (3, b"", False), (4, b"a", True), (5, b"b", False), (6, None, True)],
        )
