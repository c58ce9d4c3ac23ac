"""Debezium copies the changes of PostgreSQL to topics, as JSON with and without schemas. The tables must equal the database."""

import json
import subprocess
from datetime import date, datetime
from decimal import Decimal

import programs
import tools
from nodes import TIMEOUT_S, expect
from runner.common import Failure, Late, await_state, command
from runner.process import free_ports
from tables import TableCluster, project

START_TIMEOUT_S = 300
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
PARSERS = {
    "price": lambda number: Decimal(str(number)),
    "day": date.fromisoformat,
    "wall": datetime.fromisoformat,
    "created": datetime.fromisoformat,
    "raw": lambda text: bytes.fromhex(text[2:]),
}


class Database(programs.Program):
    """PostgreSQL does not run as root, so it has another ID in a user namespace."""

    ready_text = "ready to accept connections"

    def __init__(self, folder):
        (self.port,) = free_ports(1)
        user = ["unshare", "--map-user=1000", "--map-group=1000", "--ipc"]
        options = [
            "-D",
            "data",
            "-p",
            self.port,
            "-k",
            "",
            "-h",
            "127.0.0.1",
            "--wal_level=logical",
            "--dynamic_shared_memory_type=mmap",
        ]
        super().__init__(folder, [*user, tools.postgres("postgres"), *options])
        command(
            [
                *user,
                tools.postgres("initdb"),
                "-D",
                "data",
                "-U",
                "test",
                "-A",
                "trust",
                "-E",
                "UTF8",
                "--no-locale",
                "--no-sync",
            ],
            cwd=folder,
        )

    def __enter__(self):
        self.start()
        return self

    def sql(self, text):
        arguments = [
            "psql",
            "-XAtq",
            "-v",
            "ON_ERROR_STOP=1",
            "-h",
            "127.0.0.1",
            "-p",
            str(self.port),
            "-U",
            "test",
            "postgres",
            "-c",
            text,
        ]
        return subprocess.run(arguments, stdout=subprocess.PIPE, encoding="utf-8", timeout=TIMEOUT_S, check=True).stdout

    def rows(self, table):
        found = json.loads(self.sql(f"SELECT json_agg({table} ORDER BY id) FROM {table}"))
        return [
            {
                name: PARSERS[name](value) if name in PARSERS and value is not None else value
                for name, value in row.items()
            }
            for row in found
        ]


def topic(table):
    return f"{table}.public.{table}"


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


def run(environment):
    with Database(environment.dir / "postgres") as database, TableCluster(environment.dir / "cluster") as cluster:
        for table, columns in COLUMNS.items():
            database.sql(f"CREATE TABLE {table} (id int PRIMARY KEY, {', '.join(columns)}); {insert(table, 1, 300)}")
            cluster.create(topic(table), 3, {"table.mode": "debezium"})
        readers = cluster.readers()
        with worker(environment.dir, cluster, database, CONNECTORS) as connect:
            connect.launch()
            for step in zip(*(changes(table, environment.random) for table in COLUMNS)):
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


def await_first_event(cluster, connect, table):
    try:
        await_state(
            f"the first event of {table}",
            lambda: connect.check_alive() or cluster.status(topic(table))["rows"],
            START_TIMEOUT_S,
            every_s=1,
        )
    except Late as late:
        raise Failure(f"{late}:\n{connect.tail()}") from None


def worker(folder, cluster, database, connectors):
    """Kafka Connect with one connector for each table. `connectors` has their further settings, by table."""
    converters = {f"{part}.converter": "org.apache.kafka.connect.json.JsonConverter" for part in ("key", "value")}
    files = {
        "worker": converters
        | {
            "bootstrap.servers": cluster.bootstrap,
            "offset.storage.file.filename": folder / "offsets",
            "plugin.discovery": "service_load",
            "listeners": f"http://127.0.0.1:{free_ports(1)[0]}",
        }
    }
    for table, settings in connectors.items():
        files[table] = (
            converters
            | settings
            | {
                "name": table,
                "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
                "topic.prefix": table,
                "database.hostname": "127.0.0.1",
                "database.port": database.port,
                "database.user": "test",
                "database.dbname": "postgres",
                "plugin.name": "pgoutput",
                "slot.name": table,
                "publication.name": table,
                "table.include.list": f"public.{table}",
            }
        )
    paths = [tools.properties(folder / f"{name}.properties", settings) for name, settings in files.items()]
    main = "org.apache.kafka.connect.cli.ConnectStandalone"
    return programs.Program(
        folder / "connect", programs.java_command("512m", [tools.FOLDER / "connect/*"], main, paths)
    )
