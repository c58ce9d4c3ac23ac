"""Execution of the tests against one target after the other."""

import importlib
import random
import time
import traceback
from dataclasses import dataclass
from pathlib import Path

import clients
from runner.broker import QUICK_GROUPS, Broker, new_broker
from runner.common import Failure, await_state

# Short timeouts, so that a killed broker is replaced and can return soon.
SETTINGS = {
    "broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "500", "group.min.session.timeout.ms": "1000",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "500",
    "group.streams.session.timeout.ms": "4000", "group.streams.min.session.timeout.ms": "4000", "group.streams.num.standby.replicas": "1",
    "group.streams.heartbeat.interval.ms": "500", "group.streams.min.heartbeat.interval.ms": "500",
    "group.streams.initial.rebalance.delay.ms": "500",
    **QUICK_GROUPS,
}


@dataclass
class Environment:
    """What a test gets. `dir` is for its own files."""

    broker: Broker
    dir: Path
    random: random.Random
    long: bool

    def kill_node(self):
        """Kills a random node and starts it again."""
        return self.restart(self.random.choice(self.broker.nodes))

    def kill_leader(self, topic, partition):
        """Kills the leader of a partition and starts it again."""
        def leading():
            leader = clients.leader(self.broker.bootstrap, topic, partition)
            return [node for node in self.broker.nodes if node.number == leader]
        return self.restart(*await_state(f"a leader of {topic}-{partition}", leading, clients.TIMEOUT_S, every_s=0.1))

    def restart(self, node):
        node.kill()
        return f"killed node {node.number} (ready again after {node.start():.1f} s)"

    def kill_all_nodes(self):
        """Kills all nodes and starts them again."""
        self.broker.kill()
        for node in self.broker.nodes:
            node.launch()
        for node in self.broker.nodes:
            node.await_ready()
        return "killed all nodes"


def outcome(test, environment):
    """Runs the test: a module with this name."""
    environment.dir.mkdir()
    try:
        importlib.import_module(test).run(environment)
    except Failure as failure:
        return "FAILED", str(failure)
    except Exception:
        return "FAILED", traceback.format_exc()
    return "passed", ""


def run_target(target, options):
    """Runs the tests against one target. Returns the number of failures."""
    broker, failed = new_broker(target, SETTINGS), 0
    try:
        broker.start()
        for name in options.test:
            began = time.monotonic()
            seeded = random.Random(f"{options.seed} {name}")
            verdict, text = outcome(name, Environment(broker, broker.dir / name, seeded, options.long))
            failed += verdict == "FAILED"
            print(f"{verdict} {target}: {name} ({time.monotonic() - began:.0f} s){': ' + text if text else ''}", flush=True)
        broker.stop()
    finally:
        broker.kill()
        if options.keep or failed:
            print(f"kept: {broker.dir}")
        else:
            broker.discard()
    return failed


def main(options):
    print(f"seed {options.seed}", flush=True)
    failed = sum(run_target(target, options) for target in options.target)
    print(f"{len(options.target) * len(options.test) - failed} passed, {failed} failed")
    return 1 if failed else 0
