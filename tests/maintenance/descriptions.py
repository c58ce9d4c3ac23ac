"""Requests that change nothing. The scenarios repeat them in each phase."""

import messages
from messages import EARLIEST, LATEST, MAX_TIMESTAMP, TIMESTAMP
from session import Session

TIMESTAMPS = {
    "latest": LATEST,
    "earliest": EARLIEST,
    "maximum": MAX_TIMESTAMP,
    "by time": TIMESTAMP + 7,
    "after all": TIMESTAMP + 99,
}


def describe_cluster(session: Session, *topics: str) -> None:
    session.ask("without fenced", messages.describe_cluster(with_fenced=False))
    session.ask("with fenced", messages.describe_cluster(with_fenced=True))
    session.ask("", messages.describe_quorum())
    session.ask("", messages.list_broker_resources())
    session.ask("", messages.list_reassignments())
    session.ask("", messages.metadata(*topics))
    session.ask("", messages.describe_topics(*topics))


def describe_logs(session: Session, at: int, *topics: str) -> None:
    session.ask(f"at {at}", messages.describe_log_dirs(*topics), at)
    session.ask(f"at {at}", messages.describe_producers(*topics), at)
    for label, timestamp in TIMESTAMPS.items():
        session.ask(f"{label} at {at}", messages.list_offsets(timestamp, *topics), at)
