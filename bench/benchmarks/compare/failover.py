"""The interruption that producers see after `kill -9` of the leader of their partition."""

import sys
import time

from harness import await_state

from benchmarks.clients.real_clients import Producer
from benchmarks.loaded_cluster import LoadedCluster

# librdkafka behaves differently if it has no connection to another broker.
PRODUCERS = {
    "java": "Java, one partition",
    "librdkafka": "librdkafka, six partitions",
    "librdkafka_single": "librdkafka, one partition",
}
PARTITIONS = 6
RATE = 100
KILL_AFTER_S = 3
# The producers then wait for all their records, however long that takes.
SEND_AFTER_KILL_S = 4


def measure(cluster: LoadedCluster, is_controller: bool) -> dict[str, float]:
    """Kills a leader, and starts it again. Returns the interruption of each producer in seconds."""
    single, leader = find_topic(cluster, is_controller)
    topic = f"spread-{time.monotonic_ns()}"
    await_state(
        "three replicas in sync",
        lambda: len(cluster.json("partition", "list", single)[0]["in_sync"]) == 3,
        120,
        every_s=0.2,
    )
    cluster.create_topic(topic, PARTITIONS)
    loads = {"java": ("java", single), "librdkafka": ("librdkafka", topic), "librdkafka_single": ("librdkafka", single)}
    seconds = KILL_AFTER_S + SEND_AFTER_KILL_S
    producers = {
        name: Producer(client, cluster.bootstrap, target, RATE, seconds) for name, (client, target) in loads.items()
    }
    time.sleep(KILL_AFTER_S)
    if (cluster.json("cluster", "status")["leader"] == leader) != is_controller:
        sys.exit(f"{cluster.system}: the controller has changed by itself; the machine is overloaded")
    killed = time.time()
    cluster.nodes[leader - 1].kill()
    # The records in flight belong to the interruption.
    result = {
        name: max(ms for planned, ms in producer.samples() if planned > killed - 0.1) / 1000
        for name, producer in producers.items()
    }
    cluster.nodes[leader - 1].start()
    return result


def find_topic(cluster: LoadedCluster, is_controller: bool) -> tuple[str, int]:
    """Creates topics with one partition, until one has the wanted leader."""
    controller = cluster.json("cluster", "status")["leader"]
    for _ in range(50):
        topic = f"single-{time.monotonic_ns()}"
        cluster.create_topic(topic, 1)
        leader = cluster.json("partition", "list", topic)[0]["leader"]
        if (leader == controller) == is_controller:
            return topic, leader
    sys.exit(f"{cluster.system}: new partitions are not spread over the nodes")
