"""The consumer protocol (KIP-848) in librdkafka: assignors, patterns and static members. test_groups.py has the tests of both protocols."""

import pytest
from adapters import ConfluentConsumerProtocol
from adapters.base import Record, closing, drive
from adapters.waiting import await_partitions
from confluent_kafka import ConsumerGroupType, KafkaException


@pytest.fixture
def client(clients):
    return clients[ConfluentConsumerProtocol.name]


@pytest.mark.parametrize("assignor", ["uniform", "range"])
def test_the_broker_assigns_partitions(client, topic, name, assignor):
    topic(partitions=4)
    with closing(*(client.join(name, name, settings={"group.remote.assignor": assignor}) for _ in range(2))) as members:
        drive(
            members,
            lambda _: all(len(member.assignment()) == 2 for member in members) and client.group(name) == ("Stable", 2),
        )
        described = client.describe_group(name)
        assert (described.type, described.partition_assignor) == (ConsumerGroupType.CONSUMER, assignor)
        targets = [{one.partition for one in member.target_assignment.topic_partitions} for member in described.members]
        assert sorted(map(sorted, targets)) == sorted(sorted(member.assignment()) for member in members)


def test_the_broker_matches_a_pattern(client, name):
    for suffix in ("a", "ab", "b"):
        client.create_topic(f"{name}-{suffix}")
        await_partitions(client, f"{name}-{suffix}", 1)
        client.send(f"{name}-{suffix}", [Record(value=suffix.encode())])
    with closing(client.join(name, f"^{name}-[ab]")) as (member,):
        seen = drive([member], lambda seen: len(seen[member]) >= 2)
        assert sorted(record.value for record in seen[member]) == [b"a", b"b"]
        assert len(member.consumer.assignment()) == 2


def test_a_static_member_keeps_its_partitions_and_its_instance_id(client, topic, name):
    topic(partitions=2)
    static = {"group.instance.id": "static"}
    with closing(client.join(name, name)) as (stays,):
        with closing(client.join(name, name, settings=static)) as (goes,):
            drive([stays, goes], lambda _: len(stays.assignment()) == len(goes.assignment()) == 1)
            had = goes.assignment()
            with (
                closing(client.join(name, name, settings=static)) as (thief,),
                pytest.raises(KafkaException, match="instance ID is still used"),
            ):
                drive([thief], lambda _: False)
        assert client.group(name)[1] == 2
        with closing(client.join(name, name, settings=static)) as (back,):
            drive([stays, back], lambda _: back.assignment())
            assert back.assignment() == had
