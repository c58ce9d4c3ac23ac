"""The measurements of `bench/compare`: which load runs on which nodes and disks, and in which order."""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from benchmarks.compare.loads import LOADS
from benchmarks.limited.cloud_disk import Disk
from benchmarks.limited.cluster import Layout


@dataclass(frozen=True)
class Target:
    """A system, with the setting of a topic that decides whether records are on disk before their acknowledgement."""

    title: str
    system: str
    setting: str
    has_buffers: bool = True
    has_journal_volume: bool = False


@dataclass(frozen=True)
class Setup:
    disk: Disk
    loads: tuple[str, ...]
    targets: tuple[str, ...] = ("chronik", "kafka")
    layout: Layout = field(default_factory=Layout)


class Step(NamedTuple):
    """One measurement, by the names of its parts."""

    round: int
    setup: str
    load: str
    target: str

    def __str__(self) -> str:
        return f"round {self.round + 1}, {self.setup}, {self.load}, {self.target}"

    def layout(self) -> Layout:
        return replace(SETUPS[self.setup].layout, has_journal_volume=TARGETS[self.target].has_journal_volume)


TARGETS = {
    "chronik": Target("Chronik", "chronik", "write.caching=false"),
    "chronik-journal": Target(
        "Chronik with a journal volume (two disks)", "chronik", "write.caching=false", has_journal_volume=True
    ),
    "kafka-flush": Target("Kafka, `flush.messages=1`", "kafka", "flush.messages=1", has_buffers=False),
    "chronik-caching": Target("Chronik, `write.caching=all`", "chronik", "write.caching=all"),
    "kafka": Target("Kafka", "kafka", f"flush.messages={(1 << 63) - 1}"),
}

FAST = Disk()
CLOUD = Disk(sync_delay_ms=2, mb_per_s=125)
SMALL = Disk(sync_delay_ms=1, writes_per_s=500)
SATURATED = Disk(sync_delay_ms=2, mb_per_s=60)
# Two cores can saturate two of these.
NARROW = Disk(sync_delay_ms=1, mb_per_s=40)
NEW_CLUSTER = Layout(nodes=3, has_warm_up=False)
COMMON = ("latency", "end-to-end", "java-1", "java-24", "librdkafka-6", "librdkafka-2000", "transactions", "commits")
SETUPS = {
    "fast": Setup(FAST, (*COMMON, "large", "readers", "readers-tls", "tls", "topics")),
    "cloud": Setup(CLOUD, (*COMMON, "java-json"), tuple(TARGETS)),
    "saturated": Setup(
        SATURATED,
        ("keys-1-12", "keys-8-12", "keys-8-100"),
        ("chronik", "chronik-journal", "kafka"),
        Layout(has_warm_up=False),
    ),
    "small": Setup(SMALL, ("java-keyed",)),
    # The cost of writes for the table `sizing`.
    "replicated": Setup(FAST, ("java-24",), ("chronik",), Layout(nodes=3)),
    "one-disk": Setup(NARROW, ("sustained",), ("chronik",)),
    "two-disks": Setup(NARROW, ("sustained",), ("chronik",), Layout(disks=2)),
    "failover": Setup(FAST, ("kill-leader", "kill-controller"), layout=NEW_CLUSTER),
}
# The manual has no table of these setups, so they run only if an option selects them.
UNPUBLISHED = ("saturated",)
# The setting of a topic does not apply to the internal topics of transactions and commits. Other rows show its effect on the other two loads.
ONLY_WITH_DEFAULTS = ("transactions", "commits", "end-to-end", "java-json")


def steps(rounds: int) -> Iterator[Step]:
    for number in range(rounds):
        order = -1 if number % 2 else 1
        for load in LOADS:
            for name, setup in SETUPS.items():
                targets = Setup.targets if load in ONLY_WITH_DEFAULTS else setup.targets
                if load in setup.loads:
                    yield from (Step(number, name, load, target) for target in targets[::order])


def sessions(chosen: list[Step]) -> list[list[Step]]:
    """Groups the steps that share their nodes. The limits of a disk can change, so one warm-up serves several setups."""
    groups: dict[object, list[Step]] = {}
    for step in chosen:
        shared = (step.round, step.layout(), TARGETS[step.target].system)
        groups.setdefault(step if LOADS[step.load].needs_new_nodes else shared, []).append(step)
    return list(groups.values())
