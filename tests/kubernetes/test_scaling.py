"""More and fewer nodes."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from control_plane import run, until
from load import in_use
from release import CHART, PROGRAM

BALANCE = "auto.partition.rebalance.delay.ms=1000"
LOGINS = (
    "sasl.enabled.mechanisms=SCRAM-SHA-512\nbootstrap.scram.credentials=SCRAM-SHA-512=[name=admin,password=change-me]"
)
CLIENT = [
    "security.protocol=SASL_PLAINTEXT",
    "sasl.mechanism=SCRAM-SHA-512",
    "sasl.username=admin",
    "sasl.password=change-me",
]


def replicas(release, topic):
    return [
        partition["replicas"] for partition in json.loads(release.chronik("partition", "list", topic, "-f", "json"))
    ]


def test_one_node_grows_to_three_which_survive_a_restart_of_all(release):
    release.upgrade(replicaCount=1)
    release.chronik("produce", "first", "kept")

    release.upgrade(replicaCount=2)
    release.upgrade(setup={"topics": [{"name": "orders", "partitions": 2, "replicas": 3}]})
    assert [len(nodes) for nodes in replicas(release, "orders")] == [3, 3]
    assert len(json.loads(release.chronik("cluster", "voters", "-f", "json"))) == 3

    # The rollback would remove controllers. Its message has the command after which Helm upgrades again.
    with pytest.raises(ChildProcessError):
        release.helm("rollback", "kafka", "1")
    release.follow(release.log("rollback"), "kubectl")
    release.helm("upgrade", "kafka", CHART, "--reuse-values")

    release.restart(1, 2, 3)
    assert "kept" in release.chronik("consume", "first", "--all")


def test_a_fourth_node_gets_replicas_and_a_rollback_drains_it(release):
    release.upgrade(properties=BALANCE)

    with in_use(release):
        release.upgrade(properties=BALANCE, replicaCount=4)
        until("replicas on node 4", lambda: any(4 in nodes for nodes in replicas(release, "orders")))
        assert "controllers" in release.refusal(properties=BALANCE, replicaCount=2)

        release.helm("rollback", "kafka", "1")
        release.settle()
        assert "orders" in release.log("rollback")
    assert all(sorted(nodes) == [1, 2, 3] for nodes in replicas(release, "orders"))


def shrink_with_late_topic(release, machine, last, copies):
    """Creates a topic between the drain of the last node and the end of its pod."""
    machine.stops = False
    with ThreadPoolExecutor() as pool:
        upgrade = pool.submit(release.submit, replicaCount=last - 1)
        until("the drain has ended", lambda: last not in release.ready())

        release.chronik("topic", "create", "late", "--partitions", str(last), "--replicas", str(copies))
        partition = [last in nodes for nodes in replicas(release, "late")].index(True)
        release.chronik("produce", "late", "kept", "--partition", str(partition))

        machine.stops = True
        upgrade.result()


def test_a_topic_from_after_the_drain_is_moved_too(release, machine):
    release.upgrade(replicaCount=5)
    assert "one node at a time" in release.refusal(replicaCount=3)

    shrink_with_late_topic(release, machine, last=5, copies=3)
    release.chronik("cluster", "health", "--nodes", "4", "--wait", "60s")
    assert "kept" in release.chronik("consume", "late", "--all")

    # The removed node returns with its old volume.
    release.upgrade(replicaCount=5)
    release.chronik("cluster", "health", "--nodes", "5", "--wait", "60s")


def test_a_node_with_an_only_replica_is_not_removed(release, machine):
    release.upgrade(replicaCount=4)
    with pytest.raises(ChildProcessError, match="post-upgrade hooks failed"):
        shrink_with_late_topic(release, machine, last=4, copies=1)
    assert "replicaCount=4" in release.log("remove")

    release.upgrade(replicaCount=4)
    release.upgrade(replicaCount=3)
    release.chronik("cluster", "health", "--nodes", "3", "--wait", "60s")
    assert "kept" in release.chronik("consume", "late", "--all")


def test_nodes_that_never_started_need_no_drain(release, machine):
    machine.fits = lambda pod: pod["metadata"]["name"] not in ("kafka-4", "kafka-5")
    release.submit(replicaCount=5)
    until("three pods are ready", lambda: len(release.ready()) == 3)

    release.upgrade()


def test_with_logins_only_a_drain_needs_a_user(release):
    values = {"protocol": "SASL_PLAINTEXT", "properties": LOGINS, "filesSecret": "files"}
    release.kubectl("create", "secret", "generic", "files", "--from-literal=admin.properties=" + "\n".join(CLIENT))
    release.upgrade(**values)
    release.upgrade(**values, replicaCount=4)

    for number, port in [(1, 9092), (1, 9093), (4, 9092), (4, 9093)]:
        with pytest.raises(ChildProcessError):
            run(
                PROGRAM,
                "-b",
                f"kafka-{number}.kafka-nodes.{release.namespace}.svc:{port}",
                "--timeout",
                "1s",
                "topic",
                "list",
            )

    assert "adminProperties" in release.refusal(**values)
    release.upgrade(**values, adminProperties="admin.properties")
    release.chronik(*(f"-X{line}" for line in CLIENT), "cluster", "health", "--nodes", "3", "--wait", "60s")
