"""Rows of tables as JSON, read by DuckDB: `table_reader.py STATEMENTS TOPIC…`. Runs in the Python environment of tests/tables."""

import json
import sys
import sysconfig
from pathlib import Path

import duckdb

# The layout of `acknowledged.line`. `concat_ws` omits the error unless the row has one.
ROW = """concat_ws(
    ' ', _kafka_offset, epoch_ms(_kafka_timestamp), decode(_kafka_key), amount::BIGINT,
    _kafka_headers[1].key || '=' || decode(_kafka_headers[1].value), _kafka_error
)"""


def main() -> None:
    statements, *topics = sys.argv[1:]

    packages = Path(sysconfig.get_path("purelib"))
    connection = duckdb.connect(config={"autoinstall_known_extensions": "false", "threads": 1})
    for extension in ("httpfs", "avro", "iceberg"):
        connection.load_extension(str(next(packages.glob(f"duckdb_extension_{extension}/extensions/*/*"))))
    connection.execute("SET enable_progress_bar = false")
    connection.execute(statements)

    rows: dict[str, list[str]] = {}
    for topic in topics:
        result = connection.sql(f'SELECT {ROW} FROM c.topics."{topic}" ORDER BY _kafka_offset')
        rows[topic] = [row[0] for row in result.fetchall()]
    print(json.dumps(rows))


if __name__ == "__main__":
    main()
