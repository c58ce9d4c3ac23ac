"""Compares what applications have received with what was acknowledged. Each function returns the first fault, or None."""

from collections import Counter

from applications import Application, Record


def different_records(producer: Application, reader: Application) -> str | None:
    """A rebalance or a retry of a producer can repeat records, so duplicates are permitted."""
    acknowledged = set(producer.records)
    received = set(reader.records)

    if missing := acknowledged - received:
        return f"{reader.name} lacks {len(missing)} of {len(acknowledged)} acknowledged records, such as {min(missing)}"
    if unknown := received - acknowledged:
        return f"{reader.name} has received {len(unknown)} records that were not acknowledged, such as {min(unknown)}"
    return None


def different_totals(producer: Application, reader: Application) -> str | None:
    expected: Counter[str] = Counter()
    for record in producer.records:
        expected[f"digit{record.number % 10}"] += record.number

    latest = {record.key: record.number for record in reader.records}
    if latest != dict(expected):
        return f"{reader.name} has the totals {sorted(latest.items())} instead of {sorted(expected.items())}"
    return None


def wrong_order(consumer: Application) -> str | None:
    """A rebalance can repeat records, so only the first arrival of each record counts."""
    latest: dict[str, int] = {}
    for record in dict.fromkeys(consumer.records):
        if record.number < latest.get(record.key, 0):
            return f"{consumer.name} has received {record} after the number {latest[record.key]}"
        latest[record.key] = record.number
    return None


def lost_position(consumer: Application) -> str | None:
    """Each run has committed its offsets before its end, so the next run must repeat nothing."""
    earlier: set[Record] = set()
    for run in consumer.runs:
        if repeated := earlier.intersection(run.records):
            return f"{run.folder.name} has repeated {len(repeated)} records of an earlier run, such as {min(repeated)}"
        earlier.update(run.records)
    return None
