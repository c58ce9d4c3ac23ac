"""Steps with groups and transactional IDs. Each internal topic has one partition."""

import messages
from messages import GROUP, TRANSACTION, Request
from session import Session, has_error

NAME = "billing"
TOPICS = ["__consumer_offsets", "__transaction_state"]
LIST_GROUPS = Request("ListGroups", {})
LIST_TRANSACTIONS = Request("ListTransactions", {})


def await_coordinator(session: Session, kind: int, probe: Request) -> int | None:
    """The node that coordinates `NAME`, when it accepts `probe`."""

    def find() -> int:
        return session.send(messages.find_coordinator(kind, NAME))["coordinators"][0]["node_id"]

    def is_loaded() -> bool:
        number = find()
        return number in session.running() and not has_error(session.send(probe, number))

    return find() if session.reaches(f"a coordinator for {probe.api}", is_loaded) else None


def use_coordinators(session: Session, *topics: str) -> None:
    if at := await_coordinator(session, GROUP, messages.fetch_offsets(NAME)):
        session.ask("before", messages.fetch_offsets(NAME), at)
        session.ask("", Request("DeleteGroups", {"groups_names": [NAME]}), at)
        session.ask("", messages.commit(NAME, *topics), at)
        session.ask("", messages.delete_offset(NAME, topics[0]), at)
        session.ask("after", messages.fetch_offsets(NAME), at)
        session.ask("", Request("DescribeGroups", {"groups": [NAME]}), at)
        session.ask("", LIST_GROUPS, at)

    if at := await_coordinator(session, TRANSACTION, messages.init_producer(NAME)):
        session.ask("", Request("DescribeTransactions", {"transactional_ids": [NAME]}), at)
        session.ask("", LIST_TRANSACTIONS, at)


def ask_without_coordinator(session: Session, topic: str) -> None:
    session.ask("of a group", messages.find_coordinator(GROUP, NAME))
    session.ask("of a transaction", messages.find_coordinator(TRANSACTION, NAME))
    session.ask("", messages.commit(NAME, topic))
    session.ask("", messages.fetch_offsets(NAME))
    session.ask("", Request("DescribeGroups", {"groups": [NAME]}))
    session.ask("", Request("DeleteGroups", {"groups_names": [NAME]}))
    session.ask("", messages.init_producer(NAME))
    session.ask("", LIST_GROUPS)
    session.ask("", LIST_TRANSACTIONS)
