"""The query: DuckDB reads the table of the topic, before and after changes in PostgreSQL."""

import os
import signal
import sys
import sysconfig
import time
from pathlib import Path

import duckdb
import psycopg

# The port and the password are in PGPORT and PGPASSWORD.
DATABASE = "host=127.0.0.1 user=example dbname=postgres"
ORIGINAL = "SELECT id, name, price FROM products ORDER BY id"
COPY = 'SELECT id, name, price FROM c.topics."example.public.products" ORDER BY id'
TIMEOUT_S = 180


def connect_duckdb() -> duckdb.DuckDBPyConnection:
    connection = duckdb.connect()

    # The extensions come from requirements.txt. Without this loop, DuckDB downloads them.
    packages = Path(sysconfig.get_path("purelib"))
    for name in "httpfs", "avro", "iceberg":
        extension = next(packages.glob(f"duckdb_extension_{name}/**/*.duckdb_extension"))
        connection.load_extension(str(extension))

    # `chronik table connect duckdb` prints these statements.
    connection.execute("""
        ATTACH '' AS c (TYPE iceberg, ENDPOINT 'http://127.0.0.1:9644/iceberg', AUTHORIZATION_TYPE 'none');
        SET GLOBAL iceberg_use_metadata_log = false;
    """)
    return connection


def await_copy(database: psycopg.Connection, tables: duckdb.DuckDBPyConnection, connect_pid: int) -> None:
    """Waits until the table has the rows of the database."""
    expected = database.execute(ORIGINAL).fetchall()
    deadline = time.monotonic() + TIMEOUT_S

    while copied_rows(tables) != expected:
        if not is_running(connect_pid):
            sys.exit("error: Kafka Connect has ended; see target/connect.log in the folder of the example")
        if time.monotonic() > deadline:
            sys.exit(f"error: the rows differ after {TIMEOUT_S} s; see target/connect.log in the folder of the example")
        time.sleep(1)


def copied_rows(tables: duckdb.DuckDBPyConnection) -> list[tuple[object, ...]]:
    try:
        return tables.sql(COPY).fetchall()
    except duckdb.BinderException:
        # The table gets its columns from the first event.
        return []


def is_running(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


def main(connect_pid: int) -> None:
    with psycopg.connect(DATABASE, autocommit=True) as database, connect_duckdb() as tables:
        print("== DuckDB reads Debezium's snapshot", flush=True)
        await_copy(database, tables, connect_pid)
        tables.sql(COPY).show()

        changes = Path(__file__).with_name("changes.sql").read_text()
        print(f"== PostgreSQL changes\n{changes}")
        database.execute(changes)

        print("== DuckDB reads the current rows", flush=True)
        await_copy(database, tables, connect_pid)
        tables.sql(COPY).show()


if __name__ == "__main__":
    # Ctrl-C ends the program without a traceback.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    main(connect_pid=int(sys.argv[1]))
