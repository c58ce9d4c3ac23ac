"""Runs each scenario on new clusters of Kafka and of Chronik, and reports the steps whose responses differ."""

import json
from pathlib import Path

import pytest
from absence import killed, stopped
from accepted import AcceptedDifferences
from compare import ABSENT, differences
from harness import OPTIONS
from harness.targets import new_cluster
from reassignment import reassignment
from session import Session, Transcript

SCENARIOS = {"stopped": stopped, "killed": killed, "reassignment": reassignment}
SETTINGS = {
    "min.insync.replicas": "2",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    # Leaders change only when a scenario causes that, also on a busy machine.
    "auto.leader.rebalance.enable": "false",
    "broker.session.timeout.ms": "9000",
    # The records have fixed timestamps of the past.
    "log.retention.ms": "-1",
}
# Kafka lets a large fetch pass whenever the window of its throttle is empty, which would end the moves too early.
TARGET_SETTINGS = {"cluster": SETTINGS, "kafka-cluster": SETTINGS | {"replication.quota.window.num": "600"}}


def to_json(value: object) -> str:
    return f"{len(value)} bytes" if isinstance(value, bytes | memoryview) else str(value)


def run(scenario: str, target: str, folder: Path) -> str:
    """Returns the transcript as JSON."""
    with new_cluster(target, folder / target, TARGET_SETTINGS[target]) as cluster:
        cluster.start()
        session = Session(cluster)
        SCENARIOS[scenario](session)

    transcript = json.dumps(session.transcript, indent=1, default=to_json)
    (cluster.folder / "responses.json").write_text(transcript)
    return transcript


def responses_of_kafka(scenario: str, folder: Path) -> Transcript:
    if OPTIONS.oracle is None:
        return json.loads(run(scenario, "kafka-cluster", folder))

    recording = OPTIONS.oracle / f"{scenario}.json"
    if not recording.exists():
        OPTIONS.oracle.mkdir(parents=True, exist_ok=True)
        recording.write_text(run(scenario, "kafka-cluster", folder))
    return json.loads(recording.read_text())


@pytest.fixture(scope="module")
def accepted():
    """After a run of all scenarios, each listed difference must have occurred."""
    listed = AcceptedDifferences()
    yield listed

    if listed.compared == SCENARIOS.keys() and listed.unused:
        pytest.fail("\n".join(["these listed differences did not occur:", *sorted(listed.unused)]), pytrace=False)


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_scenario(scenario, accepted, subtests, tmp_path):
    kafka = responses_of_kafka(scenario, tmp_path)
    chronik = json.loads(run(scenario, "cluster", tmp_path))
    accepted.compared.add(scenario)

    for step in kafka | chronik:
        found = differences(step, kafka.get(step, ABSENT), chronik.get(step, ABSENT))
        faults = [
            f"{one.field or 'step'}: Kafka {one.kafka}, Chronik {one.chronik}"
            for one in found
            if not accepted.accepts(scenario, step, one)
        ]
        if kafka.get(step) == {"is_reached": False}:
            faults.append("Kafka did not reach this state")

        with subtests.test(step):
            if faults:
                pytest.fail("\n".join(faults), pytrace=False)
