"""Events of a table of PostgreSQL, in Debezium's default form."""

import itertools

from connect_json import scalar, struct

DEBEZIUM = {"table.mode": "debezium"}
# All events have this time, so that only the position in the database orders them.
TIME = scalar("int64", 1_700_000_000_000)
POSITIONS = itertools.count(99_000, 8)


def event(operation, row, partition=0):
    """The next change in PostgreSQL. The first field of the row is its key."""
    position = next(POSITIONS)
    source = struct(
        "io.debezium.connector.postgresql.Source",
        connector=scalar("string", "postgresql"),
        name=scalar("string", "shop"),
        ts_ms=TIME,
        snapshot=scalar("string", "false"),
        db=scalar("string", "postgres"),
        sequence=scalar("string", f'["{position - 4}","{position}"]'),
        schema=scalar("string", "public"),
        table=scalar("string", "items"),
        txId=scalar("int64", position // 8),
        lsn=scalar("int64", position),
    )

    value = struct("shop.public.items.Value", **row)
    before = value if operation == "d" else value.as_null()
    after = value.as_null() if operation in ("d", "t") else value
    envelope = struct(
        "shop.public.items.Envelope",
        before=before,
        after=after,
        source=source,
        op=scalar("string", operation),
        ts_ms=TIME,
    )

    key_field = next(iter(row))
    key = struct("shop.public.items.Key", **{key_field: row[key_field]})
    return {"key": None if operation == "t" else key.encode(), "value": envelope.encode(), "partition": partition}


def deletion(row, partition):
    """The event and its tombstone."""
    message = event("d", row, partition)
    return [message, message | {"value": None}]


def item(number, key_type="int32", **fields):
    return {"id": scalar(key_type, number), **fields}


def noted(number, note, key_type="int32"):
    return item(number, key_type, note=scalar("string", note))
