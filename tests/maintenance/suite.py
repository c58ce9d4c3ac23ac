"""Runs each scenario on new clusters of Kafka and of Chronik, and reports the steps whose responses differ."""

import argparse
import json
import time
from pathlib import Path

from absence import killed, stopped
from accepted import AcceptedDifferences
from compare import ABSENT, differences
from reassignment import reassignment
from runner.broker import new_broker
from runner.common import Failure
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


def run(scenario: str, target: str, keep: bool) -> str:
    """Returns the transcript as JSON."""
    began = time.monotonic()
    with new_broker(target, TARGET_SETTINGS[target]) as cluster:
        try:
            cluster.start()
            session = Session(cluster)
            SCENARIOS[scenario](session)
        except (Failure, OSError) as error:
            raise Failure(f"{target}: {error}; kept {cluster.dir}") from error
    print(f"{scenario} on {target}: {time.monotonic() - began:.0f} s", flush=True)

    transcript = json.dumps(session.transcript, indent=1, default=to_json)
    if keep:
        (cluster.dir / "responses.json").write_text(transcript)
        print(f"kept {cluster.dir}")
    else:
        cluster.discard()
    return transcript


def responses_of_kafka(scenario: str, oracle: Path | None, keep: bool) -> Transcript:
    if oracle is None:
        return json.loads(run(scenario, "kafka-cluster", keep))

    recording = oracle / f"{scenario}.json"
    if not recording.exists():
        oracle.mkdir(parents=True, exist_ok=True)
        recording.write_text(run(scenario, "kafka-cluster", keep))
    return json.loads(recording.read_text())


def report(scenario: str, kafka: Transcript, chronik: Transcript, accepted: AcceptedDifferences) -> list[bool]:
    """Whether each step has passed."""
    results = []
    for step in kafka | chronik:
        found = differences(step, kafka.get(step, ABSENT), chronik.get(step, ABSENT))
        faults = [
            f"{one.field or 'step'}: Kafka {one.kafka}, Chronik {one.chronik}"
            for one in found
            if not accepted.accepts(scenario, step, one)
        ]
        if kafka.get(step) == {"is_reached": False}:
            faults.append("Kafka did not reach this state")

        if faults:
            print(f"FAILED {scenario}, {step}", *faults, sep="\n    ", flush=True)
        results.append(not faults)
    return results


def main(description: str) -> int:
    parser = argparse.ArgumentParser(prog="run", description=description)
    parser.add_argument("--only", action="append", choices=SCENARIOS, help="only this scenario; may be repeated")
    parser.add_argument(
        "--oracle", type=Path, metavar="DIR", help="use Kafka's responses in DIR, and record missing scenarios there"
    )
    parser.add_argument("--keep", action="store_true", help="keep logs, data and responses")
    options = parser.parse_args()

    accepted = AcceptedDifferences()
    results = []
    for scenario in options.only or SCENARIOS:
        try:
            kafka = responses_of_kafka(scenario, options.oracle, options.keep)
            chronik = json.loads(run(scenario, "cluster", options.keep))
            results += report(scenario, kafka, chronik, accepted)
        except Failure as failure:
            print(f"FAILED {scenario}: {failure}", flush=True)
            results.append(False)

    if not options.only:
        for line in sorted(accepted.unused):
            print(f"FAILED this listed difference did not occur: {line}")
            results.append(False)
    print(f"{sum(results)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1
