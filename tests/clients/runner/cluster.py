"""The nodes of a cluster as a group. Each suite and benchmark derives its cluster from this one."""

import time
import urllib.request

from .common import Failure, await_state

TIMEOUT_S = 60
POLL_S = 0.1
# Requests to the nodes never use a proxy of the environment.
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def metric(node, series, timeout_s=TIMEOUT_S):
    """The sum of the metrics of a node whose lines begin with `series`."""
    with DIRECT.open(f"http://{node.admin_address}/metrics", timeout=timeout_s) as response:
        return sum(float(line.split()[-1]) for line in response.read().decode().splitlines() if line.startswith(series))


class Cluster:
    """`nodes` are processes with an `address` and an `admin_address`. Leaving the context kills them, and reports panics."""

    def __init__(self, nodes=()):
        self.nodes = list(nodes)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()
        if panics := self.panics():
            raise Failure(f"a node panicked: {panics[0]}")

    @property
    def bootstrap(self):
        """The addresses of all nodes, ordered by node ID."""
        return ",".join(node.address for node in self.nodes)

    def start(self):
        """Starts the nodes that are not running. Returns the time until all are ready."""
        return self.start_nodes([node for node in self.nodes if not node.alive()])

    def start_nodes(self, nodes):
        # A node is ready only when a majority runs.
        began = time.monotonic()
        for node in nodes:
            node.launch()
        for node in nodes:
            node.await_ready()
        return time.monotonic() - began

    def stop(self, *nodes):
        """Stops these nodes cleanly, or all."""
        for node in nodes or self.nodes:
            node.terminate()
        for node in nodes or self.nodes:
            node.await_clean_exit()

    def kill(self):
        for node in self.nodes:
            node.kill()

    def alive(self):
        return all(node.alive() for node in self.nodes)

    def panics(self):
        return [line for node in self.nodes for line in node.panics()]

    def metric(self, series):
        """The sum over all nodes."""
        return sum(metric(node, series) for node in self.nodes)

    def controllers(self, timeout_s=TIMEOUT_S):
        """The nodes that respond, and report to be the active controller."""

        def is_active(node):
            try:
                return metric(node, "chronik_active_controller ", timeout_s) == 1
            except OSError:
                return False

        return list(filter(is_active, self.nodes))

    def active_controller(self):
        """Waits until there is exactly one."""
        return await_state(
            "one active controller", lambda: len(found := self.controllers()) == 1 and found[0], TIMEOUT_S, POLL_S
        )
