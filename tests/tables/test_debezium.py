"""Debezium copies the changes of PostgreSQL to topics, as JSON with and without schemas. The tables must equal the database."""

import pytest
from debezium import Database, await_first_event, topic, worker
from harness import Late, await_state, expect
from harness.tier import TIMEOUT_S
from tables import TableCluster, project

# The columns, and their values for the number n. Without its schema, Debezium's JSON has numbers for times, and base64 for decimals.
COMMON = {
    "name text": "'Zoë ''' || n",
    "stock bigint": "n * 1000003",
    "sold boolean": "nullif(n % 3, 2) = 1",
    "weight float8": "n / 8.0",
}
COLUMNS = {
    "plain": COMMON,
    "typed": COMMON
    | {
        "price numeric(12, 2)": "n * 1.25 - 100",
        "day date": "date '1969-06-01' + n",
        "wall timestamp": "timestamp '2024-02-29' + n * interval '1.000001 s'",
        "created timestamptz": "timestamptz '2024-02-29 +02' + n * interval '1.000001 s'",
        "sizes int[]": "array[n, null, -n]",
        "uid uuid": "md5(n::text)::uuid",
        "raw bytea": "decode(md5(n::text), 'hex')",
    },
}
CONNECTORS = {"plain": {"key.converter.schemas.enable": False, "value.converter.schemas.enable": False}, "typed": {}}


def insert(table, first, last):
    return f"INSERT INTO {table} SELECT n, {', '.join(COLUMNS[table].values())} FROM generate_series({first}, {last}) n"


def changes(table, random):
    """Statements, after each of which the table is compared. The first comparison is that of Debezium's snapshot."""

    def some():
        return f"id % 7 = {random.randrange(7)}"

    return [
        "SELECT",
        f"{insert(table, 301, 600)}; UPDATE {table} SET stock = -stock, name = NULL WHERE {some()}; DELETE FROM {table} WHERE {some()}",
        f"UPDATE {table} SET id = id + 1000 WHERE {some()}; DELETE FROM {table} WHERE id <= 50; {insert(table, 1, 20)}",
        f"BEGIN; DELETE FROM {table}; ROLLBACK; ALTER TABLE {table} ADD note text; UPDATE {table} SET note = 'note ' || id WHERE id % 5 = 0",
        f"DELETE FROM {table} WHERE id > 10; INSERT INTO {table} (id) VALUES (5000)",
    ]


@pytest.mark.long
def test_debezium(tmp_path, rng):
    with Database(tmp_path / "postgres") as database, TableCluster(tmp_path / "cluster") as cluster:
        for table, columns in COLUMNS.items():
            database.sql(f"CREATE TABLE {table} (id int PRIMARY KEY, {', '.join(columns)}); {insert(table, 1, 300)}")
            cluster.create(topic(table), 3, {"table.mode": "debezium"})
        readers = cluster.readers()
        with worker(tmp_path, cluster, database, CONNECTORS) as connect:
            connect.launch()
            for step in zip(*(changes(table, rng) for table in COLUMNS)):
                for table, statements in zip(COLUMNS, step):
                    database.sql(statements)
                    await_equal(cluster, connect, readers, table, database.rows(table))
        for table in COLUMNS:
            expect(f"the error rows of {table}", cluster.status(topic(table))["error_rows"], 0)


def await_equal(cluster, connect, readers, table, expected):
    def read(reader):
        found = [{name: None for name in expected[0]} | row for row in reader.rows(topic(table))]
        return sorted(project(found, expected[0]), key=lambda row: row["id"] or 0)

    def is_equal():
        connect.check_alive()
        return cluster.status(topic(table))["rows"] == len(expected) and read(readers[1]) == expected

    cluster.sync(topic(table))
    await_first_event(cluster, connect, table)
    try:
        await_state(table, is_equal, TIMEOUT_S, every_s=0.5)
    except Late:
        print(f"{table} differs from the database after {TIMEOUT_S} s")
    for reader in readers:
        expect(f"the rows of {table} in {reader.name}", read(reader), expected)
