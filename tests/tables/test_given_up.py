"""An operator gives up damaged records: a table counts those that it lacks, and keeps those that it has."""

import json

import pytest
from harness import await_state, clients, expect, records
from harness.object_store import Proxy, Store
from harness.tier import TIERED, TIMEOUT_S
from missed_tombstones import CONFIG, keys_after_missed_tombstone, miss_tombstone
from tables import TableCluster, check, objects

DAMAGED = [0, 2, 5, 8]
# What a table has if it had read the first five of ten records.
KEPT = [0, 1, 2, 3, 4, 6, 7, 9]


@pytest.mark.long
def test_given_up(tmp_path):
    with (
        Store(tmp_path / "minio") as store,
        Proxy(store) as proxy,
        TableCluster(tmp_path / "cluster", 3, proxy.settings) as cluster,
    ):
        for topic, config in {
            "orders": {},
            "prices": CONFIG,
            "tiered": {},
            "single": {"min.insync.replicas": "1"},
        }.items():
            cluster.create(topic, 1, config)
            write(cluster, topic, range(5))
            cluster.sync(topic)
            cluster.run("topic", "alter", topic, "-c", "table.enable=false")
            write(cluster, topic, range(5, 10))
        cluster.run("partition", "move", "single:0", "--to", cluster.nodes[0].number, "--yes")
        clients.create_topics(cluster.bootstrap, ["new"], 1, {})
        write(cluster, "new", range(10))
        cluster.create("checked", 1, CONFIG)
        write(cluster, "checked", range(1, 10))
        miss_tombstone(cluster, "checked", b"9")
        write_transactions(cluster)
        damage(cluster)
        check_transactions(cluster)
        for topic, numbers, lost in (
            ("orders", KEPT, 2),
            ("prices", KEPT, 2),
            ("new", [1, 3, 4, 6, 7, 9], 4),
            ("checked", range(1, 9), 0),
        ):
            cluster.run("topic", "alter", topic, "-c", "table.enable=true")
            cluster.await_table(
                f"the stop of {topic}", topic, lambda status: "CORRUPT_MESSAGE" in (status["cause"] or "")
            )
            skip(cluster, topic)
            check_table(cluster, topic, numbers, lost)
        # A repair can hand over the leadership, which adds one.
        expect("whether a check that keeps rows is a divergence", cluster.status("checked")["divergences"] > 0, True)
        cluster.await_problem("table_gap")
        expect("the keys after a missed tombstone", keys_after_missed_tombstone(cluster, b"9"), set(KEPT))

        skip(cluster, "tiered")
        cluster.run("topic", "alter", "tiered", *(f"-c{key}={value}" for key, value in TIERED.items()))
        cluster.write("tiered", objects([{"padding": "x" * 500_000}] * 10))
        cluster.await_tiered({("tiered", 0): 20})
        cluster.run("topic", "alter", "tiered", "-c", "table.enable=true")
        check_table(cluster, "tiered", KEPT, 2)
        check_without_controller(cluster)


def write(cluster, topic, numbers):
    """One batch for each record."""
    for number in numbers:
        cluster.write(topic, objects([{"number": number}], lambda value: str(value["number"])))


def write_transactions(cluster):
    """The second record of each will be damaged. For the node, it could be the marker."""
    clients.create_topics(cluster.bootstrap, ["transactions"], 1, {})
    producer = records.producer(cluster, {"transactional.id": "both"})
    for numbers, end in ((1, 2), producer.abort_transaction), ((4, 5), producer.commit_transaction):
        producer.begin_transaction()
        for number in numbers:
            records.write(producer, "transactions", [("key", json.dumps({"number": number}))])
        end(TIMEOUT_S)
    await_state("the commit marker", lambda: records.read(cluster, "transactions"), TIMEOUT_S)


def check_transactions(cluster):
    cluster.attempt("partition", "verify", "transactions")
    done = cluster.attempt("partition", "repair", "transactions:0", "--skip", "--yes", "-f", "json")
    named = [
        (one["first_offset"], one["end_offset"])
        for replica in json.loads(done.stdout)
        for one in replica["unproven_transactions"]
    ]
    expect(
        "the exit code, the unproven transactions and their warning",
        (done.returncode, named, "offset 3\n" in done.stderr),
        (0, [(0, 1), (3, 4)], True),
    )
    expect("the committed offsets", [offset for offset, _, _ in records.read(cluster, "transactions")], [3])


def check_without_controller(cluster):
    cluster.attempt("partition", "verify", "single")
    for node in cluster.nodes[1:]:
        node.kill()
    cluster.refused("partition", "repair", "single:0", "--skip", "--yes", naming="the controller has not confirmed it")
    cluster.start()
    cluster.run("topic", "alter", "single", "-c", "table.enable=true")
    skip(cluster, "single")
    check_table(cluster, "single", KEPT, 2)


def damage(cluster):
    for node in cluster.nodes:
        node.flush()
    cluster.stop()
    for path in cluster.folder.rglob("0*.log"):
        for number in DAMAGED:
            path.write_bytes(path.read_bytes().replace(b'"number": %d' % number, b'"damage": %d' % number))
    cluster.start()


def skip(cluster, topic):
    expect("the exit code of the check", cluster.attempt("partition", "verify", topic).returncode, 10)
    cluster.run("partition", "repair", f"{topic}:0", "--skip", "--yes")


def check_table(cluster, topic, numbers, lost):
    cluster.sync(topic)
    check(cluster.readers(), topic, [{"number": number} for number in numbers], "number IS NOT NULL")
    expect(f"the lost offsets of {topic}", cluster.status(topic)["lost_offsets"], lost)
