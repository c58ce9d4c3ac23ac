"""The cases of `bench/shared`: the disturbances of a small service on three nodes."""

import math
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from harness import KafkaNode, Node, await_state

from benchmarks import programs
from benchmarks.clients.applications import IMPORT_TIMEOUT_S, PARTITIONS, SERVICE_TOPIC, Import, Service
from benchmarks.disturbances import steal_seconds
from benchmarks.figures import Figures, percentiles
from benchmarks.limited.cloud_disk import Disk
from benchmarks.limited.cluster import Layout, LimitedCluster
from benchmarks.measured_cluster import MIB
from benchmarks.shared.progress import Ticker

LAYOUT = Layout(nodes=3, disks=3, dirty_bytes=80_000_000, has_small_jvm=True)
# Operations per second. A transaction has several requests, and the cores must not become the limit.
RATES = {"records": 100, "commits": 100, "transactions": 30}
IMPORT_TOPIC = "import"
WARM_UP_S = {"chronik": 1, "kafka": 15}
WARM_UP_MB = 50
# The service runs for this time before a case begins.
LEAD_S = 2
QUIET_S = 10
SLOW_SYNC_MS = 300
# The time in which a cluster may react to the slow disk.
REACTION_S = 15
# A shorter time with a normal latency is no recovery.
RECOVERED_S = 3
STEADY_TOPIC = "steady"
# Large records per second, which make 8 MB/s.
STEADY_RATE = 40
STEADY_COMMIT_RATE = 10
# In each round of the jitter, a disk without limits has these syncs for these seconds.
JITTER = [(Disk(sync_delay_ms=25), 0.6), (Disk(sync_delay_ms=1), 2.4)]
JITTER_ROUNDS = 10


@dataclass(frozen=True)
class Variant:
    """The options that change the figures. The defaults are those of the published table."""

    operation: str = "records"
    neighbor: str = "librdkafka"
    import_mb: int = 500
    disk_rate: int = 25
    slow_seconds: int = 30
    victim: str = "other"
    caching: str = "none"
    override: Sequence[str] = ()

    @property
    def disk(self) -> Disk:
        return Disk(sync_delay_ms=2, mb_per_s=self.disk_rate)

    def settings(self) -> dict[str, str]:
        caching = {"write.caching": "all"} if self.caching == "cluster" else {}
        return {"min.insync.replicas": "2"} | caching | dict(setting.split("=", 1) for setting in self.override)


@dataclass
class SharedCluster:
    nodes: LimitedCluster
    variant: Variant
    explains_import: bool
    has_import_topic: bool = False

    def warm_up(self) -> None:
        self.nodes.create_topic(SERVICE_TOPIC, PARTITIONS)
        self.renew_import_topic()
        with Service(self.nodes.bootstrap, self.variant.operation, 2 * RATES[self.variant.operation]) as service:
            service.latencies_ms(service.begin, service.begin + WARM_UP_S[self.nodes.system])

        self.fill(min(WARM_UP_MB, self.variant.import_mb))
        self.nodes.delete_topic(IMPORT_TOPIC)
        self.has_import_topic = False

    def fill(self, size_mb: int) -> None:
        with Import(self.variant.neighbor, self.nodes.bootstrap, IMPORT_TOPIC, size_mb) as neighbor:
            neighbor.await_end()

    def renew_import_topic(self) -> None:
        if self.has_import_topic:
            self.nodes.delete_topic(IMPORT_TOPIC)

        settings = [("write.caching", "all")] if self.variant.caching == "import" else []
        self.nodes.create_topic(IMPORT_TOPIC, PARTITIONS, settings)
        self.has_import_topic = True

    def settle(self) -> None:
        """Ends the effects of earlier loads. The disks keep their limits, because a node can adapt to their rate."""
        self.nodes.await_preferred_leaders()
        self.nodes.flush()
        for node in self.nodes.nodes:
            # Resets the peak of the resident memory.
            Path(f"/proc/{node.pid}/clear_refs").write_text("5")

    def measure(self, case: str) -> Figures:
        begin = time.monotonic()
        stolen = steal_seconds()
        figures = CASES[case](self)

        steal = 100 * (steal_seconds() - stolen) / (time.monotonic() - begin) / (os.cpu_count() or 1)
        peak_mb = max(node.memory("VmHWM") / MIB for node in self.nodes.nodes)
        return figures | {"peak_mb": peak_mb, "steal_percent": steal}

    @contextmanager
    def service(self) -> Iterator[Service]:
        with Service(self.nodes.bootstrap, self.variant.operation, RATES[self.variant.operation]) as service:
            service.latencies_ms(service.begin, service.begin + LEAD_S)
            yield service

    def victims(self) -> list[Node]:
        controller = self.nodes.json("cluster", "status")["leader"]
        wants_controller = self.variant.victim == "controller"
        return [node for node in self.nodes.nodes if (node.number == controller) == wants_controller]

    def explain(self) -> None:
        if self.nodes.system != "chronik":
            return

        for words in (["cluster", "health"], ["why", "latency", "--console", self.nodes.admin_urls[0]]):
            command = [str(programs.SERVER), "-b", self.nodes.bootstrap, "-f", "table", *words]
            done = subprocess.run(command, capture_output=True, text=True, check=False)
            print(f"$ chronik {' '.join(words)}\n{done.stdout}{done.stderr}", file=sys.stderr)

    def run_import(self, service: Service | None) -> Import:
        with (
            Import(self.variant.neighbor, self.nodes.bootstrap, IMPORT_TOPIC, self.variant.import_mb) as neighbor,
            Ticker(self.nodes.volumes, service, neighbor),
        ):
            if service and self.explains_import:
                neighbor.await_megabytes(self.variant.import_mb / 2)
                self.explain()
            neighbor.await_end()
        return neighbor


def latency(service: Service, begin: float, end: float) -> Figures:
    times_ms = service.latencies_ms(begin, end)
    return percentiles(times_ms) | {"max_ms": max(times_ms)}


def quiet(cluster: SharedCluster) -> Figures:
    cluster.settle()
    with cluster.service() as service, Ticker(cluster.nodes.volumes, service):
        begin = time.monotonic()
        return latency(service, begin, begin + QUIET_S)


def import_alone(cluster: SharedCluster) -> Figures:
    cluster.renew_import_topic()
    cluster.settle()
    return {"mb_per_s": cluster.run_import(None).mb_per_s()}


def import_beside_service(cluster: SharedCluster) -> Figures:
    cluster.renew_import_topic()
    cluster.settle()
    with cluster.service() as service:
        neighbor = cluster.run_import(service)
        return latency(service, neighbor.begin, neighbor.end) | {"mb_per_s": neighbor.mb_per_s()}


def rebuild(cluster: SharedCluster) -> Figures:
    nodes = cluster.nodes
    if not cluster.has_import_topic:
        cluster.renew_import_topic()
        cluster.fill(cluster.variant.import_mb)
    cluster.settle()

    victim = cluster.victims()[-1]
    nodes.stop(victim)
    await_state("the stopped node out of sync", lambda: not nodes.is_in_sync(), 60, every_s=0.2)
    shutil.rmtree(victim.folder)
    victim.folder.mkdir()
    if isinstance(victim, KafkaNode):
        # The formatting is not a part of the rebuild.
        victim.format()
    nodes.volume_of(victim.number).sync()

    with cluster.service() as service, Ticker(nodes.volumes, service):
        print(f"node {victim.number} starts with an empty disk", file=sys.stderr)
        begin = time.monotonic()
        victim.ready_timeout_s = IMPORT_TIMEOUT_S
        victim.start()
        await_state("the rebuild", nodes.is_in_sync, IMPORT_TIMEOUT_S, every_s=0.5)

        end = time.monotonic()
        return latency(service, begin, end) | {"seconds": end - begin}


def jitter(cluster: SharedCluster) -> Figures:
    """The latency of a heavy topic far below the limit of the disks, which light writes must not raise."""
    nodes = cluster.nodes
    nodes.create_topic(STEADY_TOPIC, PARTITIONS)
    cluster.settle()
    volume = nodes.volume_of(cluster.victims()[0].number)
    nodes.use(Disk(sync_delay_ms=1))

    with (
        Service(nodes.bootstrap, "commits", STEADY_COMMIT_RATE),
        Service(nodes.bootstrap, "large-records", STEADY_RATE, STEADY_TOPIC) as producer,
        Ticker(nodes.volumes, producer),
    ):
        time.sleep(LEAD_S)
        begin = time.monotonic()
        for disk, seconds in JITTER * JITTER_ROUNDS:
            volume.behave_like(disk)
            time.sleep(seconds)
        figures = latency(producer, begin, time.monotonic())

    nodes.delete_topic(STEADY_TOPIC)
    nodes.use(cluster.variant.disk)
    return figures


def slow_disk(cluster: SharedCluster) -> Figures:
    cluster.settle()
    victim = cluster.victims()[0]
    seconds = cluster.variant.slow_seconds

    with cluster.service() as service:
        print(f"the syncs of node {victim.number} take {SLOW_SYNC_MS} ms", file=sys.stderr)
        cluster.nodes.volume_of(victim.number).behave_like(replace(cluster.variant.disk, sync_delay_ms=SLOW_SYNC_MS))
        onset = time.monotonic()
        with Ticker(cluster.nodes.volumes, service):
            figures = latency(service, onset + REACTION_S, onset + seconds)

        cluster.explain()
        return figures | {"recovery_s": recovery_s(service, onset, seconds)}


def recovery_s(service: Service, onset: float, seconds: int) -> float:
    """The end of the last second in which over a tenth of the operations were slow. Infinite without a recovery."""

    def is_slow(second: int) -> bool:
        times_ms = service.latencies_ms(onset + second, onset + second + 1)
        return sum(ms > SLOW_SYNC_MS / 3 for ms in times_ms) > len(times_ms) / 10

    end = max((second + 1 for second in range(seconds) if is_slow(second)), default=0)
    return end if end <= seconds - RECOVERED_S else math.inf


# In the order of a round. The rebuild copies the records of the import, and the slow disk stays slow.
CASES: dict[str, Callable[[SharedCluster], Figures]] = {
    "quiet": quiet,
    "import-alone": import_alone,
    "import": import_beside_service,
    "rebuild": rebuild,
    "jitter": jitter,
    "slow-disk": slow_disk,
}
