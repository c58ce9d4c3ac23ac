"""DuckDB, pyiceberg, ClickHouse and polars on tables with each kind of commit: all rows, filters, and answers from statistics."""

import histories
from harness import OPTIONS, expect
from harness.table_readers import PyIceberg
from tables import TableCluster, check

SUMMARY = "count(*) AS total, min(number) AS lowest, max(number) AS highest"
SHORT_FILTERS = 2


def test_readers(tmp_path, rng):
    with TableCluster(tmp_path / "cluster") as cluster:
        written = histories.write(cluster, rng)
        cluster.create("no.rows")
        cluster.sync("no.rows")

        for reader in cluster.all_readers():
            expect(f"the rows of an empty table in {reader.name}", reader.rows("no.rows"), [])
            for history in written:
                check_history(reader, history, OPTIONS.long)


def check_history(reader, history, is_long):
    check([reader], history.topic, history.rows)
    for condition in history.filters if is_long else history.filters[:SHORT_FILTERS]:
        check([reader], history.topic, list(filter(condition.matches, history.rows)), condition.text(reader.name))

    # Statistics include deleted rows. pyiceberg has no aggregates.
    if (is_long or history.is_keyed) and not isinstance(reader, PyIceberg):
        numbers = [row["number"] for row in history.rows]
        expected = {"total": len(numbers), "lowest": min(numbers), "highest": max(numbers)}
        expect(
            f"the summary of {history.topic} in {reader.name}",
            reader.summary(history.topic, SUMMARY).to_pylist(),
            [expected],
        )
