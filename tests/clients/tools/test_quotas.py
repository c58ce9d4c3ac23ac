"""Quotas that Kafka's command-line tools set. The brokers measure rates in two windows of a second, so a burst is soon over."""

import json
import os
import select
import socket
import time

import pytest
from confluent_kafka import Producer

from adapters.base import CALL_TIMEOUT_S, NODES, Record
from adapters.waiting import WAIT_S
from harness import await_state

CONFIGS = "org.apache.kafka.tools.ConfigCommand"
REASSIGN = "org.apache.kafka.tools.reassign.ReassignPartitionsCommand"


def test_producer_sends_at_the_rate_of_its_quota(tool, client, topic):
    name = topic()
    entity = ("--entity-type", "users", "--entity-name", "ANONYMOUS", "--entity-type", "clients", "--entity-name", name)
    tool(CONFIGS, "--alter", *entity, "--add-config", "producer_byte_rate=500000")
    assert "producer_byte_rate=500000.0" in tool(CONFIGS, "--describe", *entity)
    producer = Producer({"bootstrap.servers": client.bootstrap, "client.id": name, "batch.size": 100_000})

    def is_throttled():
        start = time.monotonic()
        for _ in range(2000):
            producer.produce(name, bytes(1000))
        assert producer.flush(CALL_TIMEOUT_S) == 0, "records left in the queue"
        return time.monotonic() - start > 1

    await_state("a throttled producer", is_throttled, WAIT_S)


def test_connections_of_an_address_are_limited(tool, client):
    address = "127.0.0.2"
    tool(CONFIGS, "--alter", "--entity-type", "ips", "--entity-name", address, "--add-config", "connection_creation_rate=1")
    host, port = client.bootstrap.split(",")[0].split(":")

    def is_closed():
        sockets = [socket.create_connection((host, int(port)), source_address=(address, 0)) for _ in range(5)]
        # Only a closed connection is readable, because no request was sent.
        readable, _, _ = select.select(sockets, [], [], 3)
        for one in sockets:
            one.close()
        return bool(readable)

    await_state("a closed connection", is_closed, WAIT_S)


@pytest.mark.skipif(NODES == 1, reason="needs another broker")
def test_reassignment_with_a_throttle(tool, client, name, tmp_path):
    client.create_topic(name, replication=1)
    partition = lambda: client.admin.list_topics(name, timeout=CALL_TIMEOUT_S).topics[name].partitions.get(0)
    await_state("the partition", lambda: partition() and partition().replicas, WAIT_S)
    client.send(name, [Record(value=os.urandom(1000))] * 16_000)
    target = [partition().replicas[0] % NODES + 1]
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": name, "partition": 0, "replicas": target}]}))
    start = time.monotonic()
    tool(REASSIGN, "--execute", "--throttle", 2_000_000, "--reassignment-json-file", plan)
    await_state("the end of the reassignment", lambda: partition().replicas == target, 60)
    assert time.monotonic() - start > 6, "16 MB at 2 MB per second"
    assert client.read(name, 16_000)[-1].offset == 15_999
