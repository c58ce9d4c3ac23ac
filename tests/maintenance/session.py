"""The run of a scenario on one cluster: sends requests, waits for states, and records the responses."""

import itertools
from collections.abc import Callable

import messages
import wire
from harness import Cluster, Failure, Late, Node, await_state
from messages import TOPIC, Request
from wire import Message

# The response of each step, by the name of the step.
Transcript = dict[str, Message]

DEADLINE_S = 45
POLL_S = 0.05
MARKER = "marker"


def has_error(value: object) -> bool:
    if isinstance(value, dict):
        return bool(value.get("error_code")) or has_error(list(value.values()))
    return isinstance(value, list) and any(map(has_error, value))


class Session:
    """Requests go to node 1 unless `at` names another node. `phase` begins the names of the steps."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.transcript: Transcript = {}
        self.phase = "start"
        self.marks = itertools.count(1)

        await_state("three brokers", lambda: len(self.send(messages.metadata())["brokers"]) == 3, DEADLINE_S, POLL_S)
        self.prepare(messages.create_on(MARKER, [1]))

    def node(self, number: int) -> Node:
        return self.cluster.node(number)

    def running(self) -> list[int]:
        return [node.number for node in self.cluster.nodes if node.alive()]

    def send(self, request: Request, at: int = 1) -> Message:
        return wire.call(self.node(at), request.api, request.fields)

    def prepare(self, request: Request, at: int = 1) -> None:
        """Sends a request that must succeed, and is not compared."""
        response = self.send(request, at)
        if has_error(response):
            raise Failure(f"{self.phase}: {request.api} failed: {response}")

    def record(self, label: str, response: Message) -> None:
        step = f"{self.phase}: {label}"
        assert step not in self.transcript, step
        self.transcript[step] = response

    def ask(self, label: str, request: Request, at: int = 1) -> None:
        self.record(f"{request.api} {label}".strip(), self.send(request, at))

    def change(self, label: str, request: Request, topic: str) -> None:
        """Records the response, and then the state of the topic."""
        self.ask(label, request)
        self.await_metadata()
        self.ask(f"after {request.api} {label}", messages.describe_topics(topic))
        if request.api == "AlterPartitionReassignments":
            self.ask(f"after {label}", messages.list_reassignments(topic))

    def reaches(self, state: str, condition: Callable[[], bool]) -> bool:
        """Records whether the cluster reaches a state. The scenario continues in both cases, to show further differences."""
        try:
            is_reached = await_state(state, condition, DEADLINE_S, POLL_S)
        except Late:
            is_reached = False
        self.record(f"wait for {state}", {"is_reached": is_reached})
        self.await_metadata()
        return is_reached

    def await_metadata(self) -> None:
        """Waits until the running nodes have applied all earlier changes."""
        # A node shows a change before its replicas have applied the change. It shows the next change only afterwards.
        self.await_new_mark()
        self.await_new_mark()

    def await_new_mark(self) -> None:
        mark = str(next(self.marks))
        change = messages.set_config(TOPIC, MARKER, "retention.bytes", mark)
        await_state("a change of the metadata", lambda: not has_error(self.send(change)), DEADLINE_S, POLL_S)

        def shows_mark(number: int) -> bool:
            response = self.send(messages.describe_config(TOPIC, MARKER, "retention.bytes"), number)
            return any(config["value"] == mark for config in response["results"][0]["configs"])

        await_state("the same metadata on all nodes", lambda: all(map(shows_mark, self.running())), DEADLINE_S, POLL_S)

    def partitions(self, *topics: str) -> list[Message]:
        """Without topics, it returns the partitions of all topics."""
        response = self.send(messages.describe_topics(*topics))
        return [partition for topic in response["topics"] for partition in topic["partitions"]]

    def create_with_records(self, topics: dict[str, list[int]]) -> None:
        """Each topic gets one partition on the given brokers, and ten records."""
        for topic, replicas in topics.items():
            self.prepare(messages.create_on(topic, replicas))
        self.await_metadata()

        for topic, replicas in topics.items():
            self.prepare(messages.produce(topic), at=replicas[0])

        def is_committed_everywhere(topic: str) -> bool:
            responses = [self.send(messages.fetch(topic), number) for number in topics[topic]]
            return all(response["responses"][0]["partitions"][0]["high_watermark"] == 10 for response in responses)

        await_state(
            "the high watermarks of followers", lambda: all(map(is_committed_everywhere, topics)), DEADLINE_S, POLL_S
        )

    def await_fenced(self, number: int) -> None:
        def is_fenced() -> bool:
            brokers = self.send(messages.describe_cluster(with_fenced=True))["brokers"]
            return any(broker["broker_id"] == number and broker["is_fenced"] for broker in brokers)

        self.reaches(f"the fencing of node {number}", is_fenced)

    def await_in_sync(self) -> None:
        self.reaches(
            "full in-sync sets",
            lambda: all(set(one["isr_nodes"]) == set(one["replica_nodes"]) for one in self.partitions()),
        )
