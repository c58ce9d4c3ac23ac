"""Spark's incremental readers: streams that resume after more than 100 commits or a retyped column, a range of snapshots, and the changelog."""

import json
import time
from decimal import Decimal

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from engines import spark
from harness import expect, records
from harness.tier import TIMEOUT_S
from histories import AvroValue, encode_avro
from tables import TableCluster

TOPIC = "shop.events"
TABLE = f"c.topics.`{TOPIC}`"
DAY_MS = 86_400_000
# Each commit has files of two specs, because null has no partition. Retention removes the region `old`.
REGIONS = [None, "eu", "us", "old"]
FIRST_COMMITS = 10
LATER_COMMITS = 120


@pytest.mark.long
def test_spark_stream(tmp_path):
    with TableCluster(tmp_path / "cluster") as cluster:
        check_history(tmp_path, cluster)
        check_retyped(tmp_path, cluster)


def check_history(folder, cluster):
    cluster.create(TOPIC, 1, {"table.partition.by": "identity(region)", "table.commit.interval.ms": "100"})
    settings = {"c": cluster.connect("spark")}
    # The batches of the second stream end within snapshots.
    streams = [
        stream(folder / "whole", {}),
        stream(folder / "parts", {"streaming-max-files-per-micro-batch": 37}),
    ]

    first = write(cluster, range(FIRST_COMMITS))
    for found in spark(folder / "first", settings, streams):
        expect("the rows of a new stream", found, first)
    start = cluster.snapshots(TOPIC)[-1]["snapshot-id"]

    last_commit = FIRST_COMMITS + LATER_COMMITS
    later = write(cluster, range(FIRST_COMMITS, last_commit))
    removed = [row for row in first + later if row[1] == "old"]
    # A snapshot names the removed files of a region only while the table has other rows of that region.
    later += write(cluster, [last_commit], old_age_ms=0)
    cluster.await_operation(TOPIC, "replace")
    cluster.run("topic", "alter", TOPIC, "-c", f"table.retention.ms={30 * DAY_MS}")
    cluster.await_table("the retention", TOPIC, lambda table: table["rows"] == len(first + later) - len(removed))
    later += write(cluster, [last_commit + 1], REGIONS[:-1])

    appends = {"table": TABLE, "columns": ["_kafka_offset", "region"], "options": {"start-snapshot-id": start}}
    changes = appends | {"table": f"{TABLE}.changes", "columns": ["_change_type", *appends["columns"]]}
    *resumed, appended, changed = spark(folder / "later", settings, [*streams, appends, changes])

    for found in resumed:
        expect("the rows of a resumed stream", found, later)
    expect("the rows of a range of snapshots", appended, later)
    expect("the changelog", changed, [["DELETE", *row] for row in removed] + [["INSERT", *row] for row in later])


def check_retyped(folder, cluster):
    """A stream must stop at a column with a new ID, because it could read null in its place."""
    registry = SchemaRegistryClient({"url": cluster.nodes[0].registry_url})
    registry.set_compatibility(level="NONE")
    cluster.create("prices")

    def write_price(text, scale):
        fields = {"price": {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": scale}}
        cluster.write(
            "prices", [{"value": encode_avro(registry, "prices", AvroValue(fields, {"price": Decimal(text)}))}]
        )
        cluster.sync("prices")

    settings = {"c": cluster.connect("spark")}
    query = stream(folder / "prices", {}) | {"table": "c.topics.prices", "columns": ["double(price)"]}
    write_price("1.25", 2)
    expect("the rows before the change", spark(folder / "narrow", settings, [query]), [[[1.25]]])

    write_price("2.0625", 4)
    skipping = query | {"options": {"streaming-skip-overwrite-snapshots": "true"}}
    stopped, resumed = spark(folder / "wide", settings, [query, skipping])
    expect(f"whether the stream stops ({stopped!r:.500})", "Cannot process overwrite snapshot" in stopped, True)
    expect("the rows after the change", resumed, [[2.0625]])


def stream(checkpoint, options):
    options = {"streaming-skip-delete-snapshots": "true"} | options
    return {"table": TABLE, "columns": ["_kafka_offset", "region"], "options": options, "checkpoint": str(checkpoint)}


def write(cluster, commits, regions=REGIONS, old_age_ms=100 * DAY_MS):
    """Returns the offset and the region of each record."""
    producer = records.producer(cluster)
    now_ms = int(time.time() * 1000)

    rows = []
    for commit in commits:
        for offset, region in enumerate(regions, commit * len(REGIONS)):
            age_ms = old_age_ms if region == "old" else 0
            producer.produce(TOPIC, json.dumps({"region": region}), timestamp=now_ms - age_ms)
            rows.append([offset, region])

        expect("records without an acknowledgement", producer.flush(TIMEOUT_S), 0)
        cluster.sync(TOPIC)
    return rows
