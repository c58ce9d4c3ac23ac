"""All data directories of a cluster are deleted, and new clusters are restored from the bucket."""

import json
import shutil
import time
from datetime import UTC, datetime

import readers
from confluent_kafka import TopicCollection
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    ResourcePatternType,
    ResourceType,
)
from harness import OPTIONS, Failure, clients, expect, records
from harness.object_store import Proxy, Store
from harness.tier import MIB, SMALL_DISK, TIMEOUT_S, TierCluster, partitions
from harness.writers import Writer, ends, merged

SETTINGS = {
    "remote.log.backup.enable": "true",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
COMPACTION = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"}
TOPICS = ["orders", "payments", "prices", "scratch"]


def test_restore(tmp_path, rng):
    with Store(tmp_path / "minio") as store, Proxy(store) as proxy:
        with TierCluster(tmp_path / "lost", 3, proxy.settings, SETTINGS) as lost:
            contents, lost_id = Contents(lost, rng), lost.id
            await_backup(lost)
            before_deletion, state = time.time(), describe(lost)
            lost.run("topic", "delete", "drafts", "--yes")
            lost.await_catalog()
        for node in lost.nodes:
            shutil.rmtree(node.data)
        objects = store.names(f"{lost_id}/")

        def restored(name, size):
            return TierCluster(tmp_path / name, size, proxy.settings, SETTINGS)

        with restored("three", 3) as cluster:
            cluster.run("tier", "restore", lost_id, "--yes")
            contents.check(cluster, state)
            expect(
                "whether the deleted topic exists",
                "drafts" in clients.admin(cluster.bootstrap).list_topics(timeout=TIMEOUT_S).topics,
                False,
            )
            continued = contents.check_writes(cluster)
            if OPTIONS.long:
                await_backup(cluster)
                cluster.restart()
                readers.check(cluster, continued)
                second_id, second_state = cluster.id, describe(cluster)
        with restored("one", 1) as cluster:
            cluster.run(
                "tier",
                "restore",
                lost_id,
                "--at",
                datetime.fromtimestamp(before_deletion, UTC).isoformat(timespec="milliseconds"),
                "--yes",
            )
            contents.check(cluster, state)
            readers.check(cluster, contents.drafts)
            contents.check_writes(cluster)
        if OPTIONS.long:
            # The backup of a restored cluster also has the objects of the first one. This restore is interrupted.
            with restored("again", 3) as cluster:
                interrupt_restore(cluster, proxy, second_id)
                expect("the state after the second restore", describe(cluster), second_state)
                readers.check(cluster, continued)
                cluster.run("tier", "verify", "--deep")
        expect("the objects of the lost cluster", store.names(f"{lost_id}/"), objects)


def interrupt_restore(cluster, proxy, cluster_id):
    with proxy.failing("slow"), cluster.begin("tier", "restore", cluster_id, "--yes") as command:
        try:
            cluster.await_status("the start of the restore", lambda status: status["restore"])
        finally:
            command.kill()
        cluster.restart()
    cluster.await_status(
        "the end of the restore", lambda status: status["restore"] and status["restore"]["state"] == "done"
    )


def await_backup(cluster):
    """The open transaction of `payments` keeps its records out of the store."""
    stable = records.ends(cluster, ["payments"], isolation="read_committed")["payments", 0]

    def is_uploaded(status):
        return all(partitions(status, topic) for topic in ("payments", "_schemas", "__consumer_offsets")) and all(
            one["tier_end"] >= (stable if topic["name"] == "payments" else one["log_end"])
            for topic in status["topics"]
            if not topic["name"].startswith("__chronik")
            for one in topic["partitions"]
        )

    cluster.await_status("the upload of all topics", is_uploaded)
    cluster.await_catalog()


def describe(cluster):
    """Everything that must be the same after a restore, except the records of tiered topics."""
    admin = clients.admin(cluster.bootstrap)
    everything = AclBindingFilter(
        ResourceType.ANY, None, ResourcePatternType.ANY, None, None, AclOperation.ANY, AclPermissionType.ANY
    )
    topics = [found.result(TIMEOUT_S) for found in admin.describe_topics(TopicCollection(TOPICS)).values()]
    prices = {key: (offset, value) for offset, key, value in records.read(cluster, "prices")}
    return [
        ("topics", sorted((topic.name, str(topic.topic_id), len(topic.partitions)) for topic in topics)),
        ("prices", {key: found for key, found in prices.items() if found[1] is not None}),
        ("offset", records.committed(cluster, "billing", "orders")),
        ("ACLs", sorted(map(str, admin.describe_acls(everything).result(TIMEOUT_S)))),
        (
            "schemas",
            [cluster.json("schema", "show", "orders-value"), cluster.json("schema", "versions", "orders-value")],
        ),
        ("users", cluster.json("user", "list")),
        ("quotas", cluster.json("quota", "list")),
    ]


class Contents:
    def __init__(self, cluster, random):
        self.random = random
        clients.create_topics(cluster.bootstrap, ["orders"], 2, SMALL_DISK)
        clients.create_topics(cluster.bootstrap, ["payments", "drafts"], 1)
        clients.create_topics(cluster.bootstrap, ["prices"], 1, COMPACTION)
        clients.create_topics(cluster.bootstrap, ["scratch"], 1, {"remote.storage.enable": "false"})
        writer, self.teller = Writer(cluster, random), Writer(cluster, random, "teller")
        for topic, partition, size in (
            ("orders", 0, 4 * MIB),
            ("orders", 1, MIB // 8),
            ("drafts", 0, MIB // 8),
            ("scratch", 0, MIB // 8),
        ):
            writer.write(topic, partition, size)
        for number in range(4):
            self.teller.begin()
            self.teller.write("payments", 0, MIB // 16)
            records.write(
                self.teller.producer, "prices", [(b"%d" % key, b"version %d" % number) for key in range(20 - number)]
            )
            self.teller.end(commits=number % 2 == 0)
        records.write(writer.producer, "prices", [(b"0", None), (b"last", b"value")])
        self.teller.begin()
        self.teller.write("payments", 0, MIB // 16)
        records.await_commit(cluster, "billing", "orders", 17)
        # This group has read the open transaction, which the backup lacks.
        records.await_commit(cluster, "ahead", "payments", ends(self.teller.acknowledged)["payments", 0])
        self.drafts = {("drafts", 0): writer.acknowledged["drafts", 0]}
        self.records = merged(
            {key: found for key, found in writer.acknowledged.items() if key[0] == "orders"}, self.teller.committed
        )
        self.add_metadata(cluster)

    def add_metadata(self, cluster):
        for fields in [], [{"name": "amount", "type": "long", "default": 0}]:
            (cluster.folder / "order.avsc").write_text(
                json.dumps({"type": "record", "name": "Order", "fields": fields})
            )
            cluster.run("schema", "register", "orders-value", cluster.folder / "order.avsc", "--yes")
        (cluster.folder / "password").write_text("a password of the test")
        cluster.run("user", "create", "alice", "--password-file", cluster.folder / "password", "--yes")
        cluster.run("quota", "set", "user/alice", "producer_byte_rate=1000000", "--yes")
        admin = clients.admin(cluster.bootstrap)
        for created in admin.create_acls(
            [
                AclBinding(
                    ResourceType.TOPIC,
                    "orders",
                    ResourcePatternType.LITERAL,
                    "User:alice",
                    "*",
                    AclOperation.READ,
                    AclPermissionType.ALLOW,
                ),
                AclBinding(
                    ResourceType.GROUP,
                    "bill",
                    ResourcePatternType.PREFIXED,
                    "User:bob",
                    "*",
                    AclOperation.ALL,
                    AclPermissionType.DENY,
                ),
            ]
        ).values():
            created.result(TIMEOUT_S)

    def check(self, cluster, state):
        for node in cluster.nodes:
            readers.check(cluster, self.records, {"client.rack": node.settings["broker.rack"]})
        expect("the restored state", describe(cluster), state)
        found = records.ends(cluster, ["payments", "prices", "scratch"])
        expect(
            "the last stable offsets",
            records.ends(cluster, ["payments", "prices", "scratch"], isolation="read_committed"),
            found,
        )
        expect("the end of the excluded topic", found["scratch", 0], 0)
        expect(
            "the offset of a group that was ahead of the backup",
            records.committed(cluster, "ahead", "payments"),
            found["payments", 0],
        )
        admin = clients.admin(cluster.bootstrap)
        expect(
            "the replicas",
            len(admin.list_topics("orders", TIMEOUT_S).topics["orders"].partitions[0].replicas),
            len(cluster.nodes),
        )

    def check_writes(self, cluster):
        """New records follow the old ones, also with the old transactional ID. Returns all records."""
        teller = Writer(cluster, self.random, "teller")
        teller.begin()
        for key in self.records:
            teller.write(*key, MIB // 16)
        teller.end(commits=True)
        if not teller.committed:
            raise Failure("the restored cluster did not commit a transaction")
        readers.check(cluster, continued := merged(self.records, teller.committed))
        return continued
