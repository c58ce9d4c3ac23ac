"""The whole move from Kafka with TLS and SCRAM, while nodes of both clusters are killed."""

from dataclasses import replace

import sources
from commands import TIMEOUT_S, Commands
from contents import CODECS, TOPICS, UNCOMPACTED, Contents
from harness import Failure, await_state, records, streams_application


def test_move(environment):
    with sources.kafka4(environment, 3 if environment.long else 1) as source:
        move(environment, source)


def move(environment, source):
    target, commands, contents = environment.broker, Commands(environment.broker), Contents(source, environment.random)
    contents.write(2000)
    sources.add_acls(
        source, sources.acl("ann", "WRITE", "TOPIC", "lz4"), sources.acl("*", "WRITE", "TOPIC", "gzip", "DENY")
    )
    source.run("quota", "set", "user/ann", "producer_byte_rate=1234567")
    records.await_commit(source, "billing", "lz4", 7)
    target.run("profile", "set", "kafka", *sources.login(source))
    application = streams_application.Application(replace(environment, broker=source), "proof", "classic")
    try:
        if environment.long:
            application.open()
            application.round(application.kill_instance)
        target.run("mirror", "check", "--from", "kafka")
        commands.mirror("create", "--from", "kafka", "--max-rate", "300KB")
        await_state("the first copied records", lambda: max(records.ends(target, CODECS).values()) > 0, TIMEOUT_S, 0.2)
        environment.kill_node()
        contents.write(200)
        if environment.long:
            for fault in application.kill_node, environment.kill_node, environment.kill_all_nodes:
                application.round(fault)
                contents.write(2000)
        commands.mirror("alter", "--max-rate", "0")
    finally:
        application.kill()
    check_open_transaction(commands, contents, target)
    commands.await_success("verify", "--from", "kafka")
    check_bytes(source, target)
    check_rights(target)
    commands.mirror("promote", "--wait", f"{TIMEOUT_S}s", "--yes")
    if records.committed(target, "billing", "lz4") != 7:
        raise Failure("the offset of the group was not copied")
    check_new_producers(target)
    records.write(records.producer(source), "none", [(b"late", b"only in the source")])
    commands.refused("verify", "none", "--from", "kafka", naming="none")
    if environment.long:
        continue_application(application, target)


def check_open_transaction(commands, contents, target):
    contents.transaction("transactions", b"open")
    records.await_copy(contents.source, target, TOPICS)
    if {value for _, _, value in records.read(target, "transactions")} != {b"committed"}:
        raise Failure("a read_committed consumer of the copy sees an open or aborted transaction")
    commands.refused("promote", "--dry-run", naming="transaction")
    contents.teller.commit_transaction(TIMEOUT_S)
    await_state("the copied commit", lambda: records.read(target, "transactions")[-1][2] == b"open", TIMEOUT_S, 0.2)


def check_bytes(source, target):
    """Each replica of the copy has the bytes of the source."""

    def is_equal(node):
        node.flush()
        return all(
            records.stored(node, topic) == records.stored(source.nodes[0], topic) != b"" for topic in UNCOMPACTED
        )

    await_state("equal segments", lambda: all(map(is_equal, target.brokers)), TIMEOUT_S, 0.5)


def check_rights(target):
    entries = target.run("acl", "list")
    if "User:ann" not in entries or "deny" in entries:
        raise Failure(f"the ACLs must be copied, except the one that denies all writes:\n{entries}")
    if "1234567" not in target.run("quota", "list"):
        raise Failure("the quota was not copied")
    if (retention := target.run("config", "get", "topic/history", "retention.ms").strip()) != "-1":
        raise Failure(f"the copy has retention.ms={retention}, but the source keeps all records")


def check_new_producers(target):
    """With the ID of a copied producer, a record would be acknowledged as a duplicate."""
    for number in range(10):
        records.write(records.producer(target), "none", [(b"new", b"%d" % number)])
    if (stored := sum(key == b"new" for _, key, _ in records.read(target, "none"))) != 10:
        raise Failure(f"{stored} of 10 records of new producers were stored")


def continue_application(application, target):
    """The instances keep their state folders, and the check reads the output of both clusters from the copy."""
    old, new = application.output, streams_application.Output(target.bootstrap, application.output.prefix)
    new.words, new.keys = old.words, old.keys
    application.broker, application.output = target, new
    try:
        application.launch()
        application.await_output("the copied output", new.is_complete)
        application.round(application.kill_instance)
    finally:
        application.kill()
