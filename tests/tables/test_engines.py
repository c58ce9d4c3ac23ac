"""Spark and Trino with the printed settings: each kind of commit, each login, a proxy, and a user who may not read."""

import json

import histories
import pytest
from engines import spark, trino
from gateway import Gateway, Provider
from harness import Failure, expect
from tables import LoginCluster, TableCluster, check, consumed, objects

PARTITIONS = 2
COLUMNS = ["_kafka_partition", "_kafka_offset", "number", "text", "added"]
# Trino asks for names in lower case.
APPEND, LATEST = "Orders", "prices"


@pytest.mark.long
def test_engines(tmp_path, rng):
    with (
        TableCluster(tmp_path / "open") as cluster,
        Provider(tmp_path) as provider,
        LoginCluster(tmp_path / "closed", settings=provider.settings) as closed,
        Gateway(closed.nodes[0], tmp_path) as gateway,
    ):
        written = histories.write(cluster, rng)
        results = {"c": fill(cluster, rng)} | dict.fromkeys(["ann", "by_token", "by_provider"], fill_closed(closed))

        for engine, files in (spark, f"{APPEND}.data_files"), (trino, f'"{APPEND.lower()}$files"'):
            name = engine.__name__
            settings = {
                "c": cluster.connect(name),
                "ann": closed.connect(name, "ann"),
                "bob": closed.connect(name, "bob"),
            }
            for login in "token", "provider":
                printed = closed.run("table", "connect", name, "--login", login, "--console", gateway.url)
                settings[f"by_{login}"] = provider.fill_in(printed, "ann")

            # The rows of each query, or None if it must be refused.
            queries = dict([*catalog_queries(results), *history_queries(written, name)])
            queries[f"SELECT number FROM bob.topics.{APPEND}"] = None
            for catalog in "c", "ann":
                queries[f"SELECT sum(record_count) FROM {catalog}.topics.{files}"] = [[len(results[catalog][APPEND])]]

            for (query, expected), found in zip(
                queries.items(), engine(tmp_path / name, settings, list(queries)), strict=True
            ):
                if expected is not None:
                    expect(f"{name}: {query}", found, expected)
                elif not isinstance(found, str) or "may not read" not in found:
                    raise Failure(f"{name}: {query} must be refused: {found!r:.2000}")


def catalog_queries(results):
    for catalog, tables in results.items():
        for topic, rows in tables.items():
            select = f"SELECT {', '.join(COLUMNS)} FROM {catalog}.topics.{topic}"
            matching = [row for row in rows if row["number"] >= 2 and "added" not in row]
            yield f"{select} ORDER BY 1, 2", [[row.get(name) for name in COLUMNS] for row in rows]
            yield (
                f"{select} WHERE number >= 2 AND added IS NULL ORDER BY 1, 2",
                [[row.get(name) for name in COLUMNS] for row in matching],
            )
            yield (
                f"SELECT count(*), count(_kafka_timestamp), count(_kafka_error) FROM {catalog}.topics.{topic}",
                [[len(rows), len(rows), 0]],
            )


def history_queries(written, engine):
    quote = "`" if engine == "spark" else '"'
    for history in written:
        table = f"c.topics.{quote}{history.topic}{quote}"
        yield f"SELECT number FROM {table} ORDER BY _kafka_offset", [[row["number"]] for row in history.rows]

        for condition in history.filters:
            offsets = [[row["_kafka_offset"]] for row in history.rows if condition.matches(row)]
            yield f"SELECT _kafka_offset FROM {table} WHERE {condition.text(engine)} ORDER BY 1", offsets

        if "line" in history.rows[0]:
            prices = ["line.price", "element_at(prices, 1)", "by_name['a'].price"]
            sums = ", ".join(f"CAST(sum({price}) * 10000 AS bigint)" for price in prices)
            yield (
                f"SELECT {sums} FROM {table}",
                [[sum(row["line"]["price"] for row in history.rows) * 10000] * len(prices)],
            )


def fill(cluster, random):
    """Enough commits for merges and for replaced delete files. Later ones have a further column."""
    cluster.create(APPEND, PARTITIONS)
    cluster.create(LATEST, PARTITIONS, {"cleanup.policy": "compact"})
    for commit in range(12):
        values = [
            {"number": random.randrange(1000), "text": f"Zoë {commit}"} | ({"added": True} if commit > 6 else {})
            for _ in range(100)
        ]
        messages = objects(values, lambda value: str(value["number"]))
        cluster.write(APPEND, [message | {"timestamp": random.randrange(1, 20 * 86_400_000)} for message in messages])
        cluster.write(LATEST, [*messages, *({"key": str(random.randrange(1000)), "value": None} for _ in range(10))])
        cluster.sync(APPEND, LATEST)
    return {topic: consumed(cluster, topic, PARTITIONS, topic == LATEST) for topic in (APPEND, LATEST)}


def fill_closed(cluster):
    cluster.add_user("ann", "read", APPEND, LATEST)
    cluster.add_user("bob", "describe", APPEND)
    values = [{"number": 1, "text": "a", "added": True}, {"number": 2, "text": "b"}, {"number": 3, "text": "a"}]
    for topic, mode in (APPEND, "append"), (LATEST, "latest"):
        cluster.run("topic", "create", topic, "-c", "table.enable=true", "-c", f"table.mode={mode}")
        for value in values:
            cluster.run("produce", topic, "-k", value["text"], json.dumps(value))
        cluster.sync(topic)
    rows = [{"_kafka_partition": 0, "_kafka_offset": offset} | value for offset, value in enumerate(values)]
    check(cluster.readers("ann"), LATEST, rows[1:])
    return {APPEND: rows, LATEST: rows[1:]}
