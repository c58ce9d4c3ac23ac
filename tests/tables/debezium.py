"""PostgreSQL, and a worker of Kafka Connect that copies its changes with Debezium."""

import json
import subprocess
from datetime import date, datetime
from decimal import Decimal

import tools
from harness import Failure, Late, await_state, command, free_ports, programs, table_tools
from harness.tier import TIMEOUT_S

START_TIMEOUT_S = 300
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
        folder / "connect", programs.java_command("512m", [table_tools.FOLDER / "connect/*"], main, paths)
    )
