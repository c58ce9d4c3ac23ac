"""Kafka's tools for groups with the consumer protocol and for share groups."""

import json

import pytest
from adapters.base import closing, drive
from adapters.confluent import ConfluentConsumerProtocol
from adapters.waiting import WAIT_S
from confluent_kafka import ShareConsumer
from harness import await_state

from .test_tools import CONSUMER, GROUPS, events, numbers

ALL_GROUPS = "org.apache.kafka.tools.GroupsCommand"
SHARE_GROUPS = "org.apache.kafka.tools.consumer.group.ShareGroupCommand"
SHARE_CONSUMER = "org.apache.kafka.tools.consumer.ConsoleShareConsumer"


def rows(output, group):
    """The columns after the name, in each line about a group."""
    return [words[1:] for words in map(str.split, output.splitlines()) if words[:1] == [group]]


def test_consumer_groups_with_the_consumer_protocol(tool, client, topic):
    name = topic()
    numbers(client, name, 10)
    this = ("--group", name)
    with closing(ConfluentConsumerProtocol(client.bootstrap).join(name, name)) as (member,):
        drive([member], lambda seen: len(seen[member]) == 10)
        member.commit()
        numbers(client, name, 3)
        assert rows(tool(ALL_GROUPS, "--list", "--consumer"), name) == [["Consumer", "consumer"]]
        (offsets,) = rows(tool(GROUPS, "--describe", *this), name)
        assert offsets[:5] == [name, "0", "10", "13", "3"]
        (described,) = rows(tool(GROUPS, "--describe", *this, "--members", "--verbose"), name)
        assert described[-6:] == ["rdkafka", "1", "2", f"{name}:0", "2", f"{name}:0"]


def test_share_groups(tool, client, topic):
    name = topic()
    numbers(client, name, 10)
    this = ("--group", name)
    # The reset creates the group.
    assert rows(tool(SHARE_GROUPS, "--reset-offsets", *this, "--topic", name, "--to-offset", 7, "--execute"), name) == [
        [name, "0", "7"]
    ]
    assert rows(tool(SHARE_GROUPS, "--describe", *this), name) == [[name, "0", "7", "3"]]
    with ShareConsumer(
        {"bootstrap.servers": client.bootstrap, "group.id": name, "share.acknowledgement.mode": "explicit"}
    ) as member:
        member.subscribe([name])
        await_state("a record", lambda: len(member.poll(0.2)), WAIT_S)
        assert rows(tool(ALL_GROUPS, "--list", "--share"), name) == [["Share", "share"]]
        (described,) = rows(tool(SHARE_GROUPS, "--describe", *this, "--members"), name)
        assert described[-3:] == ["rdkafka", "1", f"{name}:0"]
    assert "was successful" in tool(SHARE_GROUPS, "--delete", *this)


@pytest.mark.long
def test_console_consumer_with_the_consumer_protocol(tool, client, topic):
    name = topic()
    numbers(client, name, 10)
    this = ("--group", name)
    read = (
        "--topic",
        name,
        *this,
        "--command-property",
        "group.protocol=consumer",
        "--max-messages",
        2,
        "--timeout-ms",
        20_000,
    )
    assert tool(CONSUMER, *read, "--from-beginning").split() == ["0", "1"]
    # Assignor, state, group epoch, target epoch and members.
    (state,) = rows(tool(GROUPS, "--describe", *this, "--state", "--verbose"), name)
    assert state[-5:] == ["uniform", "Empty", "3", "3", "0"]
    tool(GROUPS, "--reset-offsets", *this, "--topic", name, "--to-offset", 8, "--execute")
    assert tool(CONSUMER, *read).split() == ["8", "9"]
    assert "was successful" in tool(GROUPS, "--delete", *this)


@pytest.mark.long
def test_console_share_consumer(tool, client, topic):
    name = topic()
    numbers(client, name, 3)
    this = ("--group", name)
    client.configure_group(name, {"share.auto.offset.reset": "earliest"})
    read = ("--topic", name, *this, "--max-messages", 3, "--timeout-ms", 20_000)
    assert tool(SHARE_CONSUMER, *read, "--release").split() == ["0", "1", "2"]
    assert tool(SHARE_CONSUMER, *read).split() == ["0", "1", "2"]
    assert rows(tool(SHARE_GROUPS, "--describe", *this), name) == [[name, "0", "3", "0"]]
    assert rows(tool(SHARE_GROUPS, "--list", "--state"), name) == [["Empty"]]
    assert rows(tool(SHARE_GROUPS, "--describe", *this, "--state"), name)[0][-2:] == ["Empty", "0"]
    assert "Successful" in tool(SHARE_GROUPS, "--delete-offsets", *this, "--topic", name)


@pytest.mark.long
def test_verifiable_share_consumer_and_the_state_topic(tool, client, topic):
    name = topic()
    numbers(client, name, 100)
    got = events(
        tool(
            "org.apache.kafka.tools.VerifiableShareConsumer",
            "--topic",
            name,
            "--group-id",
            name,
            "--max-messages",
            100,
            "--offset-reset-strategy",
            "earliest",
            "--acknowledgement-mode",
            "sync",
        )
    )
    assert sum(event["count"] for event in got if event["name"] == "offsets_acknowledged" and event["success"]) == 100
    formatter = "org.apache.kafka.tools.consumer.group.share.ShareGroupStateMessageFormatter"
    first = tool(
        CONSUMER, "--topic", "__share_group_state", "--formatter", formatter, "--from-beginning", "--max-messages", 1
    )
    assert "startOffset" in json.loads(first)["value"]["data"]
