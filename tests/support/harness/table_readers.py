"""Readers of Iceberg tables in this process. Each takes the settings that `chronik table connect` prints.

The module needs the environment `table_tools.READERS_PYTHON`, and `table_tools.trusted_certificate` before its import.
"""

import functools
import itertools
import os
import sysconfig
from pathlib import Path
from typing import Any

import duckdb
import pyarrow as pa

from .object_store import ACCESS_KEY, REGION, SECRET_KEY, Store

Row = dict[str, Any]

PLACE = ["_kafka_partition", "_kafka_offset"]
# A reader that lacks keys must fail, and not ask the metadata service of a cloud.
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
os.environ.setdefault("POLARS_ICEBERG_PLANNER", "pyiceberg")


class Reader:
    # The argument of `chronik table connect`.
    name: str

    def scan(self, topic: str, where: str | None = None) -> pa.Table:
        raise NotImplementedError

    def rows(self, topic: str, where: str | None = None) -> list[Row]:
        return rows(self.scan(topic, where))


class DuckDb(Reader):
    name = "duckdb"

    def __init__(self, statements: str) -> None:
        self.connection = duckdb.connect(config={"autoinstall_known_extensions": "false", "threads": 2})
        for extension in "httpfs", "avro", "iceberg":
            self.connection.load_extension(
                str(next(Path(sysconfig.get_path("purelib")).glob(f"duckdb_extension_{extension}/extensions/*/*")))
            )
        self.connection.execute(f"SET GLOBAL ca_cert_file = '{os.environ['SSL_CERT_FILE']}'; SET TimeZone = 'UTC'")
        self.connection.execute(statements)

    def add_keys(self, store: Store) -> None:
        self.connection.execute(
            f"CREATE SECRET (TYPE s3, KEY_ID '{ACCESS_KEY}', SECRET '{SECRET_KEY}', REGION '{REGION}', ENDPOINT '{store.address}', "
            "URL_STYLE 'path', USE_SSL false)"
        )

    def scan(self, topic: str, where: str | None = None) -> pa.Table:
        return self.connection.sql(f'SELECT * FROM c.topics."{topic}" WHERE {where or "true"}').to_arrow_table()

    def summary(self, topic: str, columns: str) -> pa.Table:
        return self.connection.sql(f'SELECT {columns} FROM c.topics."{topic}"').to_arrow_table()


class PyIceberg(Reader):
    name = "pyiceberg"

    def __init__(self, code: str) -> None:
        names: dict[str, Any] = {}
        exec(code, names)  # noqa: S102
        self.catalog = names["catalog"]

    def load(self, topic: str) -> Any:
        return self.catalog.load_table(("topics", topic))

    def scan(self, topic: str, where: str | None = None) -> pa.Table:
        return self.load(topic).scan(where or "true").to_arrow()


class Polars(Reader):
    name = "polars"

    def __init__(self, code: str) -> None:
        names: dict[str, Any] = {}
        exec(code, names)  # noqa: S102
        self.catalog = names["catalog"]
        self.frame = names["scan"]

    def scan(self, topic: str, where: str | None = None) -> pa.Table:
        return self.frame(topic).sql(f"SELECT * FROM self WHERE {where or 'true'}").collect().to_arrow()

    def summary(self, topic: str, columns: str) -> pa.Table:
        return self.frame(topic).sql(f"SELECT {columns} FROM self").collect().to_arrow()


class ClickHouse(Reader):
    """A process has one instance of ClickHouse, so each reader gives its database another name."""

    name = "clickhouse"
    numbers = itertools.count()

    def __init__(self, statements: str) -> None:
        self.database = f"c{next(self.numbers)}"
        self.statements = statements.replace("DATABASE c ", f"DATABASE {self.database} ")

    @staticmethod
    @functools.cache
    def session() -> Any:
        # The import takes a second, and most tests do not need it.
        from chdb.session import Session

        return Session()

    def query(self, text: str) -> pa.Table:
        self.session().query(self.statements)
        try:
            return pa.ipc.open_file(self.session().query(text, "Arrow").bytes()).read_all()
        finally:
            # When the process ends, ClickHouse asks the catalog of each database that is left, and retries for minutes if it is gone.
            self.session().query(f"DROP DATABASE {self.database} SYNC")

    def scan(self, topic: str, where: str | None = None) -> pa.Table:
        table = self.query(f"SELECT * FROM {self.database}.`topics.{topic}` WHERE {where or 'true'}")

        # ClickHouse has one type for text and bytes.
        for name in "_kafka_key", "_kafka_value":
            table = table.set_column(table.schema.get_field_index(name), name, table[name].cast(pa.binary()))
        return table

    def summary(self, topic: str, columns: str) -> pa.Table:
        return self.query(f"SELECT {columns} FROM {self.database}.`topics.{topic}`")


READERS = [DuckDb, PyIceberg, ClickHouse, Polars]


def rows(table: pa.Table) -> list[Row]:
    """The rows of an Arrow table in the order of the log. `_kafka_timestamp` is in microseconds, because Python's years end at 9999."""
    at = table.schema.get_field_index("_kafka_timestamp")
    table = table.set_column(at, "_kafka_timestamp", table[at].cast(pa.int64()))
    return sorted(table.to_pylist(maps_as_pydicts="strict"), key=lambda row: [row[name] for name in PLACE])
