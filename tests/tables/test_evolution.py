"""Types and their evolution, with Confluent's serializers. Each version of a schema has its own files."""

import json
import subprocess
import uuid
from datetime import date, time
from decimal import Decimal

import pyarrow.parquet as pq
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from harness import expect
from harness.paths import program_under_test
from harness.table_readers import rows
from harness.tier import TIMEOUT_S
from protobuf_messages import compiled
from random_values import decimal, instant, integer
from tables import TableCluster, check, project

ROWS = 12
TIMESTAMP_MS = 1_700_000_000_123
HEADERS = [("trace", b"\xff\x00"), ("trace", None), ("é", b"")]
PROTO = """
syntax = "proto3";
package shop;
import "google/protobuf/timestamp.proto";
message Order {
  enum State { NEW = 0; PAID = 1; }
  message Line { string %(item)s = 1; repeated sint32 sizes = 2; map<string, double> prices = 3; }
  %(number)s number = 1;
  string %(title)s = 2;
  uint32 small = 3;
  uint64 large = 4;
  State state = 5;
  bytes raw = 6;
  optional bool flag = 7;
  repeated Line lines = 8;
  map<int32, Line> by_id = 9;
  google.protobuf.Timestamp created = 10;
  oneof payment { string card = 11; sfixed64 account = 12; }
  %(added)s
}
"""


def test_evolution(tmp_path, rng):
    with TableCluster(tmp_path / "cluster") as cluster:
        registry, readers = SchemaRegistryClient({"url": cluster.nodes[0].registry_url}), cluster.readers()
        late = {}
        for topic, version, filters, types in FORMATS:
            cluster.create(topic)
            # Decimals with more digits, and properties of an open object, are not compatible for the registry.
            registry.set_compatibility(f"{topic}-value", "NONE")
            expected, context = [], SerializationContext(topic, MessageField.VALUE)
            # Old producers continue after the change.
            for is_new in False, True, False:
                serializer, pairs = version(tmp_path, rng, registry, is_new)
                cluster.write(
                    topic,
                    [
                        {
                            "key": b"\x80key",
                            "value": serializer(value, context),
                            "timestamp": TIMESTAMP_MS,
                            "headers": HEADERS,
                        }
                        for value, _ in pairs
                    ],
                )
                cluster.sync(topic)
                expected += [row | common(offset) for offset, (_, row) in enumerate(pairs, len(expected))]
            check(readers, topic, expected)
            for where, condition in filters.items():
                check(readers, topic, list(filter(condition, expected)), where)
            schema = readers[1].load(topic).schema()
            expect(f"the columns of {topic}", sorted(field.name for field in schema.fields), sorted(expected[0]))
            expect(f"the types of {topic}", {name: str(schema.find_type(name)) for name in types}, types)
            late[topic] = expected if topic == "json" else renamed(expected)
        # A new table and an exported file begin with the columns of the latest version.
        for topic, expected in reversed(late.items()):
            cluster.run("topic", "alter", topic, "-c", "table.enable=false")
            cluster.run("table", "drop", topic, "--yes")
            cluster.run("topic", "alter", topic, "-c", "table.enable=true")
            cluster.sync(topic)
            check(cluster.readers(), topic, expected)
            check_parquet(cluster, topic, expected)


def renamed(value):
    if isinstance(value, dict):
        return {
            {"title": "heading", "item": "article"}.get(name, name): renamed(inner) for name, inner in value.items()
        }
    return [renamed(inner) for inner in value] if isinstance(value, list) else value


def common(offset):
    return {
        "_kafka_partition": 0,
        "_kafka_offset": offset,
        "_kafka_timestamp": TIMESTAMP_MS * 1000,
        "_kafka_key": b"\x80key",
        "_kafka_key_json": None,
        "_kafka_headers": [{"key": key, "value": value} for key, value in HEADERS],
        "_kafka_value": None,
        "_kafka_error": None,
    }


def check_parquet(cluster, topic, expected):
    path = cluster.folder / f"{topic}.parquet"
    arguments = [
        "consume",
        topic,
        "--all",
        "-f",
        "parquet",
        "-q",
        "-b",
        cluster.bootstrap,
        "--registry",
        cluster.nodes[0].registry_url,
    ]
    with path.open("wb") as file:
        subprocess.run(
            [program_under_test(), *arguments],
            stdout=file,
            env={"HOME": cluster.folder},
            timeout=TIMEOUT_S,
            check=True,
        )
    expect(f"the rows of {path.name}", project(rows(pq.read_table(path)), expected[0]), expected)


def avro(_folder, random, registry, is_new):
    """A serializer, and pairs of a value and its row."""

    def logical(base, name, **more):
        return {"type": base, "logicalType": name, **more}

    def record(name, fields):
        return {"type": "record", "name": name, "fields": [{"name": key, "type": kind} for key, kind in fields.items()]}

    # Parquet stores up to 9 digits in 32 bits, up to 18 in 64, and more in bytes.
    precisions = {
        "d4": 4,
        "d9": 12 if is_new else 9,
        "d18": 20 if is_new else 18,
        "d22": 30 if is_new else 22,
        "d38": 38,
    }
    number, title = ("long", "heading") if is_new else ("int", "title")
    line = record(
        "Line", {"size": number, "prices": {"type": "map", "values": ["null", {"type": "array", "items": "double"}]}}
    )
    schema = record(
        "Order",
        {
            title: "string",
            "number": number,
            "ratio": "double" if is_new else "float",
            "flag": ["null", "boolean"],
            "raw": "bytes",
            "digest": {"type": "fixed", "name": "Digest", "size": 4},
            "state": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]},
            "uid": logical("string", "uuid"),
            "day": logical("int", "date"),
            "clock": logical("int", "time-millis"),
            "created": logical("long", "timestamp-millis"),
            "wall": logical("long", "local-timestamp-micros"),
            "lines": {"type": "array", "items": line},
            "either": ["null", "string", "long"],
            **{
                name: logical("bytes", "decimal", precision=precision, scale=2)
                for name, precision in precisions.items()
            },
        },
    )
    if is_new:
        schema["fields"][0]["aliases"] = ["title"]
        schema["fields"].append({"name": "added", "type": "string", "default": "unused"})
    pairs = []
    for n in range(ROWS):
        same = {
            "number": integer(random, n, 64 if is_new else 32),
            "ratio": random.random() if is_new else (n - 4) / 4,
            "flag": [None, True, False][n % 3],
            "raw": random.randbytes(n),
            "digest": random.randbytes(4),
            "state": ["NEW", "PAID"][n % 2],
            "day": instant(random).date(),
            "created": instant(random),
            "wall": instant(random).replace(tzinfo=None),
            "lines": [
                {"size": integer(random, k, 64 if is_new else 32), "prices": {"a": [0.5] * k, "b": None} if k else {}}
                for k in range(n % 4)
            ],
            **{name: decimal(random, n, precision) for name, precision in precisions.items()},
        }
        text, uid, added = f"Grüße ☃ {n} " * n, uuid.UUID(int=random.getrandbits(128)), "new" if is_new else None
        either, branches = [(None, None), ("s", {"string": "s", "long": None}), (n, {"string": None, "long": n})][n % 3]
        pairs.append(
            (
                same
                | {title: text, "uid": uid, "clock": time(23, 59, n, 5000), "either": either}
                | ({"added": added} if is_new else {}),
                same
                | {"title": text, "uid": str(uid), "clock": f"23:59:{n:02}.005", "either": branches, "added": added},
            )
        )
    return AvroSerializer(registry, json.dumps(schema)), pairs


def protobuf(folder, random, registry, is_new):
    number, title, item, added = (
        ("int64", "heading", "article", "string added = 13;") if is_new else ("int32", "title", "item", "")
    )
    order = compiled(folder, PROTO % {"number": number, "title": title, "item": item, "added": added}, "shop.Order")
    absent = {
        "number": 0,
        "title": "",
        "small": 0,
        "large": 0,
        "state": "NEW",
        "raw": b"",
        "flag": None,
        "lines": [],
        "by_id": {},
        "created": None,
        "card": None,
        "account": None,
        "added": "" if is_new else None,
    }
    pairs = [(order(), absent)]
    for n in range(ROWS):
        same = {
            "number": integer(random, n, 64 if is_new else 32),
            "small": 2**32 - 1 - n,
            "large": 2**64 - 1 - n,
            "state": "PAID",
            "raw": random.randbytes(n),
            "flag": n % 2 == 0,
            **({"card": ""} if n % 2 else {"account": -n}),
            **({"added": "new"} if is_new else {}),
        }

        def named(title, item, n=n):
            lines = [
                {item: f"item {k}", "sizes": list(range(-k, k)), "prices": {"a": k / 3} if k else {}}
                for k in range(n % 4)
            ]
            return {title: f"title {n}", "lines": lines, "by_id": {-k: line for k, line in enumerate(lines)}}

        created = instant(random)
        message = order(**same, **named(title, item))
        message.created.FromDatetime(created)
        pairs.append((message, absent | same | named("title", "item") | {"created": created}))
    return ProtobufSerializer(order, registry), pairs


def json_schema(_folder, random, registry, is_new):

    def of(**properties):
        return {
            "type": "object",
            "properties": {
                name: {"type": kind} if isinstance(kind, str) else kind for name, kind in properties.items()
            },
        }

    more = {"added": "string"} if is_new else {}
    schema = {"title": "Order"} | of(
        number="integer",
        ratio="number",
        flag={"type": ["boolean", "null"]},
        Title="string",
        anything={},
        day={"type": "string", "format": "date"},
        created={"type": "string", "format": "date-time"},
        lines={"type": "array", "items": of(sizes={"type": "array", "items": {"type": "integer"}}, **more)},
        prices={"type": "object", "additionalProperties": {"type": "number"}},
        **more,
    )
    pairs = []
    for n in range(ROWS):
        same = {
            "number": integer(random, n, 64),
            "ratio": [n, n / 7][n % 2],
            "flag": [None, True, False][n % 3],
            "prices": {"a": n / 2} if n else {},
        }
        created, day, added = instant(random), date(2024, 2, 29 - n), {"added": "new"} if is_new else {}
        lines, anything = [{"sizes": list(range(k))} | added for k in range(n % 4)], [n, "text", True][n % 3]
        pairs.append(
            (
                same
                | {
                    "Title": f'"{n}"\n',
                    "anything": anything,
                    "day": day.isoformat(),
                    "created": created.isoformat(),
                    "lines": lines,
                }
                | added,
                same
                | {"title": f'"{n}"\n', "anything": json.dumps(anything), "day": day, "created": created, "added": None}
                | {"lines": [{"added": None} | line for line in lines]}
                | added,
            )
        )
    return JSONSerializer(json.dumps(schema), registry), pairs


NUMBER_FILTERS = {
    "number = 7": lambda row: row["number"] == 7,
    "number > 2147483647": lambda row: row["number"] > 2**31 - 1,
    "number < 0": lambda row: row["number"] < 0,
    "added IS NULL": lambda row: row["added"] is None,
    "added = 'new'": lambda row: row["added"] == "new",
}
AVRO_FILTERS = NUMBER_FILTERS | {
    "ratio > 0.25": lambda row: row["ratio"] > 0.25,
    "title > 'Grüße ☃ 5'": lambda row: row["title"] > "Grüße ☃ 5",
    "day < '2030-01-01'": lambda row: row["day"] < date(2030, 1, 1),
    **{
        f"{name} = 1.25": lambda row, name=name: row[name] == Decimal("1.25")
        for name in ("d4", "d9", "d18", "d22", "d38")
    },
    **{f"{name} < 0.00": lambda row, name=name: row[name] < 0 for name in ("d9", "d18", "d38")},
}
# The topic, its versions, filters with their meaning, and the types of some columns.
FORMATS = [
    (
        "avro",
        avro,
        AVRO_FILTERS,
        {
            "number": "long",
            "ratio": "double",
            "lines.element.size": "long",
            "d9": "decimal(12, 2)",
            "d18": "decimal(20, 2)",
            "d22": "decimal(30, 2)",
            "digest": "binary",
            "created": "timestamptz",
            "wall": "timestamp",
        },
    ),
    (
        "protobuf",
        protobuf,
        NUMBER_FILTERS,
        {"number": "long", "small": "long", "large": "decimal(20, 0)", "created": "timestamptz"},
    ),
    (
        "json",
        json_schema,
        NUMBER_FILTERS,
        {"number": "long", "ratio": "double", "day": "date", "created": "timestamptz"},
    ),
]
