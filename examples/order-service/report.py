"""The query: DuckDB reads the topic as a table, with the columns of the schema."""

import sysconfig
from pathlib import Path

import duckdb

REVENUE = """
    SELECT product, count(*) AS orders, sum(amount) AS revenue
    FROM c.topics."example.orders"
    GROUP BY product
    ORDER BY revenue DESC
"""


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


if __name__ == "__main__":
    with connect_duckdb() as tables:
        print(tables.sql(REVENUE), end="")
