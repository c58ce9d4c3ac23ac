"""An operator gives up damaged records: a table counts those that it lacks, and keeps those that it has."""

import own_rows
import records
from nodes import expect
from store import Proxy, Store
from tables import TableCluster, check, objects

DAMAGED = [2, 6, 8]


def run(environment):
    with Store(environment.dir / "minio") as store, Proxy(store) as proxy, TableCluster(environment.dir / "cluster", 3, proxy) as cluster:
        configs = {"orders": {}, "prices": own_rows.CONFIG}
        for topic, config in configs.items():
            cluster.create(topic, 1, config)
            write(cluster, topic, range(5))
            cluster.sync(topic)
            cluster.run("topic", "alter", topic, "-c", "table.enable=false")
            write(cluster, topic, range(5, 10))
        for node in cluster.nodes:
            records.flush(node)
        cluster.stop()
        for path in cluster.dir.rglob("0*.log"):
            for number in DAMAGED:
                path.write_bytes(path.read_bytes().replace(b'"number": %d' % number, b'"damage": %d' % number))
        cluster.start_nodes(cluster.nodes)
        kept = [0, 1, 2, 3, 4, 5, 7, 9]
        for topic in configs:
            cluster.run("topic", "alter", topic, "-c", "table.enable=true")
            cluster.await_table(f"the stop of {topic}", topic, lambda status: "CORRUPT_MESSAGE" in (status["cause"] or ""))
            expect("the exit code of the check", cluster.attempt("partition", "verify", topic).returncode, 10)
            cluster.run("partition", "repair", f"{topic}:0", "--skip", "--yes")
            cluster.sync(topic)
            check(cluster.readers(), topic, [{"number": number} for number in kept])
            expect(f"the lost offsets of {topic}", cluster.status(topic)["lost_offsets"], 2)
        cluster.await_problem("table_gap")
        expect("the keys after a missed tombstone", own_rows.keys_after_missed_tombstone(cluster, b"9"), set(kept))


def write(cluster, topic, numbers):
    """One batch for each record."""
    for number in numbers:
        cluster.write(topic, objects([{"number": number}], lambda value: str(value["number"])))
