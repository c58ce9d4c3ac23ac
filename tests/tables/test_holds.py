"""Retention and compaction wait for a table while the store is down. Topics without a table show when they would have acted."""

import shutil

import pytest
from confluent_kafka import OFFSET_BEGINNING, TopicPartition
from harness import await_state, clients, expect, records
from harness.object_store import Proxy, Store
from harness.tier import TIMEOUT_S
from tables import TableCluster, check, objects

CONFIGS = {
    "retained": {"retention.ms": "500", "segment.ms": "100"},
    "compacted": {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"},
}


@pytest.mark.long
def test_holds(tmp_path):
    with (
        Store(tmp_path / "minio") as store,
        Proxy(store) as proxy,
        TableCluster(tmp_path / "cluster", 1, proxy.settings) as cluster,
    ):
        for topic, config in CONFIGS.items():
            cluster.create(topic, 1, config | {"table.mode": "append"})
            clients.create_topics(cluster.bootstrap, [f"{topic}-alone"], 1, config)
        cluster.create("trimmed")
        cluster.sync(*CONFIGS, "trimmed")
        written = []

        def await_first_removed(topics):
            """Further records close the segments."""

            def is_removed():
                written.append({"number": len(written)})
                for topic in [*CONFIGS, *(f"{topic}-alone" for topic in CONFIGS)]:
                    cluster.write(topic, objects(written[-1:], lambda _: "key"))
                cluster.nodes[0].flush()
                return all(first_offset(cluster, topic) >= goal for topic in topics)

            goal = len(written) + 5
            await_state(f"the removal of records of {' and '.join(topics)}", is_removed, TIMEOUT_S, every_s=0.2)

        with proxy.failing("stopped"):
            cluster.write("trimmed", objects({"number": number} for number in range(10)))
            for _ in range(2):
                await_first_removed([f"{topic}-alone" for topic in CONFIGS])
                for topic in CONFIGS:
                    expect(
                        f"the offsets of {topic}",
                        [offset for offset, _, _ in records.read(cluster, topic)],
                        list(range(len(written))),
                    )
                    cluster.await_table(
                        f"the cause of {topic}", topic, lambda status: status["cause"] and status["lag"]
                    )
                cluster.restart()
            cluster.run("topic", "trim", "trimmed", "--before", 4, "--yes")
            cluster.restart()
            cluster.await_table(
                "the loss before a commit counts it", "trimmed", lambda status: status["lost_offsets"] == 4
            )
            cluster.await_problem("table_gap")
            cluster.await_problem("table_stopped")
        await_first_removed(CONFIGS)
        cluster.sync(*CONFIGS, "trimmed")
        readers = cluster.readers()
        for topic in CONFIGS:
            check(readers, topic, written)
        check(readers, "trimmed", [{"number": number} for number in range(4, 10)])
        expect(
            "the lost offsets", [cluster.status(topic)["lost_offsets"] for topic in [*CONFIGS, "trimmed"]], [0, 0, 4]
        )
        cluster.await_problem("table_gap")
        check_deletion(cluster, "Its table stays until `chronik table drop trimmed`.")
        check_open_transaction(cluster)
        # No failed catalog shows the fault.
        cluster.restart({"remote.log.catalog.interval.ms": 600_000})
        cluster.write("trimmed", objects([{"number": 10}]))
        cluster.sync("trimmed")
        with proxy.failing("hanging"):
            cluster.write("trimmed", objects([{"number": 11}]))
            # The upload has a longer time limit than the requests that show the fault.
            cluster.await_table(
                "the cause of a round that hangs", "trimmed", lambda status: "within 10 s" in (status["cause"] or "")
            )
            cluster.write("trimmed", objects([{"number": 12}]))
            await_state(
                "the lag during that round",
                lambda: cluster.metric('chronik_table_lag_offsets{topic="trimmed"') == 2,
                40,
            )
            cluster.await_problem("table_stopped")
            check_deletion(cluster, "without the newest records; `chronik table sync trimmed` adds them.")
            cluster.run("topic", "alter", "trimmed", "-c", "table.enable=false")
            check_deletion(cluster, "without the newest records, because it is paused.")
    check_full_disk(tmp_path)


def check_full_disk(folder):
    """A table in the folder `remote` gets no rows, but its retention removes the old ones."""
    with TableCluster(folder / "local") as cluster:
        cluster.create("events")
        cluster.write("events", objects([{"number": 1}]))
        cluster.sync("events")
        cluster.restart({"journal.free.bytes.floor": shutil.disk_usage(folder).free * 7 // 10})
        cluster.write("events", objects([{"number": 2}]))
        cluster.await_table("the stop", "events", lambda status: "journal.free.bytes.floor" in (status["cause"] or ""))
        cluster.run("topic", "alter", "events", "-c", "table.retention.ms=1")
        cluster.await_table("the retention", "events", lambda status: (status["rows"], status["lag"]) == (0, 1))


def check_open_transaction(cluster):
    cluster.create("blocked")
    producer = records.producer(cluster, {"transactional.id": "open"})
    producer.begin_transaction()
    records.write(producer, "blocked", [("key", "{}")])
    cluster.write("blocked", objects([{"number": 1}]))
    sentence = "It lacks 2 offsets in or behind open transactions"
    expect("whether `table sync` names the transaction", sentence in cluster.run("table", "sync", "blocked"), True)
    check_deletion(cluster, sentence, "blocked")
    producer.commit_transaction(TIMEOUT_S)


def check_deletion(cluster, sentence, topic="trimmed"):
    shown = cluster.run("topic", "delete", topic, "--dry-run")
    expect(f"whether {shown!r} has {sentence!r}", sentence in shown, True)


def first_offset(cluster, topic):
    """Of the first record; the log start if the topic is empty."""
    consumer = records.consumer(cluster, {"enable.partition.eof": True, "auto.offset.reset": "earliest"})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    offset = await_state(f"the start of {topic}", lambda: consumer.consume(1, 1), TIMEOUT_S)[0].offset()
    consumer.close()
    return offset
