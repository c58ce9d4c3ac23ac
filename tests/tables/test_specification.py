"""All snapshots of tables against the requirements of Iceberg's specification for format 2. Only fastavro and pyarrow read the files.

The docstrings name sections of `format/spec.md` in Iceberg's repository.
"""

import functools
import gzip
import io
import json
import re
import uuid
from collections import Counter
from itertools import pairwise

import fastavro
import histories
import iceberg_files
import iceberg_schemas
from harness import Failure, expect
from iceberg_schemas import require
from tables import TableCluster, request

EXISTING, ADDED, DELETED = range(3)
DATA, DELETES = range(2)
METADATA_KEYS = {
    "format-version",
    "table-uuid",
    "location",
    "last-sequence-number",
    "last-updated-ms",
    "last-column-id",
    "schemas",
    "current-schema-id",
    "partition-specs",
    "default-spec-id",
    "last-partition-id",
    "sort-orders",
    "default-sort-order-id",
}
SNAPSHOT_KEYS = {"snapshot-id", "sequence-number", "timestamp-ms", "manifest-list", "summary"}
HEADER_KEYS = {"schema", "schema-id", "partition-spec", "partition-spec-id", "format-version", "content"}


def test_specification(tmp_path, rng):
    with TableCluster(tmp_path / "cluster") as cluster:
        operations = set()
        for history in histories.write(cluster, rng):
            table = Table(cluster, history.topic)
            try:
                table.check(history)
            except Failure as failure:
                raise Failure(f"{history.topic}: {failure}") from None
            operations |= {snapshot["summary"]["operation"] for snapshot in table.snapshots}

        expect("the checked operations", operations, {"append", "replace", "overwrite", "delete"})


def path_of(entry):
    return entry["data_file"]["file_path"]


def files_of(entries, content):
    return [entry["data_file"] for entry in entries if entry["data_file"]["content"] == content]


def row_count(files):
    return sum(file["record_count"] for file in files)


class Table:
    def __init__(self, cluster, topic):
        loaded = cluster.load(topic)
        self.endpoint = loaded["config"]["s3.endpoint"]
        self.location = loaded["metadata-location"]
        self.metadata = loaded["metadata"]
        self.snapshots = self.metadata["snapshots"]
        self.schemas = {schema["schema-id"]: schema for schema in self.metadata["schemas"]}
        self.specs = {spec["spec-id"]: spec["fields"] for spec in self.metadata["partition-specs"]}

        self.read = functools.cache(self.download)
        self.parquet = functools.cache(lambda uri: iceberg_files.ParquetFile(self.read(uri)))
        # The item of the list and the entries of each checked manifest, by its path.
        self.manifests = {}

    def download(self, uri):
        status, content = request("GET", uri.replace("s3:/", self.endpoint, 1))
        expect(f"the status of {uri}", status, 200)
        return content

    def check(self, history):
        self.check_metadata_file()
        self.check_metadata()
        self.check_history()
        iceberg_schemas.check_schemas(self.metadata)
        iceberg_schemas.check_specs(self.metadata)

        # The files of an expired parent are unknown.
        before = None if "parent-snapshot-id" in self.snapshots[0] else {}
        for snapshot in self.snapshots:
            listed = self.read_list(snapshot)
            live = self.live_entries(listed)
            check_stream_order(snapshot, listed)
            if before is not None:
                self.check_changes(snapshot, listed, before, live)
                self.check_operation(snapshot, before, live, history.is_keyed)
                check_summary(snapshot["summary"], before, live)
            before = live

        expect(
            "the rows of the current snapshot",
            sorted(self.offsets(live).elements()),
            [row["_kafka_offset"] for row in history.rows],
        )
        if "table.partition.by" in history.config:
            unpartitioned = [file for file in files_of(live.values(), DATA) if not file["partition"]]
            expect(
                "the rows without a partition",
                row_count(unpartitioned),
                sum(row["part"] is None for row in history.rows),
            )

    def check_metadata_file(self):
        """Metastore Tables; Naming for GZIP compressed Metadata JSON files."""
        content = self.read(self.location)
        if self.location.endswith(".gz.metadata.json"):
            content = gzip.decompress(content)
        expect("the metadata file", json.loads(content), self.metadata)

        pattern = re.escape(self.metadata["location"]) + r"/metadata/(\d+)-[^/]+\.metadata\.json"
        earlier = [item["metadata-file"] for item in self.metadata["metadata-log"]]
        names = [re.fullmatch(pattern, name) for name in [*earlier, self.location]]
        require("the name of each metadata file begins with its version", all(names))
        require("the versions increase", all(int(old[1]) < int(new[1]) for old, new in pairwise(names)))

    def check_metadata(self):
        """Table Metadata Fields; Sorting."""
        metadata = self.metadata
        expect("missing keys of the metadata", METADATA_KEYS - metadata.keys(), set())
        expect("keys of format 1", {"schema", "partition-spec"} & metadata.keys(), set())
        expect("the format", metadata["format-version"], 2)
        expect("the UUID", metadata["table-uuid"], str(uuid.UUID(metadata["table-uuid"])))
        require("properties are strings", all(isinstance(value, str) for value in metadata["properties"].values()))

        require("the current schema exists", metadata["current-schema-id"] in self.schemas)
        require("the default spec exists", metadata["default-spec-id"] in self.specs)
        require(
            "the default order exists",
            {"order-id": metadata["default-sort-order-id"], "fields": []} in metadata["sort-orders"],
        )

        current = self.snapshots[-1]
        expect("the current snapshot", metadata["current-snapshot-id"], current["snapshot-id"])
        expect("the branch main", metadata["refs"]["main"], {"snapshot-id": current["snapshot-id"], "type": "branch"})
        require(
            "no snapshot is after the last sequence number",
            current["sequence-number"] <= metadata["last-sequence-number"],
        )

    def check_history(self):
        """Snapshots; the logs in Table Metadata Fields."""
        for snapshot in self.snapshots:
            expect("missing keys of a snapshot", SNAPSHOT_KEYS - snapshot.keys(), set())
            require("a snapshot with a list has no manifests", "manifests" not in snapshot)
            require("a summary has strings", all(isinstance(value, str) for value in snapshot["summary"].values()))
            require("the schema of a snapshot exists", snapshot["schema-id"] in self.schemas)

        expect(
            "distinct IDs of snapshots",
            len({snapshot["snapshot-id"] for snapshot in self.snapshots}),
            len(self.snapshots),
        )
        for parent, child in pairwise(self.snapshots):
            expect("the parent", child["parent-snapshot-id"], parent["snapshot-id"])
            require("sequence numbers increase", parent["sequence-number"] < child["sequence-number"])

        logged = [{key: snapshot[key] for key in ("timestamp-ms", "snapshot-id")} for snapshot in self.snapshots]
        expect("the log of snapshots", self.metadata["snapshot-log"], logged)
        for log in "snapshot-log", "metadata-log":
            times = [*(item["timestamp-ms"] for item in self.metadata[log]), self.metadata["last-updated-ms"]]
            expect(f"the times of {log}", times, sorted(times))

    def read_list(self, snapshot):
        """Manifest Lists."""
        reader = fastavro.reader(io.BytesIO(self.read(snapshot["manifest-list"])))
        iceberg_schemas.check_avro(json.loads(reader.metadata["avro.schema"]), iceberg_schemas.MANIFEST_FILE)

        listed = list(reader)
        for item in listed:
            if item["added_snapshot_id"] == snapshot["snapshot-id"]:
                expect("the sequence number of a new manifest", item["sequence_number"], snapshot["sequence-number"])
            else:
                require(
                    "an earlier manifest has a lower sequence number",
                    item["sequence_number"] < snapshot["sequence-number"],
                )
                require(
                    "an earlier manifest is in an earlier list",
                    snapshot is self.snapshots[0] or item["manifest_path"] in self.manifests,
                )
            self.entries(item)
        return listed

    def entries(self, item):
        path = item["manifest_path"]
        if path not in self.manifests:
            self.manifests[path] = (item, self.read_manifest(item))

        first_item, entries = self.manifests[path]
        expect("a manifest in a later list", item, first_item)
        return entries

    def read_manifest(self, item):
        """Manifests."""
        content = self.read(item["manifest_path"])
        expect("the length of a manifest", item["manifest_length"], len(content))
        require("the spec of a manifest exists", item["partition_spec_id"] in self.specs)

        reader = fastavro.reader(io.BytesIO(content))
        header = reader.metadata
        spec = self.specs[item["partition_spec_id"]]
        expect("missing keys of a header", HEADER_KEYS - header.keys(), set())
        expect("the format in a header", header["format-version"], "2")
        expect("the content in a header", header["content"], ["data", "deletes"][item["content"]])
        expect("the ID of the spec in a header", int(header["partition-spec-id"]), item["partition_spec_id"])
        expect("the spec in a header", json.loads(header["partition-spec"]), spec)

        schema = json.loads(header["schema"])
        expect("the ID of the schema in a header", int(header["schema-id"]), schema["schema-id"])
        expect("the schema in a header", schema, self.schemas.setdefault(schema["schema-id"], schema))
        iceberg_schemas.check_avro(json.loads(header["avro.schema"]), iceberg_schemas.manifest_entry(spec, schema))

        entries = list(reader)
        for entry in entries:
            check_entry(item, entry)
            self.parquet(path_of(entry)).check(entry["data_file"], spec, schema)
        check_counts(item, entries)
        iceberg_files.check_partition_summaries(item["partitions"], entries, spec, schema)
        return entries

    def live_entries(self, listed):
        """Scan Planning."""
        entries = [entry for item in listed for entry in self.entries(item) if entry["status"] != DELETED]
        live = {path_of(entry): entry for entry in entries}
        expect("distinct files of a snapshot", len(live), len(entries))
        return live

    def offsets(self, live):
        """The rows of a snapshot, by the rules of Scan Planning."""
        deleted = set()
        for file in files_of(live.values(), DELETES):
            sequence_number = live[file["file_path"]]["sequence_number"]
            for path, position in self.parquet(file["file_path"]).positions:
                require("a delete file names a live file", path in live)
                require(
                    "a delete file is not older than its data file", live[path]["sequence_number"] <= sequence_number
                )
                expect("the partition of a delete file", file["partition"], live[path]["data_file"]["partition"])
                require("a position is in its file", 0 <= position < live[path]["data_file"]["record_count"])
                deleted.add((path, position))

        paths = [file["file_path"] for file in files_of(live.values(), DATA)]
        return Counter(
            offset
            for path in paths
            for position, offset in enumerate(self.parquet(path).offsets)
            if (path, position) not in deleted
        )

    def check_changes(self, snapshot, listed, before, live):
        """Manifest Entry Fields. Incremental readers take the changes from the new manifests alone."""
        new = [
            entry
            for item in listed
            if item["added_snapshot_id"] == snapshot["snapshot-id"]
            for entry in self.entries(item)
        ]
        for status, paths in (ADDED, live.keys() - before.keys()), (DELETED, before.keys() - live.keys()):
            expect(
                f"the entries with status {status}",
                sorted(path_of(entry) for entry in new if entry["status"] == status),
                sorted(paths),
            )

        for entry in new:
            if entry["status"] == ADDED:
                continue
            earlier = before[path_of(entry)]
            kept = ["sequence_number", "file_sequence_number"] + (
                ["snapshot_id"] if entry["status"] == EXISTING else []
            )
            for key in kept:
                expect(f"{key} of an earlier file", entry[key], earlier[key])

            # Statistics are optional. Those of a removed data file must go, because they have values of its rows.
            file = earlier["data_file"]
            if entry["status"] == DELETED and file["content"] == DATA:
                file = file | {key: [] for key in ("value_counts", "null_value_counts", "lower_bounds", "upper_bounds")}
            expect("data_file of an earlier file", entry["data_file"], file)

    def check_operation(self, snapshot, before, live, is_keyed):
        """The operations in Snapshots."""
        added = [entry for path, entry in live.items() if path not in before]
        match snapshot["summary"]["operation"]:
            case "append":
                require("append only adds data files", before.keys() <= live.keys() and not files_of(added, DELETES))
            case "replace":
                expect("the rows after replace", self.offsets(live), self.offsets(before))
            case "delete":
                require("delete adds no rows", not files_of(added, DATA) and self.offsets(live) <= self.offsets(before))
            case "overwrite":
                # Incremental readers skip it.
                require(
                    "overwrite adds no rows to an append table", is_keyed or self.offsets(live) <= self.offsets(before)
                )
            case other:
                raise Failure(f"the operation {other} does not exist")


def check_entry(item, entry):
    """Manifest Entry Fields; Sequence Number Inheritance. The writer leaves nothing to inheritance."""
    require("an entry has a status", entry["status"] in (EXISTING, ADDED, DELETED))
    require("an entry has its snapshot and sequence numbers", None not in entry.values())
    expect("the content of a file", entry["data_file"]["content"], item["content"])

    expect(
        "whether an entry has the snapshot of its manifest",
        entry["snapshot_id"] == item["added_snapshot_id"],
        entry["status"] != EXISTING,
    )
    expect(
        "whether a file has the number of its manifest",
        entry["file_sequence_number"] == item["sequence_number"],
        entry["status"] == ADDED,
    )
    require(
        "data are not newer than their file",
        entry["sequence_number"] <= entry["file_sequence_number"] <= item["sequence_number"],
    )


def check_counts(item, entries):
    """The fields of Manifest Lists."""
    for status, name in (ADDED, "added"), (EXISTING, "existing"), (DELETED, "deleted"):
        files = [entry["data_file"] for entry in entries if entry["status"] == status]
        expect(f"{name}_files_count", item[f"{name}_files_count"], len(files))
        expect(f"{name}_rows_count", item[f"{name}_rows_count"], row_count(files))

    if numbers := [entry["sequence_number"] for entry in entries if entry["status"] != DELETED]:
        expect("min_sequence_number", item["min_sequence_number"], min(numbers))


def check_summary(summary, before, live):
    """Optional Snapshot Summary Fields. ClickHouse counts rows by the totals, and a Spark stream reads `added-data-files` files."""
    added = [entry for path, entry in live.items() if path not in before]
    removed = [entry for path, entry in before.items() if path not in live]

    expected = {"operation": summary["operation"], "total-equality-deletes": 0}
    for of_data, of_others, entries in (
        ("added", "added", added),
        ("deleted", "removed", removed),
        ("total", "total", live.values()),
    ):
        data = files_of(entries, DATA)
        deletes = files_of(entries, DELETES)
        expected |= {
            f"{of_data}-data-files": len(data),
            f"{of_data}-records": row_count(data),
            f"{of_others}-delete-files": len(deletes),
            f"{of_others}-position-deletes": row_count(deletes),
            f"{of_others}-files-size": sum(file["file_size_in_bytes"] for file in data + deletes),
        }
    expect("the summary", summary, {key: str(expected.get(key)) for key in summary})


def check_stream_order(snapshot, listed):
    """Beyond the specification: a Spark stream numbers all live entries of the new manifests, and stops at the number of added files."""
    if snapshot["summary"]["operation"] != "append":
        return

    existing = 0
    for item in listed:
        if item["added_snapshot_id"] == snapshot["snapshot-id"] and item["content"] == DATA:
            require(
                "no new manifest with existing files precedes an added file",
                not (existing and item["added_files_count"]),
            )
            existing += item["existing_files_count"]
