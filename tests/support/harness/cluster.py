"""Cluster: nodes that start and stop together, with combined or separate controllers."""

import time
from pathlib import Path
from typing import Any, Self

from .command_line import CommandLine
from .errors import Failure
from .kafka import KafkaNode
from .node import HTTP_TIMEOUT_S, Node
from .settings import Settings
from .waiting import await_state

POLL_S = 0.1


class Cluster(CommandLine):
    """`size` brokers, numbered from 1. They are also the controllers, unless `controllers` separate ones follow them.

    Each node gets `node_options` and a copy of `settings`, and has only its addresses in addition.
    Leaving the context kills the nodes, and fails if one has panicked.
    """

    def __init__(
        self,
        folder: Path,
        size: int = 3,
        settings: Settings | None = None,
        *,
        controllers: int = 0,
        node_type: type[Node] = Node,
        **node_options: Any,
    ) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.folder = folder
        self.settings = dict(settings or {})
        self.node_type = node_type
        self.node_options = node_options
        self.nodes: list[Node] = []
        # The initial controllers. All nodes share this list.
        self.voters: list[Node] = []

        for _ in range(size):
            self.add_node(is_controller=not controllers)
        for _ in range(controllers):
            self.add_node(is_broker=False, is_controller=True)
        if len(self.nodes) > 1:
            self.voters += self.controllers

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
        if panics := self.panics():
            raise Failure(f"a node panicked: {panics[0]}")

    def new_node(self, number: int, **options: Any) -> Node:
        """A subclass can add arguments of `Node` that differ between the nodes, such as `host` or `folder`."""
        defaults: dict[str, Any] = {"folder": self.folder / f"node{number}", "settings": self.settings}
        return self.node_type(number=number, **(defaults | self.node_options | options))

    def add_node(self, *, is_broker: bool = True, is_controller: bool = False) -> Node:
        """Adds a node with the next number, without starting it."""
        node = self.new_node(len(self.nodes) + 1, is_broker=is_broker, is_controller=is_controller)
        node.voters = self.voters
        self.nodes.append(node)
        return node

    def node(self, number: int) -> Node:
        return {node.number: node for node in self.nodes}[number]

    @property
    def brokers(self) -> list[Node]:
        return [node for node in self.nodes if node.is_broker]

    @property
    def controllers(self) -> list[Node]:
        return [node for node in self.nodes if node.is_controller]

    @property
    def bootstrap(self) -> str:
        return ",".join(node.address for node in self.brokers)

    @property
    def admin_urls(self) -> list[str]:
        return [f"http://{node.admin_address}" for node in self.nodes if not isinstance(node, KafkaNode)]

    def command_variables(self) -> dict[str, object]:
        return self.brokers[0].command_variables() | {"HOME": self.folder, "CHRONIK_BOOTSTRAP": self.bootstrap}

    def start(self, *nodes: Node) -> float:
        """Starts these nodes, or all that do not run. Returns the seconds until they are ready."""
        starting = nodes or [node for node in self.nodes if not node.alive()]
        began = time.monotonic()

        # A node is ready only when a majority of the controllers runs.
        for node in starting:
            node.launch()
        for node in starting:
            node.await_ready()
        return time.monotonic() - began

    def stop(self, *nodes: Node) -> None:
        """Stops these nodes, or all, and requires clean exits. Separate controllers stop after the brokers."""
        stopping = nodes or self.nodes
        brokers = [node for node in stopping if node.is_broker]
        controllers = [node for node in stopping if not node.is_broker]

        for group in (brokers, controllers):
            for node in group:
                node.terminate()
            for node in group:
                node.await_clean_exit()

    def kill(self, *nodes: Node) -> None:
        """Kills these nodes, or all."""
        for node in nodes or self.nodes:
            node.kill()

    def alive(self) -> bool:
        return all(node.alive() for node in self.nodes)

    def log(self) -> str:
        """The log output of each node since its last start."""
        return "".join(f"--- node {node.number}\n{node.log()}" for node in self.nodes if node.process)

    def tail(self) -> str:
        return "\n".join(f"--- node {node.number}\n{node.tail()}" for node in self.nodes)

    def panics(self) -> list[str]:
        return [line for node in self.nodes for line in node.panics()]

    def metric(self, series: str) -> float:
        """The sum over all nodes."""
        return sum(node.metric(series) for node in self.nodes)

    def flush(self) -> None:
        for node in self.brokers:
            node.flush()

    def active_controllers(self, timeout_s: float = HTTP_TIMEOUT_S) -> list[Node]:
        """The nodes that respond, and report to be the active controller."""

        def is_active(node: Node) -> bool:
            try:
                return node.metric("chronik_active_controller ", timeout_s) == 1
            except OSError:
                return False

        return [node for node in self.controllers if is_active(node)]

    def await_controller(self) -> Node:
        """Waits until exactly one controller is active."""

        def only_controller() -> Node | None:
            active = self.active_controllers()
            return active[0] if len(active) == 1 else None

        return await_state("one active controller", only_controller, self.timeout_s, POLL_S)

    def await_in_sync(self) -> None:
        self.await_output("all replicas in sync", ["partition", "list", "--under-replicated"], lambda found: not found)

    def await_health(self) -> None:
        self.run("cluster", "health", "--wait", f"{self.timeout_s:.0f}s", timeout_s=2 * self.timeout_s)
