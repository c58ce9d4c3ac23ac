"""New nodes of one system on new disks, with limited memory."""

import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from harness import Node, await_state, command

from benchmarks.limited import memory_limit
from benchmarks.limited.cloud_disk import Disk, Mounted, mounted
from benchmarks.loaded_cluster import LoadedCluster

# With these options, three JVMs fit on two cores. The second variable has precedence over the collector of the start script.
SMALL_JVM = {"KAFKA_HEAP_OPTS": "-Xmx512m -XX:TieredStopAtLevel=1", "_JAVA_OPTIONS": "-XX:-UseG1GC -XX:+UseSerialGC"}


@dataclass(frozen=True)
class Layout:
    """A single node has all disks. Several nodes share one disk, or have one each."""

    nodes: int = 1
    disks: int = 1
    has_warm_up: bool = True
    dirty_bytes: int = memory_limit.DIRTY_BYTES
    has_small_jvm: bool = False
    memory_bytes: int = memory_limit.NODE_BYTES
    # A single node has `journal.dir` on one further disk.
    has_journal_volume: bool = False


class LimitedCluster(LoadedCluster):
    """A single node also has a listener with TLS, for clients with `tls_settings`."""

    def __init__(
        self, stack: ExitStack, system: str, layout: Layout, volumes: list[Mounted], overrides: dict[str, str]
    ) -> None:
        self.stack = stack
        self.layout = layout
        self.volumes = volumes
        self.tls_settings: list[str] = []

        # By default, Kafka keeps the files of a deleted topic for a minute.
        settings = (
            {"log.segment.delete.delay.ms": "100", "log.initial.task.delay.ms": "1000"} if system == "kafka" else {}
        )
        if layout.disks > layout.nodes:
            settings["log.dirs"] = ",".join(str(volume.directory / "data") for volume in volumes[: layout.disks])
        if layout.has_journal_volume:
            assert layout.nodes == 1
            settings["journal.dir"] = str(volumes[-1].directory / "journal")
        super().__init__(system, layout.nodes, settings | overrides)

    def new_node(self, number: int, **options: Any) -> Node:
        volume = self.volume_of(number)
        node: Node = super().new_node(number, folder=volume.directory / f"node{number}", **options)
        node.prefix = memory_limit.new_group(self.stack, self.layout.memory_bytes)
        node.env = {"LD_PRELOAD": str(volume.library), "SYNC_DELAY_FILE": str(volume.delay_file)}
        if self.system == "kafka" and self.layout.has_small_jvm:
            node.env |= SMALL_JVM

        # The log of the process is not a part of the load on the disk.
        node.log_path = self.scratch() / "broker.log"
        if self.layout.nodes == 1:
            self.add_tls(node)
        return node

    def volume_of(self, number: int) -> Mounted:
        return self.volumes[(number - 1) % self.layout.disks]

    def scratch(self) -> Path:
        return Path(self.stack.enter_context(tempfile.TemporaryDirectory(prefix="chronik-bench-")))

    def add_tls(self, node: Node) -> None:
        store = self.scratch() / "store.pem"
        certificate = store.with_name("certificate.pem")
        key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", store]
        command(
            [
                "openssl",
                "req",
                "-x509",
                *key,
                "-subj",
                "/CN=bench",
                "-addext",
                f"subjectAltName=IP:{node.host}",
                "-out",
                certificate,
            ]
        )
        store.write_text(store.read_text() + certificate.read_text())

        node.listeners.append("SSL")
        node.settings |= {
            "advertised.listeners": node.listener_urls(node.listeners),
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": store,
        }
        if self.system == "kafka":
            node.settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT"

        trust = ["ssl.truststore.type=PEM", f"ssl.truststore.location={certificate}"]
        self.tls_settings = [f"bootstrap.servers={node.address_of('SSL')}", "security.protocol=SSL", *trust]

    def use(self, disk: Disk) -> None:
        for volume in self.volumes:
            volume.behave_like(disk)

    def flush(self) -> None:
        """Brings all records into synced segment files."""
        for node in self.nodes:
            node.flush(timeout_s=120)
        for volume in self.volumes:
            volume.sync()

    def written(self) -> list[int]:
        """The write operations and the bytes of all disks."""
        return [sum(counts) for counts in zip(*(volume.written() for volume in self.volumes), strict=True)]

    def bytes_by_disk(self) -> list[int]:
        """The written bytes of each disk."""
        return [volume.written()[1] for volume in self.volumes]

    def context_switches(self) -> dict[Path, int]:
        """The voluntary and involuntary switches of each thread of all nodes."""
        switches = {}
        for node in self.nodes:
            for thread in Path(f"/proc/{node.pid}/task").iterdir():
                try:
                    lines = (thread / "status").read_text().splitlines()
                except FileNotFoundError, ProcessLookupError:
                    continue
                switches[thread] = sum(int(line.split()[1]) for line in lines if "ctxt_switches" in line)
        return switches

    def switches_since(self, before: dict[Path, int]) -> int:
        """`before` is a result of `context_switches`. Threads that have ended meanwhile do not count."""
        return sum(count - before.get(thread, 0) for thread, count in self.context_switches().items())

    def is_in_sync(self) -> bool:
        return not self.json("partition", "list", "--under-replicated")

    def await_preferred_leaders(self) -> None:
        """Waits until all replicas are in sync, and returns the leaderships that a stop has moved."""

        def has_preferred_leaders() -> bool:
            if all(partition["leader"] == partition["replicas"][0] for partition in self.json("partition", "list")):
                return True

            # An election can fail shortly after a start, and is then repeated.
            self.attempt("partition", "elect", "-y")
            return False

        await_state("all replicas in sync", self.is_in_sync, 120, every_s=0.5)
        await_state("the preferred leaders", has_preferred_leaders, 120, every_s=0.5)

    def delete_topic(self, topic: str) -> None:
        """Frees the memory that the records take in the page cache and in the disks."""
        self.run("topic", "delete", "-y", topic)
        data = self.nodes[0].data
        await_state(f"the deletion of {topic}", lambda: not any(data.glob(f"{topic}-[0-9]*")), 120, every_s=0.1)

        for volume in self.volumes:
            volume.sync()
            command(["fstrim", volume.directory])


@contextmanager
def started(
    system: str, layout: Layout, disk: Disk, overrides: dict[str, str] | None = None
) -> Iterator[LimitedCluster]:
    with ExitStack() as stack:
        volumes = [stack.enter_context(mounted()) for _ in range(layout.disks + layout.has_journal_volume)]
        for volume in volumes:
            memory_limit.limit_dirty_pages(stack, volume, layout.dirty_bytes)

        nodes = LimitedCluster(stack, system, layout, volumes, overrides or {})
        nodes.use(disk)
        with nodes:
            try:
                yield nodes
            finally:
                # A killed process ends only when its writes have ended.
                nodes.use(Disk())
