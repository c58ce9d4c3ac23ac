"""Random nested Avro schemas that get wider types and further fields, with random values, through deletions and merges.

A type is a pair of functions of the version: its schema, and a random value with what the last version of the table shows for it.
"""

import json

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from harness import expect
from random_values import decimal, instant, integer
from tables import TableCluster, check, project

SCHEMAS = 30
# The version of each commit. The eight files with the last columns are merged.
VERSIONS = [0, 1, 2, 0, 1, 2, 2, 1, 0, 2]


@pytest.mark.long
def test_random_schemas(tmp_path, rng):
    random = rng
    with TableCluster(tmp_path / "cluster") as cluster:
        registry, (duckdb, pyiceberg) = SchemaRegistryClient({"url": cluster.nodes[0].registry_url}), cluster.readers()
        registry.set_compatibility(level="NONE")
        for number in range(SCHEMAS):
            topic, mode, (schema, draw) = f"t{number}", ["append", "latest"][number % 2], record(random, 4)
            cluster.create(topic, 1, {"table.mode": mode})
            rows, context = [], SerializationContext(topic, MessageField.VALUE)
            for version in VERSIONS:
                serializer = AvroSerializer(registry, json.dumps(schema(version)))
                drawn = [(b"%d" % random.randrange(200), *draw(version)) for _ in range(random.randint(1, 30))]
                cluster.write(topic, [{"key": key, "value": serializer(value, context)} for key, value, _ in drawn])
                cluster.sync(topic)
                rows += [row | {"_kafka_key": key, "_kafka_error": None} for key, _, row in drawn]
            last = {row["_kafka_key"]: row for row in rows}
            rows = [row for row in rows if mode == "append" or last[row["_kafka_key"]] is row]
            check([duckdb], topic, rows)
            expect(
                f"the rows of {topic} in pyiceberg",
                empty_as_null(project(pyiceberg.rows(topic), rows[0])),
                empty_as_null(rows),
            )


def empty_as_null(value):
    """pyiceberg rebuilds lists and maps of structs without their nulls."""
    if isinstance(value, dict):
        return {key: empty_as_null(inner) for key, inner in value.items()} or None
    return ([empty_as_null(inner) for inner in value] or None) if isinstance(value, list) else value


def any_type(random, depth):
    schema, draw = (
        random.choice([record, array, mapping])(random, depth - 1)
        if depth and random.random() < 0.6
        else scalar(random)
    )
    if random.random() < 0.5:
        return schema, draw
    return lambda version: [
        "null",
        schema(version),
    ], lambda version: draw(version) if random.random() < 0.7 else (None, None)


def scalar(random):
    def decimals(digits):
        return {"type": "bytes", "logicalType": "decimal", "precision": digits, "scale": 2}, lambda: decimal(
            random, random.randrange(9), digits
        )

    # The narrow and the wide form.
    forms = random.choice(
        [
            [
                ("int", lambda: integer(random, random.randrange(9), 32)),
                ("long", lambda: integer(random, random.randrange(9), 64)),
            ],
            [("float", lambda: random.randint(-99, 99) / 4), ("double", random.random)],
            [decimals(digits) for digits in sorted(random.sample(range(3, 39), 2))],
            [("boolean", lambda: random.random() < 0.5)],
            [("string", lambda: "".join(random.choices("a\0é☃\U0010ffff", k=random.randrange(40))))],
            [("bytes", lambda: random.randbytes(random.randrange(40)))],
            [({"type": "long", "logicalType": "timestamp-micros"}, lambda: instant(random))],
            [({"type": "int", "logicalType": "date"}, lambda: instant(random).date())],
        ]
    )
    by_version = forms[:1] * random.randrange(4) + forms[-1:] * 3
    return lambda version: by_version[version][0], lambda version: (by_version[version][1](),) * 2


def record(random, depth):
    name = f"R{random.getrandbits(64)}"
    # Each has the version that adds it.
    fields = [
        (f"f{n}", n and random.choice([0, 0, 1, 2]), *any_type(random, depth))
        for n in range(random.randint(1, 2 + depth))
    ]
    random.shuffle(fields)

    def schema(version):
        return {
            "type": "record",
            "name": name,
            "fields": [{"name": key, "type": inner(version)} for key, since, inner, _ in fields if since <= version],
        }

    def draw(version):
        value, row = unzip({key: inner(version) for key, since, _, inner in fields if since <= version})
        return value, {key: row.get(key) for key, *_ in fields}

    return schema, draw


def array(random, depth):
    schema, draw = any_type(random, depth)

    def items(version):
        pairs = [draw(version) for _ in range(random.randrange(4))]
        return [value for value, _ in pairs], [shown for _, shown in pairs]

    return lambda version: {"type": "array", "items": schema(version)}, items


def mapping(random, depth):
    schema, draw = any_type(random, depth)
    return lambda version: {"type": "map", "values": schema(version)}, lambda version: unzip(
        {"k" * n: draw(version) for n in range(random.randrange(4))}
    )


def unzip(pairs):
    return {key: value for key, (value, _) in pairs.items()}, {key: shown for key, (_, shown) in pairs.items()}
