"""Tables that have gone through each kind of commit, with their expected rows. All names have dots."""

import io
import json
import operator
import struct
import time
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import NamedTuple

import fastavro
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from harness import await_state, expect, records
from harness.tier import TIMEOUT_S

# The first commits with a later version of a schema.
RETYPED_FROM = 2
WIDENED_FROM = 5
# A merge needs eight files with the same columns, and a commit can have a single file.
COMMITS = WIDENED_FROM + 8
DAY_MS = 86_400_000
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
MIDNIGHT = datetime(2024, 3, 1, tzinfo=UTC)
COMPARISONS = {"=": operator.eq, "<": operator.lt, ">=": operator.ge}


class Filter(NamedTuple):
    column: str
    comparison: str
    value: object = None

    def matches(self, row):
        own = row[self.column]
        if self.value is None:
            return (own is None) == (self.comparison == "IS NULL")
        return own is not None and COMPARISONS[self.comparison](own, self.value)

    def text(self, reader):
        return f"{self.column} {self.comparison} {self.literal(reader)}"

    def literal(self, reader):
        match self.value:
            case None:
                return ""
            case date() if reader == "pyiceberg":
                return f"'{self.value.isoformat()}'"
            case datetime() if reader == "clickhouse":
                return f"toDateTime64('{self.value:%F %T.%f}', 6, 'UTC')"
            case datetime() if reader == "polars":
                return f"'{self.value:%F %T.%f}'"
            case datetime():
                return f"{'TIMESTAMPTZ' if reader == 'duckdb' else 'TIMESTAMP'} '{self.value:%F %T.%f}+00:00'"
            case date() if reader == "clickhouse":
                return f"toDate32('{self.value}')"
            case date():
                return f"DATE '{self.value}'"
            case str():
                return f"'{self.value}'"
        return str(self.value).lower()


class AvroValue(NamedTuple):
    fields: dict
    row: dict


@dataclass
class History:
    """The messages of each commit of a table with one Kafka partition."""

    topic: str
    config: dict
    filters: list
    commits: list = field(default_factory=lambda: [[] for _ in range(COMMITS)])
    by_key: dict = field(default_factory=dict)

    def add(self, commit, row, value, **message):
        """The row is `None` for a tombstone."""
        offset = sum(map(len, self.commits))
        self.commits[commit].append({"value": value, **message})

        key = message.get("key", offset)
        self.by_key.pop(key, None)
        if row is not None:
            self.by_key[key] = {"_kafka_offset": offset, "_kafka_error": None} | row

    @property
    def rows(self):
        return list(self.by_key.values())

    @property
    def is_keyed(self):
        return self.config.get("table.mode") == "latest"


def write(cluster, random):
    """Creates the tables, and returns their histories."""
    orders = appended(random)
    expiring = [evolved(random, mode, "expired", {"table.history.ms": "1000"}) for mode in ("append", "latest")]
    retyped = [evolved(random, mode, "retyped", {}) for mode in ("append", "latest")]
    histories = [orders, keyed(random), *expiring, *retyped, *partitioned(), wide()]

    for history in histories:
        cluster.create(history.topic, 1, {"table.commit.interval.ms": "100"} | history.config)
    cluster.sync(*(history.topic for history in histories))
    write_commits(cluster, histories)

    cluster.run("topic", "alter", orders.topic, "-c", f"table.retention.ms={30 * DAY_MS}")
    cluster.await_table("the retention", orders.topic, lambda table: table["rows"] == len(orders.rows))
    for history in orders, *retyped:
        cluster.await_operation(history.topic, "replace")
    for history in expiring:
        await_state(
            "the expiry of snapshots",
            lambda topic=history.topic: len(cluster.snapshots(topic)) == 1,
            TIMEOUT_S,
            every_s=0.2,
        )

    expect(
        "the compression of large metadata",
        cluster.load("wide.gzip")["metadata-location"].endswith(".gz.metadata.json"),
        True,
    )
    return histories


def write_commits(cluster, histories):
    registry = SchemaRegistryClient({"url": cluster.nodes[0].registry_url})
    registry.set_compatibility(level="NONE")
    producer = records.producer(cluster)
    for history in histories:
        producer.list_topics(history.topic, TIMEOUT_S)

    for commit in range(COMMITS):
        for history in histories:
            for message in history.commits[commit]:
                if isinstance(message["value"], AvroValue):
                    message["value"] = encode_avro(registry, history.topic, message["value"])
                producer.produce(history.topic, **message)
        expect("records without an acknowledgement", producer.flush(TIMEOUT_S), 0)

        cluster.await_output(
            "the commits", ["table", "status"], lambda tables: all(table["lag"] == 0 for table in tables)
        )


def appended(random):
    """Merges, a further column, and rows that retention removes."""
    history = History(
        "shop.eu.Orders", {}, [Filter("number", ">=", 0), Filter("added", "IS NULL"), Filter("text", "=", "Zoë 3")]
    )
    now_ms = int(time.time() * 1000)

    for commit in range(COMMITS):
        for age_days in 0, 0, 3, 100:
            value = {"number": random.randrange(-99, 99), "text": f"Zoë {commit}"} | ({"added": True} if commit else {})
            row = {"added": None} | value if age_days < 30 else None
            history.add(commit, row, json.dumps(value), timestamp=now_ms - age_days * DAY_MS)
    return history


def keyed(random):
    """The first file keeps a delete file, which also hides its lowest and its highest number."""
    history = History("shop.prices", {"table.mode": "latest"}, [Filter("number", "<", 50)])

    def put(commit, key, number):
        history.add(commit, {"number": number}, json.dumps({"number": number}), key=str(key))

    for key in range(200):
        put(0, key, key)
    for commit in range(1, COMMITS - 1):
        for key in random.sample(range(1, 30), 4):
            put(commit, key, random.randrange(1, 199))
        history.add(commit, None, None, key=str(random.randrange(1, 30)))
    for key in 0, 199:
        history.add(COMMITS - 1, None, None, key=str(key))
    return history


def record(name, fields):
    return {"type": "record", "name": name, "fields": [{"name": key, "type": kind} for key, kind in fields.items()]}


def encode_avro(registry, topic, value):
    """Registers the schema only now, because a new table begins with the columns of the latest one."""
    schema = record("Value", value.fields)
    schema_id = registry.register_schema(f"{topic}-value", Schema(json.dumps(schema), "AVRO"))

    body = io.BytesIO()
    fastavro.schemaless_writer(body, schema, value.row)
    return struct.pack(">bi", 0, schema_id) + body.getvalue()


def evolved(random, mode, name, config):
    """Decimals get another scale at each depth, which needs new field IDs. Later, fields are widened in place and added."""
    filters = [Filter("price", ">=", Decimal("5.0000")), Filter("added", "IS NULL"), Filter("number", "<", 3)]
    history = History(f"{name}.{mode}", {"table.mode": mode} | config, filters)

    for commit in range(COMMITS):
        scale = 4 if commit >= RETYPED_FROM else 2
        is_wide = commit >= WIDENED_FROM
        decimal = {"type": "bytes", "logicalType": "decimal", "precision": 7 + scale, "scale": scale}
        changing = {"number": "long", "added": "string"} if is_wide else {"number": "int"}
        fields = {
            "price": ["null", decimal],
            "line": record("Line", {"price": decimal} | changing),
            "prices": {"type": "array", "items": decimal},
            "by_name": {"type": "map", "values": record("Part", {"price": decimal} | changing)},
        } | changing

        for number in range(12):
            price = Decimal(random.randrange(10**scale) * 10 + 1).scaleb(-scale)
            line = {"price": price, "number": number << 32 if is_wide else number, "added": "new" if is_wide else None}
            row = line | {
                "price": price if number else None,
                "line": line,
                "prices": [price, -price],
                "by_name": {"a": line},
            }

            # Each commit replaces one row of the commit before.
            message = {"key": str(commit * 11 + number)} if history.is_keyed else {}
            history.add(commit, row, AvroValue(fields, row), **message)
    return history


def partitioned():
    """Each commit has a null, which is in a file without a partition. The filters are at the edge of a partition."""
    instant = timedelta(milliseconds=1)
    times = [EPOCH - instant, MIDNIGHT - instant, MIDNIGHT, MIDNIGHT + timedelta(hours=1)]
    # Small numbers do not count as milliseconds.
    recent = [MIDNIGHT - timedelta(days=400), *times[1:]]
    days = [date(1969, 12, 31), date(2024, 2, 29), date(2024, 3, 1), date(2025, 1, 1)]

    def as_json(convert):
        return lambda _commit, row: json.dumps(
            {"number": row["number"]} | ({} if row["part"] is None else {"part": convert(row["part"])})
        )

    def as_avro(kind, wider=None):
        def encode(commit, row):
            part = wider if wider and commit >= WIDENED_FROM else kind
            return AvroValue({"number": "int", "part": ["null", part]}, row)

        return encode

    for transform, name, values, encode in [
        ("day", "text", times, as_json(datetime.isoformat)),
        ("hour", "milliseconds", recent, as_json(lambda value: (value - EPOCH) // instant)),
        ("day", "date", days, as_avro({"type": "int", "logicalType": "date"})),
        ("identity", "date", days, as_avro({"type": "int", "logicalType": "date"})),
        ("identity", "string", ["", "a/b=c d", "eu", "Ünï"], as_json(str)),
        ("identity", "integer", [-300, 1, 256, 70_000], as_avro("int", "long")),
        ("identity", "boolean", [False, False, True, True], as_json(bool)),
    ]:
        comparisons = ["="] if name == "boolean" else ["<", ">="]
        filters = [
            Filter("part", "IS NULL"),
            *(Filter("part", one, values[2]) for one in comparisons),
            *(Filter("part", "=", value) for value in values[:2]),
        ]
        history = History(f"{transform}.{name}", {"table.partition.by": f"{transform}(part)"}, filters)

        # A table of JSON does not have the column before its second commit.
        for commit in range(COMMITS):
            for value in [None, values[commit % 4], values[2]] if commit else [None]:
                row = {"number": commit, "part": value}
                history.add(commit, row, encode(commit, row))
        yield history


def wide():
    """Each commit has another large schema, so that the metadata file is compressed after few commits."""
    history = History("wide.gzip", {}, [])
    for commit in range(COMMITS):
        fields = {f"field_{index}_{'x' * 100}": index for index in range(170 + commit)}
        history.add(commit, {"number": commit}, json.dumps({"number": commit} | fields))
    return history
