"""Answers of `append` tables: decimals, Connect's envelope, `table.value.format`, and the partitions and retention of a backlog."""

import time
from datetime import UTC, date, datetime
from decimal import Decimal

import connect_json
from confluent_kafka.schema_registry.confluent.type import decimal_pb2
from connect_json import decimal, scalar, struct
from harness import eventually, expect
from protobuf_messages import compiled
from tables import objects
from topic_cases import check_no_problem

HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS
PRICE = 'syntax = "proto3"; import "confluent/type/decimal.proto"; message Price { confluent.type.Decimal price = 1; }'
# The shape of OpenTelemetry's logs. The message of the records is not the first of its file.
LOGS = """
syntax = "proto3";
package logs;
message AnyValue { oneof value { string string_value = 1; int64 int_value = 3; ArrayValue array_value = 5; } }
message ArrayValue { repeated AnyValue values = 1; }
message LogRecord { fixed64 time_unix_nano = 1; AnyValue body = 5; bytes trace_id = 9; }
message ResourceLogs { repeated LogRecord log_records = 2; }
message LogsData { repeated ResourceLogs resource_logs = 1; }
"""
ORDER = struct(
    "Order",
    id=scalar("int32", 1),
    price=decimal("12.50", 10, 2),
    day=scalar("int32", 19_782, "org.apache.kafka.connect.data.Date"),
    created=scalar("int64", 1_709_164_800_123, "org.apache.kafka.connect.data.Timestamp"),
    raw=scalar("bytes", "/wA="),
)


def test_protobuf_decimals(topic):
    topic.create()
    header = topic.register("PROTOBUF", PRICE)

    for price in "10", "10.5", "10.99":
        scale = connect_json.scale_of(price)
        field = decimal_pb2.Decimal(
            value=connect_json.unscaled(price, scale), precision=2 + scale, scale=scale
        ).SerializeToString()
        # The index of the message, and the tag and length of its field.
        topic.add([{"value": header + bytes([0, 0x0A, len(field)]) + field}])

    topic.check_answer("sum(price)", Decimal("31.49"))
    expect("the columns", topic.columns(), {"price": "decimal(38, 9)"})


def test_envelope(topic):
    topic.create()
    check_envelope(topic, [*ORDER.payload, "schema", "payload"])


def test_envelope_alone(topic):
    topic.create({"table.value.format": "json"})
    check_envelope(topic, ORDER.payload)


def check_envelope(topic, columns):
    topic.add([{"value": ORDER.encode()}])

    expect("the columns", sorted(topic.columns()), sorted(columns))
    topic.check_rows([{"id": 1, "price": Decimal("12.50"), "day": date(2024, 2, 29), "raw": b"\xff\x00"}])
    topic.check_answer("epoch_ms(created)", ORDER.payload["created"])


def test_protobuf_without_id(topic):
    topic.create({"table.value.format": "protobuf:logs.LogsData"})
    topic.register("PROTOBUF", LOGS)
    logs_data = compiled(topic.cluster.folder, LOGS, "logs.LogsData")

    log_records = [
        {"time_unix_nano": 1_700_000_000_123_456_789, "body": {"string_value": "started"}, "trace_id": b"\x00\xff"},
        {"body": {"int_value": -7}},
        {"body": {"array_value": {"values": [{"string_value": "inner"}]}}},
    ]
    topic.add([{"value": logs_data(resource_logs=[{"log_records": log_records}]).SerializeToString()}])

    first, second, third = topic.select("resource_logs[1].log_records")[0]
    expect("the time", first["time_unix_nano"], log_records[0]["time_unix_nano"])
    expect("the trace", first["trace_id"], b"\x00\xff")
    expect("the bodies", [first["body"]["string_value"], second["body"]["int_value"]], ["started", -7])
    expect(f"whether {third} has the recursive value", "inner" in str(third), True)


def test_protobuf_before_its_schema(topic):
    """The table waits for the schema. A message with only defaults has no bytes."""
    topic.create({"table.value.format": "protobuf"})
    topic.cluster.write(topic.name, [{"value": b""}, {"value": b"\x08\x07"}])
    topic.cluster.await_table(
        "the cause of the wait", topic.name, lambda status: f"{topic.name}-value" in (status["cause"] or "")
    )

    topic.register("PROTOBUF", 'syntax = "proto3"; message Count { int32 number = 1; }')
    topic.cluster.sync(topic.name)
    topic.check_rows([{"number": 0}, {"number": 7}])


def test_text(topic):
    """Lines stay text even if they look like JSON or begin like a schema ID."""
    check_values(topic, "text", ["", "\0\0\0\0\1a", '"quoted"', "404", "GET /größe 200", '{"level": "warn"}'])


def test_binary(topic):
    check_values(topic, "binary", [b"", b"\0\0\0\0\1a", b"{}", b"\xff\xfe"])


def check_values(topic, value_format, values):
    topic.create({"table.value.format": value_format})
    topic.add([{"value": value} for value in values])

    expect("the columns", list(topic.columns()), ["value"])
    topic.check_rows([{"value": value} for value in values])


def add_backlog(topic, config):
    """Starts a table on ten records for each of 90 days, half a day away from any limit of retention. Returns their days."""
    newest_ms = int(time.time() * 1000) - DAY_MS // 2
    messages = [
        message | {"timestamp": newest_ms - age * DAY_MS}
        for age in reversed(range(90))
        for message in objects({"age": age, "region": f"r{number % 2}"} for number in range(10))
    ]
    topic.create(config | {"table.enable": "false"})
    topic.cluster.write(topic.name, messages)

    topic.alter("table.enable=true")
    topic.cluster.sync(topic.name)
    return {message["timestamp"] // DAY_MS for message in messages}


def test_backlog(topic):
    days = add_backlog(topic, {})
    await_partitions(topic, dict.fromkeys(days, 10))

    topic.alter(f"table.retention.ms={7 * DAY_MS}")
    eventually(lambda: topic.check_answer("count(*), max(age)", 70, 6))

    topic.rebuild()
    await_partitions(topic, dict.fromkeys(sorted(days)[-7:], 10))


def test_backlog_without_partitions(topic):
    check_retention(topic, "none")


def test_backlog_by_value(topic):
    check_retention(topic, "identity(region)")
    expect("the partitions", set(topic.rows_by_partition()), {"r0", "r1"})


def check_retention(topic, partition_by):
    """A row can stay for a quarter longer than the retention."""
    add_backlog(topic, {"table.partition.by": partition_by, "table.retention.ms": str(7 * DAY_MS)})
    eventually(lambda: topic.check_answer("count(*) FILTER (age < 7), count(*) FILTER (age >= 9)", 70, 0))


def test_day_of_field(topic):
    """The day is that of UTC."""
    topic.create({"table.partition.by": "day(created)"})
    times = ["1969-12-31T23:59:59Z", "2024-02-29T12:00:00Z", "2024-03-01T01:00:00+02:00", "2024-03-01T00:00:00Z", None]
    topic.add(objects({"id": number, "created": created} for number, created in enumerate(times)))

    await_partitions(topic, {-1: 1, 19_782: 2, 19_783: 1, None: 1})
    topic.check_rows([{"id": 3, "created": datetime(2024, 3, 1, tzinfo=UTC)}], "created >= '2024-03-01T00:00:00+00:00'")
    topic.check_rows([{"id": 4}], "created IS NULL")


def test_hour_of_field(topic):
    topic.create({"table.partition.by": "hour(created)"})
    hour = 19_783 * 24
    topic.add(objects({"created": hour * HOUR_MS + milliseconds} for milliseconds in (-2, -1, 0)))

    await_partitions(topic, {hour - 1: 2, hour: 1})
    topic.check_rows([{"created": datetime(2024, 3, 1, tzinfo=UTC)}], "created >= '2024-03-01T00:00:00+00:00'")


def await_partitions(topic, expected):
    eventually(lambda: expect("the rows of each partition", topic.rows_by_partition(), expected))


def test_no_problem_is_left(shared_cluster, readers):
    check_no_problem(shared_cluster, readers)
