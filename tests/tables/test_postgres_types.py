"""A row with the types of PostgreSQL that Debezium supports without PostGIS and pgvector, with its default settings."""

from datetime import UTC, date, datetime
from decimal import Decimal

import debezium
import pytest
from harness import expect
from tables import TableCluster
from topic_cases import Topic, check_no_problem

TABLE = "everything"
DEFINITIONS = """
CREATE EXTENSION hstore; CREATE EXTENSION ltree; CREATE EXTENSION citext;
CREATE TYPE mood AS ENUM ('sad', 'happy'); CREATE DOMAIN amount AS numeric(10, 2)
"""
UUID = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
INSTANT = datetime(2024, 2, 29, 10, 0, 0, 123_000, UTC)
# Types whose column has the text of the value.
TEXTS = {
    "text": "Zoë",
    "varchar(9)": "ab",
    "char(2)": "ab",
    "citext": "Ab",
    "mood": "happy",
    "uuid": UUID,
    "json": '{"a": 1}',
    "jsonb": '{"a": 1}',
    "xml": "<a/>",
    "ltree": "a.b",
    "inet": "192.0.2.1",
    "cidr": "192.0.2.0/24",
    "macaddr": "08:00:2b:01:02:03",
    "macaddr8": "08:00:2b:01:02:03:04:05",
    "int4range": "[1,5)",
    "int8range": "[1,5)",
    "numrange": "[1.5,2.5)",
    "daterange": "[2024-01-01,2024-02-01)",
    "tsrange": '["2024-01-01 00:00:00",)',
    "tstzrange": "empty",
    "tsvector": "'cat' 'fat'",
    "time(3)": "23:59:01.005",
    "time": "23:59:01.000005",
}
# For each type, a literal and the value in the table. `numeric(5, -2)` is absent, because Debezium sends it with the scale 2046.
VALUES = {kind: (text, text) for kind, text in TEXTS.items()} | {
    "boolean": ("true", True),
    "bit(1)": ("1", True),
    "bit(8)": ("00000101", b"\x05"),
    "varbit(8)": ("101", b"\x05"),
    "bytea": (r"\xff00", b"\xff\x00"),
    "smallint": ("-32768", -32768),
    "int": ("2147483647", 2**31 - 1),
    "bigint": ("9223372036854775807", 2**63 - 1),
    "oid": ("4294967295", 2**32 - 1),
    "real": ("1.5", 1.5),
    "float8": ("0.1", 0.1),
    "double precision": ("-Infinity", float("-inf")),
    "numeric": ("25.25", Decimal("25.25")),
    "numeric(10, 2)": ("-12.5", Decimal("-12.5")),
    "numeric(50, 10)": ("12.5", Decimal("12.5")),
    "amount": ("12.5", Decimal("12.5")),
    "money": ("12.5", Decimal("12.5")),
    "date": ("1969-06-01", date(1969, 6, 1)),
    "timetz": ("12:00:01+02", "10:00:01Z"),
    "timestamp(3)": ("2024-02-29 10:00:00.123", INSTANT.replace(tzinfo=None)),
    "timestamp": ("2024-02-29 10:00:00.123", INSTANT.replace(tzinfo=None)),
    "timestamptz": ("2024-02-29 12:00:00.123+02", INSTANT),
    "interval": ("1 day 1 second", 86_401_000_000),
    "hstore": ("a=>1", '{"a":"1"}'),
    "point": (
        "(1,2)",
        {"x": 1, "y": 2, "wkb": bytes.fromhex("0101000000000000000000f03f0000000000000040"), "srid": None},
    ),
    "int[]": ("{1,NULL}", [1, None]),
    "text[]": ("{a,b}", ["a", "b"]),
    "uuid[]": (f"{{{UUID}}}", [UUID]),
    "date[]": ("{2024-02-29}", [INSTANT.date()]),
    "timestamptz[]": ("{2024-02-29 12:00:00.123+02}", [INSTANT]),
    "numeric[]": ("{9.5,100}", [Decimal("9.5"), 100]),
    "numeric(10, 2)[]": ("{9.5,100}", [Decimal("9.5"), 100]),
}
COLUMNS = {kind: f"c{number}" for number, kind in enumerate(VALUES)}


@pytest.mark.long
def test_postgres_types(tmp_path):
    with (
        debezium.Database(tmp_path / "postgres") as database,
        TableCluster(tmp_path / "cluster") as cluster,
    ):
        columns = ", ".join(f"{column} {kind}" for kind, column in COLUMNS.items())
        literals = ", ".join(f"$${literal}$$" for literal, _ in VALUES.values())
        database.sql(
            f"{DEFINITIONS}; CREATE TABLE {TABLE} (id int PRIMARY KEY, {columns}); INSERT INTO {TABLE} VALUES (1, {literals})"
        )

        topic = Topic(cluster, cluster.readers(), debezium.topic(TABLE))
        topic.create({"table.mode": "debezium"})

        # Debezium reads the first row in its snapshot, and the other rows from the log.
        with debezium.worker(tmp_path, cluster, database, {TABLE: {}}) as connect:
            connect.launch()
            debezium.await_first_event(cluster, connect, TABLE)
            database.sql(f"INSERT INTO {TABLE} VALUES (2, {literals}); INSERT INTO {TABLE} (id) VALUES (3)")
            cluster.await_table("the inserts", topic.name, lambda status: status["rows"] == 3)

        check_values(topic)
        check_no_problem(cluster, topic.readers)


def check_values(topic):
    topic.check_rows([{"id": 1}, {"id": 2}, {"id": 3}])
    for reader in topic.readers:
        rows = reader.rows(topic.name)
        found = {kind: [row.get(column) for row in rows] for kind, column in COLUMNS.items()}
        wrong = {kind: found[kind] for kind, (_, value) in VALUES.items() if found[kind] != [value, value, None]}
        expect(f"the wrong values in {reader.name}", wrong, {})
