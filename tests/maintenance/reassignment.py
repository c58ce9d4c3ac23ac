"""A scenario with throttled moves to node 3. That node then stops, is unregistered, and returns."""

import coordinators
import messages
from descriptions import describe_cluster, describe_logs
from messages import BROKER, PREFERRED, TOPIC, UNCLEAN
from session import Session

# The new replicas of each topic. All topics begin on the nodes 1 and 2.
TARGETS = {
    "follower-moves": [1, 3],
    "leader-moves": [3, 2],
    "widened": [3, 1, 2],
    "narrowed": [3],
    "changed": [1, 3],
    "deleted": [1, 3],
}
MOVING = ["follower-moves", "leader-moves", "widened", "narrowed"]
# A throttle lets a first burst pass, so each log is larger than that burst.
BATCHES = 8
VALUE_BYTES = 90_000


def throttle(session: Session, bytes_per_second: int) -> None:
    for number in session.running():
        for side in ("leader", "follower"):
            session.prepare(
                messages.set_config(BROKER, str(number), f"{side}.replication.throttled.rate", bytes_per_second), number
            )
    session.await_metadata()


def start_moves(session: Session) -> None:
    session.create_with_records({topic: [1, 2] for topic in TARGETS})
    for topic in TARGETS:
        for _ in range(BATCHES):
            session.prepare(messages.produce(topic, value_bytes=VALUE_BYTES))
        session.prepare(messages.set_config(TOPIC, topic, "leader.replication.throttled.replicas", "0:1,0:2"))
        session.prepare(messages.set_config(TOPIC, topic, "follower.replication.throttled.replicas", "0:3"))
    throttle(session, 1)

    for topic, replicas in TARGETS.items():
        session.change(topic, messages.reassign(topic, replicas), topic)


def while_moving(session: Session) -> None:
    session.phase = "moving"
    describe_cluster(session, *MOVING)
    describe_logs(session, 1, *MOVING)
    session.ask("at the new replica", messages.list_offsets(messages.LATEST, *MOVING), at=3)
    session.ask("of the rate", messages.describe_config(BROKER, "1", "leader.replication.throttled.rate"))
    session.ask(
        "of the replicas", messages.describe_config(TOPIC, "widened", "follower.replication.throttled.replicas")
    )
    session.ask("preferred", messages.elect(PREFERRED, *MOVING))
    session.ask("unclean", messages.elect(UNCLEAN, *MOVING))
    for topic in MOVING:
        session.ask(topic, messages.produce(topic))

    session.ask("by count", messages.add_second_partition("changed", validate_only=True))
    session.ask("with two replicas", messages.add_second_partition("changed", [1, 2], validate_only=True))
    session.ask("with three replicas", messages.add_second_partition("changed", [1, 2, 3], validate_only=True))
    session.change("", messages.delete("deleted"), "deleted")

    changes = {
        "repeated": messages.reassign("changed", [1, 3]),
        "with the same factor": messages.reassign("changed", [3, 1], may_change_factor=False),
        "with another factor": messages.reassign("changed", [1, 2, 3], may_change_factor=False),
        "to an unknown broker": messages.reassign("changed", [1, 4]),
        "cancelled": messages.cancel("changed"),
        "cancelled again": messages.cancel("changed"),
        "to another target": messages.reassign("changed", [2, 3]),
        "back to the start": messages.reassign("changed", [1, 2]),
    }
    for label, request in changes.items():
        session.change(label, request, "changed")
    session.prepare(messages.delete("changed"))


def lose_target(session: Session) -> None:
    session.phase = "target stopped"
    session.cluster.stop(session.node(3))
    session.await_fenced(3)
    describe_cluster(session, *MOVING)

    session.phase = "unregistered"
    session.ask("unknown", messages.unregister(4))
    session.ask("stopped", messages.unregister(3))
    session.ask("again", messages.unregister(3))
    session.await_metadata()
    describe_cluster(session, *MOVING, "led", "pair-led")
    session.ask("with factor 3", messages.create("placed", 3))
    session.ask("on 1 and 3", messages.create_on("on-13", [1, 3]))
    session.ask("by count", messages.add_second_partition("led"))
    session.ask("preferred", messages.elect(PREFERRED, "led"))
    session.change("reordered", messages.reassign("led", [1, 2, 3]), "led")
    session.change("without the broker", messages.reassign("led", [1, 2]), "led")
    session.change("cancelled", messages.cancel("follower-moves"), "follower-moves")


def finish_moves(session: Session) -> None:
    session.phase = "moved"
    session.node(3).start()
    throttle(session, 1 << 30)
    session.await_in_sync()
    describe_cluster(session, *MOVING, "pair-led")
    for number in session.running():
        describe_logs(session, number, *MOVING)


def lose_coordinators(session: Session) -> None:
    session.phase = "coordinators moved"
    for topic in coordinators.TOPICS:
        session.ask(topic, messages.reassign(topic, [3]))
    session.reaches(
        "the moves", lambda: all(one["replica_nodes"] == [3] for one in session.partitions(*coordinators.TOPICS))
    )
    coordinators.use_coordinators(session, *MOVING)

    session.phase = "coordinators stopped"
    session.cluster.stop(session.node(3))
    session.await_fenced(3)
    coordinators.ask_without_coordinator(session, "widened")


def inherit_uncommitted_records(session: Session) -> None:
    """Node 2 becomes the leader of records above the high watermark, which cannot advance without node 3."""
    session.phase = "new leader below the minimum"
    session.prepare(messages.set_config(TOPIC, "strict", "min.insync.replicas", 3))
    session.await_metadata()
    session.prepare(messages.produce("strict", acks=1))

    def size(number: int) -> int:
        response = session.send(messages.describe_log_dirs("strict"), number)
        return response["results"][0]["topics"][0]["partitions"][0]["partition_size"]

    session.reaches("the copy", lambda: size(1) == size(2))
    session.prepare(messages.reassign("strict", [2, 1, 3]))
    session.change("preferred", messages.elect(PREFERRED, "strict"), "strict")

    def high_watermark() -> int:
        return session.send(messages.fetch("strict"), 2)["responses"][0]["partitions"][0]["high_watermark"]

    # A new leader of Chronik first gives its followers time to report theirs (docs/differences.md).
    session.reaches("a high watermark", lambda: high_watermark() >= 0)
    session.ask("", messages.fetch("strict"), at=2)
    describe_logs(session, 2, "strict")


def reassignment(session: Session) -> None:
    session.create_with_records({"led": [3, 1, 2], "pair-led": [3, 1], "strict": [1, 2, 3]})
    coordinators.use_coordinators(session, "led", "pair-led")

    start_moves(session)
    while_moving(session)
    lose_target(session)
    finish_moves(session)
    lose_coordinators(session)
    inherit_uncommitted_records(session)
