"""The first column of each query in DuckDB, as JSON: `table_reader.py STATEMENTS QUERY…`. Runs in the Python environment of tests/tables."""

import json
import sys
import sysconfig
from pathlib import Path

import duckdb


def main() -> None:
    statements, *queries = sys.argv[1:]

    packages = Path(sysconfig.get_path("purelib"))
    connection = duckdb.connect(config={"autoinstall_known_extensions": "false", "threads": 1})
    for extension in ("httpfs", "avro", "iceberg"):
        connection.load_extension(str(next(packages.glob(f"duckdb_extension_{extension}/extensions/*/*"))))
    connection.execute("SET enable_progress_bar = false")
    connection.execute(statements)

    results = [connection.sql(query).fetchall() for query in queries]
    print(json.dumps([[row[0] for row in rows] for rows in results]))


if __name__ == "__main__":
    main()
