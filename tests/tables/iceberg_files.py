"""The requirements of Iceberg's specification for Parquet files, and for the statistics and partitions that manifests state for them."""

import functools
import struct
from datetime import date
from decimal import Decimal

import pyarrow as pa
import pyarrow.parquet as pq
from harness import expect
from iceberg_schemas import (
    can_become,
    decimal_digits,
    descendants,
    partition_type,
    require,
)

FILE_PATH_ID = 2147483546
POSITION_ID = 2147483545
MICROSECONDS = {"hour": 3_600_000_000, "day": 86_400_000_000}
TYPES = {
    pa.bool_(): "boolean",
    pa.int32(): "int",
    pa.int64(): "long",
    pa.float32(): "float",
    pa.float64(): "double",
    pa.date32(): "date",
    pa.timestamp("us"): "timestamp",
    pa.timestamp("us", "UTC"): "timestamptz",
    pa.string(): "string",
    pa.binary(): "binary",
}
LAYOUTS = {
    "boolean": "?",
    "int": "<i",
    "date": "<i",
    "long": "<q",
    "timestamp": "<q",
    "timestamptz": "<q",
    "float": "<f",
    "double": "<d",
}


def decode(bound, kind):
    """Appendix D, Binary single-value serialization."""
    if digits := decimal_digits(kind):
        return Decimal(f"{int.from_bytes(bound, signed=True)}e-{digits[1]}")
    if kind in LAYOUTS:
        expect(f"the length of a bound of {kind}", len(bound), struct.calcsize(LAYOUTS[kind]))
        return struct.unpack(LAYOUTS[kind], bound)[0]
    return bound.decode() if kind == "string" else bound


def partition_value(file, field):
    value = file["partition"][field["name"]]
    return (value - date(1970, 1, 1)).days if isinstance(value, date) else value


def check_partition_summaries(summaries, entries, spec, schema):
    """`field_summary` in Manifest Lists."""
    expect("the number of partition summaries", len(summaries), len(spec))
    for summary, field in zip(summaries, spec, strict=True):
        values = {partition_value(entry["data_file"], field) for entry in entries}
        expect("contains_null", summary["contains_null"], None in values)

        kind = partition_type(field, schema)
        for value in values - {None}:
            require(
                "a partition is within its bounds",
                decode(summary["lower_bound"], kind) <= value <= decode(summary["upper_bound"], kind),
            )


def id_of(field):
    require(f"the Parquet field {field.name} has an ID", field.metadata)
    return int(field.metadata[b"PARQUET:field_id"])


def iceberg_type(kind):
    """Appendix A, Parquet."""
    if pa.types.is_struct(kind):
        return {"type": "struct", "fields": [{"id": id_of(field), "type": iceberg_type(field.type)} for field in kind]}
    if pa.types.is_map(kind):
        key = {"key-id": id_of(kind.key_field), "key": iceberg_type(kind.key_type)}
        return {"type": "map", "value-id": id_of(kind.item_field), "value": iceberg_type(kind.item_type)} | key
    if pa.types.is_list(kind):
        return {"type": "list", "element-id": id_of(kind.value_field), "element": iceberg_type(kind.value_type)}
    if pa.types.is_decimal(kind):
        return f"decimal({kind.precision}, {kind.scale})"
    return TYPES[kind]


def check_leaf(leaf):
    """Appendix A, Parquet."""
    groups = [name for name in leaf.path.split(".") if name in ("list", "key_value")]
    expect(f"the lists and maps with three levels in {leaf.path}", len(groups), leaf.max_repetition_level)
    if leaf.logical_type.type != "DECIMAL":
        return

    if leaf.precision <= 18:
        expect(f"the physical type of {leaf.path}", leaf.physical_type, "INT32" if leaf.precision <= 9 else "INT64")
    else:
        expect(f"the bytes of {leaf.path}", leaf.length, (10**leaf.precision - 1).bit_length() // 8 + 1)


class ParquetFile:
    def __init__(self, content):
        file = pq.ParquetFile(pa.BufferReader(content))
        for leaf in file.schema:
            check_leaf(leaf)

        self.size = len(content)
        self.table = file.read(use_threads=False)
        self.table.validate(full=True)
        self.types = dict(descendants(iceberg_type(pa.struct(file.schema_arrow))))
        self.names = {id_of(field): field.name for field in file.schema_arrow}

    def values(self, field_id):
        """Days and microseconds are numbers."""
        column = self.table[self.names[field_id]]
        if pa.types.is_temporal(column.type):
            column = column.cast(f"int{column.type.bit_width}")
        return column.to_pylist()

    @functools.cached_property
    def offsets(self):
        return self.table["_kafka_offset"].to_pylist()

    @functools.cached_property
    def positions(self):
        return list(zip(self.values(FILE_PATH_ID), self.values(POSITION_ID), strict=True))

    def check(self, described, spec, schema):
        """Data File Fields."""
        expect("the format of a file", described["file_format"].lower(), "parquet")
        expect("the size of a file", described["file_size_in_bytes"], self.size)
        expect("the rows of a file", described["record_count"], self.table.num_rows)
        self.check_statistics(described)

        if described["content"]:
            self.check_deletes()
            return

        for field_id, kind in descendants(schema):
            require(
                "a field of a file can become its type in the table", can_become(self.types.get(field_id, kind), kind)
            )
        for field in spec:
            expect("the partitions of the rows of a file", self.partitions(field), {partition_value(described, field)})

    def check_statistics(self, described):
        def pairs(name):
            return [(pair["key"], pair["value"]) for pair in described.get(name) or []]

        for field_id, count in pairs("value_counts"):
            expect(f"the values of field {field_id}", count, self.table.num_rows)
        for field_id, count in pairs("null_value_counts"):
            expect(f"the nulls of field {field_id}", count, self.table[self.names[field_id]].null_count)

        for name, outermost in ("lower_bounds", min), ("upper_bounds", max):
            for field_id, encoded in pairs(name):
                bound = decode(encoded, self.types[field_id])
                present = [value for value in self.values(field_id) if value is not None]
                expect(f"{name} of field {field_id}", bound, outermost([bound, *present]))

    def check_deletes(self):
        """Position Delete Files."""
        expect("the fields of a delete file", self.types, {FILE_PATH_ID: "string", POSITION_ID: "long"})
        require("the fields of a delete file are required", not any(field.nullable for field in self.table.schema))
        expect("the order of positions", self.positions, sorted(self.positions))

    def partitions(self, field):
        """Partition Transforms."""
        values = self.values(field["source-id"])
        if field["transform"] == "identity" or self.types[field["source-id"]] == "date":
            return set(values)
        return {None if value is None else value // MICROSECONDS[field["transform"]] for value in values}
