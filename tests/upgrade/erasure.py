"""Rows that were erased from tables, while the topics still have their records."""

import tables
from acknowledged import Acknowledged
from harness import expect
from release_cluster import ReleaseNode


def erase(node: ReleaseNode, state: Acknowledged) -> None:
    """Erases the key of the newest row of each table. The first file of the table has an older row with that key."""
    for topic, rows in state.table_rows.items():
        key = tables.key_of(rows[-1])
        node.run("table", "erase", topic, "--key", key, "--yes")

        state.table_rows[topic] = [row for row in rows if tables.key_of(row) != key]
        state.erased_keys[topic] = key


def check_absent(node: ReleaseNode, state: Acknowledged) -> None:
    """A dry run also finds the older versions of a row, which queries do not see."""

    def count_rows(topic: str, key: str) -> int:
        report = node.json("table", "erase", topic, "--key", key, "--dry-run")
        return int(report["rows"])

    for topic, erased in state.erased_keys.items():
        expect(f"rows of {topic} with the erased key", count_rows(topic, erased), 0)

        kept = tables.key_of(state.table_rows[topic][0])
        expect(f"the dry run finds a key that {topic} has kept", count_rows(topic, kept) > 0, True)
