"""The brokers for the comparing program. Its scenarios use the topics and groups of earlier ones, and it prints each."""

import os
import subprocess
from contextlib import ExitStack

import pytest
from harness import OPTIONS, REPOSITORY, KafkaNode, Node

GROUP_KINDS = ("consumer", "share", "streams")
# Settings of both brokers that responses contain.
SETTINGS = {
    "process.roles": "broker,controller",
    "group.initial.rebalance.delay.ms": 0,
    "offsets.topic.num.partitions": 1,
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.num.partitions": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "share.coordinator.state.topic.replication.factor": 1,
    "share.coordinator.state.topic.min.isr": 1,
    # Assignments follow at once, and no session ends during the test.
    **{f"group.{kind}.assignment.interval.ms": 0 for kind in GROUP_KINDS},
    **{f"group.{kind}.session.timeout.ms": 900_000 for kind in GROUP_KINDS},
    **{f"group.{kind}.max.session.timeout.ms": 900_000 for kind in GROUP_KINDS},
    "group.streams.initial.rebalance.delay.ms": 0,
    "group.share.min.record.lock.duration.ms": 1000,
    "num.partitions": 2,
    # Kafka stores this default in each new cluster. Chronik stores it only if a file states it.
    "min.insync.replicas": 1,
    "auto.create.topics.enable": "true",
    # The records have fixed timestamps of the past. A retention check during the test would delete them.
    "log.retention.ms": -1,
    "log.retention.check.interval.ms": 86_400_000,
}
# The first retention check of Kafka has its own delay.
KAFKA_SETTINGS = {"log.initial.task.delay.ms": 86_400_000}

USERS = " ".join(f'user_{name}="secret"' for name in ["admin", *(f"u{number}" for number in range(100))])
SECURED = {
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
    "inter.broker.listener.name": "SASL_PLAINTEXT",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": (
        f'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret" {USERS};'
    ),
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    # The controller of Kafka is anonymous.
    "super.users": "User:admin;User:ANONYMOUS",
}


def new_broker(node_type, folder, is_secured):
    """Chronik gets the listeners that Kafka needs, so that both describe the same configuration."""
    node = node_type(folder, settings=SETTINGS | (SECURED if is_secured else {}))
    node.listeners = ["SASL_PLAINTEXT" if is_secured else "PLAINTEXT"]
    node.voters = [node]
    node.settings["advertised.listeners"] = node.listener_urls(node.listeners)
    return node


def comparison(is_secured):
    words = [os.environ["DIFFERENTIAL_BIN"], "--allowed", REPOSITORY / "docs/differences.md"]
    words += ["--secured"] if is_secured else []
    words += [f"--only={text}" for text in OPTIONS.only]
    return words + [f"--{name}={value}" for name in ("record", "oracle", "show") if (value := getattr(OPTIONS, name))]


def run_and_print(words):
    """Returns the exit code and the last line."""
    line = ""
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True, errors="replace") as process:
        for line in process.stdout:
            print(line, end="", flush=True)
    return process.returncode, line.strip()


@pytest.mark.parametrize("is_secured", [False, True], ids=["open", "secured"])
def test_responses(tmp_path, is_secured):
    chronik = new_broker(Node, tmp_path / "chronik", is_secured)
    brokers = {"chronik": chronik}
    if not OPTIONS.oracle:
        brokers["kafka"] = new_broker(KafkaNode, tmp_path / "kafka", is_secured)
        brokers["kafka"].settings |= KAFKA_SETTINGS

    with ExitStack() as running:
        for broker in brokers.values():
            running.enter_context(broker).start()

        addresses = [f"--{name}={broker.address}" for name, broker in brokers.items()]
        code, last_line = run_and_print([*comparison(is_secured), *addresses])
        assert chronik.alive(), f"Chronik exited during the test:\n{chronik.tail()}"
        assert code == 0, "the responses differ"

    if last_line == "0 passed, 0 failed":
        pytest.skip("--only selects none of its scenarios")
