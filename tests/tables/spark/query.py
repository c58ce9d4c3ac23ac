"""Runs the queries of a JSON file with Spark, and writes the rows or the error of each to another."""

import json
import sys
from pathlib import Path

from pyspark.sql import SparkSession

session = SparkSession.builder.getOrCreate()


def result(query):
    try:
        return [list(row) for row in session.sql(query).collect()]
    except Exception as error:  # noqa: BLE001
        return str(error)


Path(sys.argv[2]).write_text(json.dumps([result(query) for query in json.loads(Path(sys.argv[1]).read_text())]))
