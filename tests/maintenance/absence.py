"""Scenarios in which node 3 is absent and returns. The controller chooses the replicas of topics whose names begin with `placed`."""

import coordinators
import messages
from descriptions import describe_cluster, describe_logs
from messages import BROKER, PREFERRED, TOPIC, UNCLEAN
from session import Session

# These topics keep their replicas. Their names give the role of node 3.
OBSERVED = {
    "led": [3, 1, 2],
    "followed": [1, 2, 3],
    "pair-led": [3, 1],
    "pair-followed": [1, 3],
    "alone": [3],
    "elsewhere": [1, 2],
}
CHANGED = {
    "placed-grown": [1, 2, 3],
    "grown": [1, 2],
    "grown-single": [1],
    "deleted": [3, 1, 2],
    "deleted-alone": [3],
    "relaxed": [1, 3],
    "to-absent": [1, 2],
    "from-absent": [3, 1],
    "from-offline": [3],
    "shrunk": [1, 2, 3],
    "reordered": [1, 2, 3],
    "widened": [1, 3],
}
BROKER_KEY = "log.cleaner.delete.retention.ms"


def create_topics(session: Session) -> None:
    session.ask("validation", messages.create("placed-validated", 3, validate_only=True))
    for factor in (-1, 1, 2, 3, 4):
        session.change(f"with factor {factor}", messages.create(f"placed{factor}", factor), f"placed{factor}")
    for replicas in ([3, 1, 2], [1, 3], [3], [1, 4]):
        topic = "on-" + "".join(map(str, replicas))
        session.change(topic, messages.create_on(topic, replicas), topic)

    # `tests/differential` compares the first response, which differs on purpose.
    creation = messages.metadata("placed-automatically", creates=True)
    session.reaches("an automatic creation", lambda: session.send(creation)["topics"][0]["error_code"] == 0)
    session.ask("after the automatic creation", creation)

    session.change("by count", messages.add_second_partition("placed-grown"), "placed-grown")
    session.change("on 3 and 1", messages.add_second_partition("grown", [3, 1]), "grown")
    session.change("on 3", messages.add_second_partition("grown-single", [3]), "grown-single")


def delete_topics(session: Session) -> None:
    for topic in ("deleted", "deleted-alone"):
        session.change(topic, messages.delete(topic), topic)
    session.change("with a deleted name", messages.create_on("deleted", [3, 1, 2]), "deleted")


def change_configs(session: Session) -> None:
    resources = {
        "the absent broker": (BROKER, "3", BROKER_KEY),
        "a running broker": (BROKER, "1", BROKER_KEY),
        "all brokers": (BROKER, "", BROKER_KEY),
        "an offline topic": (TOPIC, "alone", "delete.retention.ms"),
    }
    for value, (label, resource) in enumerate(resources.items(), start=1000):
        session.ask(f"of {label}", messages.set_config(*resource, value))
        session.await_metadata()
        session.ask(f"of {label}", messages.describe_config(*resource))

    session.change("min.insync.replicas", messages.set_config(TOPIC, "relaxed", "min.insync.replicas", 1), "relaxed")
    session.ask("with a lower minimum", messages.produce("relaxed"))


def change_records(session: Session) -> None:
    session.ask("", messages.fetch(*OBSERVED))
    for topic in OBSERVED:
        session.ask(topic, messages.produce(topic))
    session.ask("", messages.delete_records(3, *OBSERVED))

    session.ask("with acks=1", messages.produce("pair-followed", acks=1))
    session.ask("after acks=1", messages.list_offsets(messages.LATEST, "pair-followed"))
    session.ask("above the high watermark", messages.delete_records(15, "pair-followed"))


def reassign(session: Session) -> None:
    session.change("to the absent node", messages.reassign("to-absent", [1, 3]), "to-absent")
    session.change("cancelled", messages.cancel("to-absent"), "to-absent")
    session.change("only to the absent node", messages.reassign("to-absent", [3]), "to-absent")
    session.change("without a leader", messages.reassign("from-offline", [1]), "from-offline")
    session.change("cancelled without a leader", messages.cancel("from-offline"), "from-offline")
    session.ask("again without a leader", messages.reassign("from-offline", [1]))
    session.change("reordered", messages.reassign("reordered", [3, 2, 1]), "reordered")
    session.change("without a running replica", messages.reassign("shrunk", [1, 3]), "shrunk")
    session.change("without the absent replica", messages.reassign("shrunk", [1, 2]), "shrunk")

    session.ask("from the absent node", messages.reassign("from-absent", [2, 1]))
    session.ask("beside the absent node", messages.reassign("widened", [1, 3, 2]))
    session.reaches(
        "the copies", lambda: all(2 in one["isr_nodes"] for one in session.partitions("from-absent", "widened"))
    )
    session.ask("after the copies", messages.describe_topics("from-absent", "widened"))
    session.ask("after the copies", messages.list_reassignments("from-absent", "widened"))


def while_absent(session: Session) -> None:
    session.phase = "absent"
    session.await_fenced(3)
    describe_cluster(session, *OBSERVED)
    for number in session.running():
        describe_logs(session, number, *OBSERVED)
    session.ask("preferred", messages.elect(PREFERRED, *OBSERVED))
    session.ask("unclean", messages.elect(UNCLEAN, *OBSERVED))

    create_topics(session)
    coordinators.use_coordinators(session, *OBSERVED)
    session.ask("of internal topics", messages.describe_topics(*coordinators.TOPICS))

    delete_topics(session)
    change_configs(session)
    change_records(session)
    reassign(session)


def after_return(session: Session) -> None:
    session.phase = "returned"
    session.node(3).start()
    session.await_in_sync()
    describe_cluster(session, *OBSERVED, *CHANGED)
    session.ask("of the returned broker", messages.describe_config(BROKER, "3", BROKER_KEY), at=3)
    session.change("on 3", messages.create_on("returned", [3]), "returned")
    coordinators.use_coordinators(session, *OBSERVED)

    topics = [*OBSERVED, "deleted", "deleted-alone", "on-312", "to-absent", "from-absent"]
    session.change("preferred", messages.elect(PREFERRED, *topics), "led")
    for number in (1, 3):
        describe_logs(session, number, *topics)


def stopped(session: Session) -> None:
    session.create_with_records(OBSERVED | CHANGED)
    session.cluster.stop(session.node(3))
    while_absent(session)
    after_return(session)


def killed(session: Session) -> None:
    session.create_with_records(OBSERVED | CHANGED)
    session.node(3).kill()
    while_absent(session)
    after_return(session)
