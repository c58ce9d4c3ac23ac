"""The requirements of Iceberg's specification for schemas, partition specs, and the Avro schemas of manifests and their lists."""

import re
from itertools import pairwise
from typing import NamedTuple

from harness import Failure, expect

FIELD_ID_MAX = 2147483447
PRIMITIVES = {
    "boolean",
    "int",
    "long",
    "float",
    "double",
    "date",
    "time",
    "timestamp",
    "timestamptz",
    "string",
    "uuid",
    "binary",
}
SOURCE_TYPES = {
    "day": {"date", "timestamp", "timestamptz"},
    "hour": {"timestamp", "timestamptz"},
    "identity": PRIMITIVES,
}


class Field(NamedTuple):
    """Its type is a name, a dictionary of fields, or an `Array`."""

    id: int
    type: object
    is_required: bool = True


class Array(NamedTuple):
    items: object
    attributes: dict


def optional(field_id, kind):
    return Field(field_id, kind, is_required=False)


def by_column(field_id, key_id, kind):
    return optional(
        field_id, Array({"key": Field(key_id, "int"), "value": Field(key_id + 1, kind)}, {"logicalType": "map"})
    )


FIELD_SUMMARY = {
    "contains_null": Field(509, "boolean"),
    "contains_nan": optional(518, "boolean"),
    "lower_bound": optional(510, "bytes"),
    "upper_bound": optional(511, "bytes"),
}
MANIFEST_FILE = {
    "manifest_path": Field(500, "string"),
    "manifest_length": Field(501, "long"),
    "partition_spec_id": Field(502, "int"),
    "content": Field(517, "int"),
    "sequence_number": Field(515, "long"),
    "min_sequence_number": Field(516, "long"),
    "added_snapshot_id": Field(503, "long"),
    "partitions": optional(507, Array(FIELD_SUMMARY, {"element-id": 508})),
    "added_files_count": Field(504, "int"),
    "existing_files_count": Field(505, "int"),
    "deleted_files_count": Field(506, "int"),
    "added_rows_count": Field(512, "long"),
    "existing_rows_count": Field(513, "long"),
    "deleted_rows_count": Field(514, "long"),
}


def manifest_entry(spec, schema):
    partition = {field["name"]: optional(field["field-id"], partition_type(field, schema)) for field in spec}
    data_file = {
        "content": Field(134, "int"),
        "file_path": Field(100, "string"),
        "file_format": Field(101, "string"),
        "partition": Field(102, partition),
        "record_count": Field(103, "long"),
        "file_size_in_bytes": Field(104, "long"),
        "column_sizes": by_column(108, 117, "long"),
        "value_counts": by_column(109, 119, "long"),
        "null_value_counts": by_column(110, 121, "long"),
        "nan_value_counts": by_column(137, 138, "long"),
        "lower_bounds": by_column(125, 126, "bytes"),
        "upper_bounds": by_column(128, 129, "bytes"),
    }
    return {
        "status": Field(0, "int"),
        "snapshot_id": optional(1, "long"),
        "sequence_number": optional(3, "long"),
        "file_sequence_number": optional(4, "long"),
        "data_file": Field(2, data_file),
    }


def require(rule, holds):
    if not holds:
        raise Failure(f"this does not hold: {rule}")


def check_avro(found, expected):
    """Appendix A, Avro."""
    match expected:
        case Array():
            expect(
                "the attributes of an array", found, {"type": "array", "items": found["items"]} | expected.attributes
            )
            check_avro(found["items"], expected.items)
        case dict():
            names = {field["name"] for field in found["fields"]}
            expect("unknown fields", names - expected.keys(), set())
            expect("missing fields", {name for name, field in expected.items() if field.is_required} - names, set())
            for field in found["fields"]:
                check_avro_field(field, expected[field["name"]])
        case "date":
            expect("the Avro type of a date", found, {"type": "int", "logicalType": "date"})
        case _:
            expect("an Avro type", found, expected)


def check_avro_field(found, expected):
    name = found["name"]
    require(f"{name} is a name of Avro", re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*", name))
    expect(f"the ID of {name}", found["field-id"], expected.id)

    kind = found["type"]
    if not expected.is_required:
        require(f"{name} is a union with the default null", kind[:-1] == ["null"] and found.get("default", "") is None)
        kind = kind[-1]
    check_avro(kind, expected.type)


def children(kind):
    """Pairs of an ID and a type."""
    match kind:
        case {"type": "struct"}:
            return [(field["id"], field["type"]) for field in kind["fields"]]
        case {"type": "list"}:
            return [(kind["element-id"], kind["element"])]
        case {"type": "map"}:
            return [(kind["key-id"], kind["key"]), (kind["value-id"], kind["value"])]
    return []


def descendants(kind):
    for field_id, inner in children(kind):
        yield field_id, inner
        yield from descendants(inner)


def decimal_digits(kind):
    """The precision and the scale, or `None` for another type."""
    found = isinstance(kind, str) and re.fullmatch(r"decimal\((\d+), ?(\d+)\)", kind)
    return (int(found[1]), int(found[2])) if found else None


def can_become(old, new):
    """Schema Evolution. Only a struct can get other fields."""
    if isinstance(old, dict) and isinstance(new, dict):
        return old["type"] == new["type"] and (
            old["type"] == "struct" or dict(children(old)).keys() == dict(children(new)).keys()
        )
    if decimal_digits(old) and decimal_digits(new):
        old_precision, old_scale = decimal_digits(old)
        new_precision, new_scale = decimal_digits(new)
        return old_scale == new_scale and old_precision <= new_precision
    return old == new or (old, new) in [("int", "long"), ("float", "double")]


def check_schemas(metadata):
    """Schemas and Data Types; Schema Evolution; Reserved Field IDs."""
    schemas = metadata["schemas"]
    expect("distinct IDs of schemas", len({schema["schema-id"] for schema in schemas}), len(schemas))

    for schema in schemas:
        fields = list(descendants(schema))
        expect("distinct IDs of fields", len(dict(fields)), len(fields))
        expect("distinct names of columns", len({field["name"] for field in schema["fields"]}), len(schema["fields"]))
        require("no ID is above the last one", max(dict(fields)) <= metadata["last-column-id"] <= FIELD_ID_MAX)
        for _, kind in fields:
            digits = decimal_digits(kind)
            require(
                f"{kind} is a type of format 2", digits[0] <= 38 if digits else children(kind) or kind in PRIMITIVES
            )

    removed = set()
    for old, new in pairwise(dict(descendants(schema)) for schema in schemas):
        removed |= old.keys() - new.keys()
        expect("IDs that are used again", removed & new.keys(), set())
        for field_id in old.keys() & new.keys():
            require(f"{old[field_id]} can become {new[field_id]}", can_become(old[field_id], new[field_id]))


def partition_type(field, schema):
    """Partition Transforms."""
    source = dict(children(schema)).get(field["source-id"])
    require(f"{field['transform']} applies to {source}", source in SOURCE_TYPES[field["transform"]])
    return {"day": "date", "hour": "int", "identity": source}[field["transform"]]


def check_specs(metadata):
    """Partitioning; Partition Evolution. Readers bind each spec to the current schema."""
    specs = metadata["partition-specs"]
    expect("distinct IDs of specs", len({spec["spec-id"] for spec in specs}), len(specs))
    expect("distinct specs", len({str(spec["fields"]) for spec in specs}), len(specs))

    schema = next(schema for schema in metadata["schemas"] if schema["schema-id"] == metadata["current-schema-id"])
    fields = [field for spec in specs for field in spec["fields"]]
    expect("distinct IDs of partition fields", len({field["field-id"] for field in fields}), len(fields))
    for field in fields:
        partition_type(field, schema)
        require("no partition field is above the last ID", field["field-id"] <= metadata["last-partition-id"])
