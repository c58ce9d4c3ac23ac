"""A classic group, a group with the consumer protocol and a share group, while members, coordinators and leaders are killed.

`harness.group_history` has the checks. At the end, the share group has no lag, and each rejected record has a dead letter.
"""

import subprocess
import time

from application import PARTITIONS, TIMEOUT_S, Application
from harness import Failure, Late, await_state, clients
from harness.paths import KAFKA_SH
from harness.programs import MEMBERS

TOPIC, LETTERS = "faults", "dlq.faults"
# The three names have the same coordinator.
SHARE_GROUP = "share-6"
KINDS = {"classic-3": "eager", "consumer-7": "consumer", SHARE_GROUP: "share"}
INTERNAL_PARTITIONS = 8


def test_faults(environment):
    bootstrap, random = environment.broker.bootstrap, environment.random
    clients.create_topics(bootstrap, [LETTERS], 1, {"errors.deadletterqueue.group.enable": "true"})
    clients.configure_group(
        bootstrap,
        SHARE_GROUP,
        {
            "errors.deadletterqueue.topic.name": LETTERS,
            "share.delivery.count.limit": 10,
            "share.record.lock.duration.ms": 10_000,
        },
    )

    def kill_member():
        name = random.choice(list(MEMBERS))
        application.kill(name)
        application.start(name, KINDS)
        return f"killed the {name} members"

    def kill_coordinator():
        return (
            environment.kill_leader("__consumer_offsets", clients.partition_of(SHARE_GROUP, INTERNAL_PARTITIONS))
            + ", the group coordinator"
        )

    def kill_share_coordinator():
        return (
            environment.kill_leader("__share_group_state", random.randrange(INTERNAL_PARTITIONS))
            + ", a leader of share state"
        )

    def kill_leader():
        return environment.kill_leader(TOPIC, random.randrange(PARTITIONS)) + ", a partition leader"

    def kill_member_and_coordinator():
        return f"{kill_member()}, {kill_coordinator()}"

    faults = [kill_member_and_coordinator, kill_leader]
    if environment.long:
        faults = random.choices(
            [*faults, kill_member, kill_coordinator, kill_share_coordinator, environment.kill_all_nodes], k=60
        )
    with Application(environment, TOPIC, KINDS) as application:
        for name in MEMBERS:
            application.start(name, KINDS)
        application.await_work()
        for fault in faults:
            application.announce("-", "fault")
            began = time.monotonic()
            print(f"  {fault()}", end="", flush=True)
            application.await_work()
            print(f": all members work after {time.monotonic() - began:.1f} s", flush=True)
        application.finish()
        for group, kind in KINDS.items():
            if kind != "share" and (clients.group_type(bootstrap, group) == "consumer") != (kind == "consumer"):
                raise Failure(f"{group} has the wrong protocol")
        await_empty_queue(application)


def await_empty_queue(application):
    """A record whose acknowledgement has failed is completed later."""

    def lags():
        tool = [
            KAFKA_SH,
            "tool",
            "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
            "--bootstrap-server",
            application.bootstrap,
        ]
        output = subprocess.run(
            [*tool, "--describe", "--group", SHARE_GROUP], capture_output=True, text=True, check=False
        ).stdout
        return [line.split()[-1] for line in output.splitlines() if line.startswith(SHARE_GROUP)]

    try:
        await_state("an empty queue", lambda: lags() == ["0"] * PARTITIONS, TIMEOUT_S, every_s=1)
    except Late as late:
        raise Failure(f"{late}: the partitions have the lags {lags()}") from None
    history, reader, letters = (
        application.histories[SHARE_GROUP],
        clients.Reader(application.bootstrap, [LETTERS], 1),
        set(),
    )

    def has_all_letters(_):
        for letter in reader.read():
            headers = dict(letter.headers())
            letters.add((int(headers["__dlq.errors.partition"]), int(headers["__dlq.errors.offset"])))
        return letters and not history.missing_letters(letters)

    application.await_all("the dead letters of all rejected records", has_all_letters)
    print(
        f"  {len(history.completions)} confirmed completions, {history.redeliveries} redeliveries, {len(letters)} dead letters",
        flush=True,
    )
