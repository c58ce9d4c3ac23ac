"""Each fallback of a table is a warning, which ends after the commands in its text, or with its rows."""

import json

import pytest
from change_events import DEBEZIUM, event, noted
from harness import expect
from tables import objects
from topic_cases import check_no_problem

ORDER = {"type": "record", "name": "Order", "namespace": "shop", "fields": [{"name": "amount", "type": "int"}]}
PARTITION_VALUES_MAX = 1000


def test_record_name_strategy(topic):
    topic.create()
    header = topic.register("AVRO", json.dumps(ORDER), subject="shop.Order")
    topic.add([{"value": header + b"\x0e"}] * 900)

    topic.cure(topic.await_problem("table_error_rows", "900", "RecordNameStrategy"))
    topic.check_answer("count(*), sum(amount), count(_kafka_error)", 900, 900 * 7, 0)


def test_log_lines(topic):
    lines = [f"GET /items/{number:03} 200" for number in range(120)]
    topic.create()
    topic.add([{"value": line} for line in lines])

    topic.cure(topic.await_problem("table_error_rows", "120", "table.value.format"))
    topic.check_rows([{"value": line} for line in lines])


def test_few_errors(topic):
    """The share falls below 1 %."""
    topic.create()
    topic.add([{"value": "{"}] * 5 + objects([{"amount": 1}] * 95))
    topic.await_problem("table_error_rows", "5")

    topic.add(objects([{"amount": 1}] * 900))
    topic.await_no_problem()


def test_accepted_errors(topic):
    topic.create()
    topic.add([{"value": "{"}] * 30 + objects([{"amount": 1}] * 60))
    topic.cluster.restart()

    topic.accept(topic.await_problem("table_error_rows", "30"))
    topic.check_answer("sum(amount), count(_kafka_error)", 60, 30)


def test_toast(topic):
    """The corrected row is too small a part of its file to cause a rewrite."""
    topic.create(DEBEZIUM)
    inserts = [event("c", noted(number, "long")) for number in range(20)]
    topic.add([*inserts, event("u", noted(0, "__debezium_unavailable_value"))])
    topic.await_problem("table_error_rows", "REPLICA IDENTITY FULL")

    topic.add([event("u", noted(0, "long"))])
    topic.await_no_problem()
    topic.check_rows([{"id": number, "note": "long"} for number in range(20)])


def test_text_among_numbers(topic):
    """The command for the second column must keep the first column accepted."""
    topic.create()
    topic.add(objects([{"amount": 5, "weight": 2}] * 10))

    for column in "amount", "weight":
        topic.add(objects([{column: "unknown"}] * 3))
        topic.accept(topic.await_problem("table_type_conflict", "3", f"{column}__string"))

    topic.check_answer("sum(amount), count(amount__string), sum(weight), count(weight__string)", 50, 3, 20, 3)


def test_corrected_text(topic):
    topic.create({"table.mode": "latest"})
    rows = [{"id": number, "amount": 5} for number in range(20)]
    topic.add(objects([*rows[1:], {"id": 0, "amount": "unknown"}], lambda row: str(row["id"])))
    topic.await_problem("table_type_conflict", "amount__string")

    topic.add(objects(rows[:1], lambda row: str(row["id"])))
    topic.await_no_problem()
    topic.check_rows(rows)


def test_no_common_type(topic):
    """No decimal holds the first number, and no double holds the second number."""
    amounts = [1e300, 2**53 + 1]
    topic.create()
    for amount in amounts:
        topic.add(objects([{"amount": amount}]))

    topic.accept(topic.await_problem("table_type_conflict", "amount"))
    topic.check_answer(", ".join(f"max({column})" for column in topic.columns()), *amounts)


def exceed_partitions(topic):
    """Returns the rows and the problem."""
    rows = [{"customer": f"c{number:04}"} for number in range(PARTITION_VALUES_MAX + 25)]
    topic.create({"table.partition.by": "identity(customer)"})
    topic.add(objects(rows))
    return rows, topic.await_problem("table_unpartitioned", "25", "customer")


# This case and the next one each write a thousand files.
@pytest.mark.long
def test_too_many_values(topic):
    rows, problem = exceed_partitions(topic)
    topic.cure(problem)
    topic.check_rows(rows)


@pytest.mark.long
def test_accepted_values(topic):
    rows, problem = exceed_partitions(topic)
    topic.accept(problem)

    counts = topic.rows_by_partition()
    expect("the rows without a partition", counts.pop(None), 25)
    expect("the rows of each partition", list(counts.values()), [1] * PARTITION_VALUES_MAX)
    for row in rows[0], rows[-1]:
        topic.check_rows([row], f"customer = '{row['customer']}'")


def test_no_problem_is_left(shared_cluster, readers):
    check_no_problem(shared_cluster, readers)
