"""A node in a control group of 256 MB works off a backlog of more than that size, and serves the files meanwhile."""

import json

import pytest
from harness import Failure, clients, expect, records
from harness.containers import memory_group
from harness.object_store import Proxy, Store
from harness.table_readers import DuckDb
from harness.tier import TIMEOUT_S
from tables import TableCluster

LIMIT_MB, PARTITIONS = 256, 50


@pytest.mark.long
def test_memory(tmp_path, rng):
    random, group = rng, memory_group(LIMIT_MB)
    # The mode, the number of records, and their values: large ones, many keys, and many columns that are mostly null.
    loads = {
        "large": ("append", 600, lambda _: {"text": random.randbytes(250_000).hex()}),
        "keyed": ("latest", 200_000, lambda _: {"text": random.randbytes(32).hex()}),
        "sparse": ("append", 100_000, lambda n: {f"field{n % 190}": n}),
    }

    in_group = ["sh", "-c", 'echo 0 >"$0" && exec "$@"', group / "cgroup.procs"]

    try:
        with (
            Store(tmp_path / "minio") as store,
            Proxy(store) as proxy,
            TableCluster(tmp_path / "cluster", 1, proxy.settings, prefix=in_group) as cluster,
        ):
            node = cluster.nodes[0]
            for topic, (mode, count, value) in loads.items():
                clients.create_topics(cluster.bootstrap, [topic], PARTITIONS, {"table.mode": mode})
                fill(cluster, topic, count, value)
            for topic in loads:
                cluster.run("topic", "alter", topic, "-c", "table.enable=true")
            reader = DuckDb(cluster.connect("duckdb"))
            for topic, (mode, count, _) in loads.items():
                with cluster.begin("table", "sync", topic, "--wait", "15m") as sync:
                    output = sync.communicate()
                if sync.returncode or not node.alive():
                    raise Failure(
                        f"the backlog of {topic}: {output}; exit code of the node: {node.process.poll()}\n{node.tail()}"
                    )
                numbers = range(count // 4 if mode == "latest" else 0, count)
                query = f"SELECT count(*), sum(number), count(_kafka_error), count(DISTINCT hash(t)) FROM c.topics.{topic} t"
                expect(
                    f"the totals of {topic}",
                    reader.connection.sql(query).fetchall()[0],
                    (len(numbers), sum(numbers), 0, len(numbers)),
                )
            cluster.stop()
    finally:
        group.rmdir()


def fill(cluster, topic, count, value):
    """The last quarter of the records repeats the keys of the first."""
    producer = records.producer(cluster, {"queue.buffering.max.messages": count, "linger.ms": 100})
    for n in range(count):
        producer.produce(topic, json.dumps({"number": n} | value(n)), str(n % (count * 3 // 4)))
    if producer.flush(5 * TIMEOUT_S):
        raise Failure(f"records of {topic} were not acknowledged")
