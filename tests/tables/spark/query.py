"""Runs the queries of a JSON file with Spark, and writes the rows or the error of each to another.

A query is SQL, or an object with a `table`, its `columns`, and the `options` of the read. With a `checkpoint`, it is a stream that ends
when it has read all snapshots.
"""

import json
import sys
from pathlib import Path

from pyspark.sql import SparkSession

session = SparkSession.builder.getOrCreate()


def read_stream(query):
    rows = []
    source = session.readStream.format("iceberg").options(**query["options"]).load(query["table"])
    writer = source.selectExpr(*query["columns"]).writeStream.foreachBatch(
        lambda batch, _: rows.extend(batch.collect())
    )

    stream = writer.option("checkpointLocation", query["checkpoint"]).start()
    stream.processAllAvailable()
    stream.stop()
    return rows


def read(query):
    if isinstance(query, str):
        return session.sql(query).collect()
    if "checkpoint" in query:
        return sorted(read_stream(query))
    return sorted(
        session.read.options(**query["options"]).table(query["table"]).selectExpr(*query["columns"]).collect()
    )


def result(query):
    try:
        return [list(row) for row in read(query)]
    except Exception as error:  # noqa: BLE001
        return str(error)


Path(sys.argv[2]).write_text(json.dumps([result(query) for query in json.loads(Path(sys.argv[1]).read_text())]))
