"""Answers of `debezium` tables, from events in Debezium's default form. `random_postgres` has the real connector."""

import itertools
import json
from datetime import UTC, datetime
from decimal import Decimal
from functools import partial

from change_events import DEBEZIUM, POSITIONS, TIME, deletion, event, item, noted
from connect_json import decimal, plain_numeric, scalar, struct
from harness import expect
from topic_cases import check_no_problem

PARTITIONS = 3
# For each numeric type, the encoding of a number, and a number that few of the other types hold.
NUMERIC = {
    "int": (lambda number: scalar("int32", int(number)), "2147483647"),
    "bigint": (lambda number: scalar("int64", int(number)), "9007199254740993"),
    "real": (lambda number: scalar("float", float(number)), "0.125"),
    "double": (lambda number: scalar("double", float(number)), "1234.56789012345"),
    "cents": (partial(decimal, precision=10, scale=2), "99999999.99"),
    "fine": (partial(decimal, precision=12, scale=4), "-0.0001"),
    "plain": (plain_numeric, "0.12345678901234567891"),
}


def check_also_as_backlog(topic, expected):
    topic.check_rows(expected)
    topic.rebuild()
    topic.check_rows(expected)


def test_wider_scale(topic):
    topic.create(DEBEZIUM)
    topic.add([event("c", item(number, price=decimal(10, 10, 2))) for number in range(10)])
    topic.add([event("u", item(number, price=decimal(10, 12, 4))) for number in range(6)])
    topic.check_answer("count(price), sum(price)", 10, 100)

    topic.add([event("u", item(0, price=decimal("10.0001", 12, 4)))])
    topic.check_answer("count(price), sum(price)", 10, Decimal("100.0001"))
    expect("the columns", list(topic.columns()), ["id", "price"])


def test_all_type_changes(topic):
    """One column for each pair of types. The first row has the first type, and the second row has the second type."""
    topic.create(DEBEZIUM)
    changes = {"_to_".join(pair): pair for pair in itertools.permutations(NUMERIC, 2)}
    for number in range(2):
        types = {column: NUMERIC[pair[number]] for column, pair in changes.items()}
        topic.add([event("c", item(number, **{column: encode(value) for column, (encode, value) in types.items()}))])

    def check():
        expect("further columns", sorted(topic.columns().keys() - {"id", *changes}), [])
        for reader in topic.readers:
            rows = reader.rows(topic.name)
            for column, pair in changes.items():
                expect(
                    f"{column} in {reader.name}",
                    [Decimal(str(row[column])) for row in rows],
                    [Decimal(NUMERIC[kind][1]) for kind in pair],
                )

    check()
    topic.rebuild()
    check()


def test_numeric_without_scale(topic):
    topic.create(DEBEZIUM)
    topic.add(
        [event("c", item(number, price=plain_numeric(price))) for number, price in enumerate(["9.5", "100", "25.25"])]
    )

    topic.check_answer("min(price), max(price)", Decimal("9.5"), 100)
    topic.check_answer("sum(price)", Decimal("134.75"))


def test_wider_key(topic):
    """The producer hashes the schema with the key, so two of three keys move to another partition."""
    topic.create(DEBEZIUM, PARTITIONS)
    topic.add([event("c", noted(number, "old"), number % PARTITIONS) for number in range(30)])

    moved = [number // PARTITIONS % PARTITIONS for number in range(30)]
    topic.add([event("u", noted(number, "new", "int64"), moved[number]) for number in range(25)])
    topic.add(
        [message for number in range(20, 30) for message in deletion(noted(number, None, "int64"), moved[number])]
    )

    check_also_as_backlog(topic, [{"id": number, "note": "new"} for number in range(20)])


def test_renamed_key(topic):
    topic.create(DEBEZIUM, PARTITIONS)
    topic.add([event("c", item(number), 1) for number in range(3)])
    topic.add([event("u", {"code": scalar("int32", number)}, number) for number in range(3)])

    check_also_as_backlog(topic, [{"code": number} for number in range(3)])


def test_late_partition(topic):
    """The older events arrive after the commit of the newer events, and after a restart."""
    topic.create(DEBEZIUM, PARTITIONS)
    older = [event("c", noted(number, "old"), 2) for number in range(4)]
    older += deletion(noted(2, None), 2)
    newer = [
        event("u", noted(0, "new", "int64")),
        *deletion(noted(1, None, "int64"), 0),
        event("c", noted(2, "new", "int64")),
    ]

    topic.add(newer)
    topic.cluster.restart()
    topic.add(older)

    check_also_as_backlog(topic, [{"id": 0, "note": "new"}, {"id": 2, "note": "new"}, {"id": 3, "note": "old"}])


def test_truncation(topic):
    """The event is in one partition. The table reads a later insert before it, and an earlier insert after it."""
    topic.create(DEBEZIUM, PARTITIONS)
    topic.add([event("c", item(number), number % PARTITIONS) for number in range(9)])

    earlier = event("c", item(10), 2)
    truncate = event("t", item(None), 1)
    later = event("c", item(11), 0)
    for messages in [later], [truncate, event("c", item(1), 1)], [earlier]:
        topic.add(messages)

    check_also_as_backlog(topic, [{"id": 1}, {"id": 11}])


def mongodb_event(operation, number, stock=None):
    identifier = {"$oid": f"{number:024x}"}
    document = {
        "_id": identifier,
        "name": f"item {number}",
        "stock": {"$numberLong": str(stock)},
        "price": {"$numberDecimal": "12.50"},
        "created": {"$date": 1_709_164_800_000},
        "size": {"width": 3},
    }
    after = scalar("string", None if operation == "d" else json.dumps(document), "io.debezium.data.Json")
    source = struct(
        "io.debezium.connector.mongo.Source",
        connector=scalar("string", "mongodb"),
        name=scalar("string", "shop"),
        ts_ms=TIME,
        db=scalar("string", "shop"),
        collection=scalar("string", "items"),
        ord=scalar("int32", next(POSITIONS)),
    )

    key = struct("shop.shop.items.Key", id=scalar("string", json.dumps(identifier)))
    value = struct(
        "shop.shop.items.Envelope",
        before=after.as_null(),
        after=after,
        source=source,
        op=scalar("string", operation),
        ts_ms=TIME,
    )
    return {"key": key.encode(), "value": value.encode()}


def test_mongodb(topic):
    topic.create(DEBEZIUM, PARTITIONS)
    topic.add([mongodb_event("c", number, 5) for number in range(3)])
    topic.add([mongodb_event("u", 1, 2**53 + 1), mongodb_event("d", 2)])

    common = {"price": Decimal("12.50"), "created": datetime(2024, 2, 29, tzinfo=UTC)}
    topic.check_rows(
        [
            {"_id": f"{number:024x}", "name": f"item {number}", "stock": stock} | common
            for number, stock in enumerate([5, 2**53 + 1])
        ]
    )
    topic.check_answer("sum((size ->> 'width')::INT)", 6)


def test_no_problem_is_left(shared_cluster, readers):
    check_no_problem(shared_cluster, readers)
