"""New nodes of one system on new disks, with limited memory."""

import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import memory_limit
from cloud_disk import Disk, Mounted, mounted
from load import LoadedCluster
from runner.broker import ChronikNode, KafkaNode
from runner.common import await_state, command
from runner.process import chronik_command, free_ports


@dataclass(frozen=True)
class Layout:
    """Several nodes share one disk."""

    nodes: int = 1
    disks: int = 1
    has_warm_up: bool = True


class LimitedChronik(ChronikNode):
    prefix: list[str]

    def join(self, nodes: list[ChronikNode]) -> None:
        # Given listeners have precedence, as for Kafka.
        given = dict(self.settings)
        super().join(nodes)
        self.settings |= given

    def arguments(self) -> list[object]:
        # `--data-dir` has precedence over `log.dirs`.
        directories = self.settings.get("log.dirs", self.folder / self.data_folder)
        return [*self.prefix, *chronik_command(directories, self.settings)]


class LimitedKafka(KafkaNode):
    prefix: list[str]

    def arguments(self) -> list[object]:
        return [*self.prefix, *super().arguments()]


class Nodes(LoadedCluster):
    """A single node also has a listener with TLS, for clients with `tls_settings`."""

    def __init__(self, stack: ExitStack, system: str, count: int, volumes: list[Mounted]) -> None:
        self.stack = stack
        self.volumes = volumes
        self.tls_settings: list[str] = []
        self.idle_sync_times_ms: list[float] = []

        # By default, Kafka keeps the files of a deleted topic for a minute.
        settings = (
            {"log.segment.delete.delay.ms": "100", "log.initial.task.delay.ms": "1000"} if system == "kafka" else {}
        )
        if len(volumes) > 1:
            settings["log.dirs"] = ",".join(str(volume.directory / "data") for volume in volumes)
        super().__init__(system, count, settings, self.new_node, volumes[0].directory / "nodes")

    def new_node(self, *arguments: Any) -> LimitedChronik | LimitedKafka:
        node = LimitedChronik(*arguments) if self.system == "chronik" else LimitedKafka(*arguments)
        node.prefix = memory_limit.new_group(self.stack)
        node.env = {"LD_PRELOAD": str(self.volumes[0].library), "SYNC_DELAY_FILE": str(self.volumes[0].delay_file)}
        # The log of the process is not a part of the load on the disk.
        node.log_path = self.scratch() / "broker.log"
        if self.replicas == 1:
            self.add_tls(node)
        return node

    def scratch(self) -> Path:
        return Path(self.stack.enter_context(tempfile.TemporaryDirectory(prefix="chronik-bench-")))

    def add_tls(self, node: LimitedChronik | LimitedKafka) -> None:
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

        used = {node.port, node.controller_port, node.admin_port}
        port = next(port for port in free_ports(len(used) + 1) if port not in used)
        listeners = f"PLAINTEXT://{node.address},SSL://{node.host}:{port}"
        node.settings |= {
            "listeners": listeners,
            "advertised.listeners": listeners,
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": store,
        }
        if self.system == "kafka":
            node.settings["listeners"] += f",CONTROLLER://{node.host}:{node.controller_port}"
            node.settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT"

        trust = ["ssl.truststore.type=PEM", f"ssl.truststore.location={certificate}"]
        self.tls_settings = [f"bootstrap.servers={node.host}:{port}", "security.protocol=SSL", *trust]

    def use(self, disk: Disk) -> None:
        for volume in self.volumes:
            volume.behave_like(disk)

    def flush(self) -> None:
        """Brings all records into synced segment files."""
        for node in self.nodes if self.system == "chronik" else []:
            urlopen(f"http://{node.admin_address}/flush", data=b"", timeout=120).close()
        for volume in self.volumes:
            volume.sync()

    def written(self) -> list[int]:
        """The write operations and the bytes of all disks."""
        return [sum(counts) for counts in zip(*(volume.written() for volume in self.volumes), strict=True)]

    def context_switches(self) -> dict[Path, int]:
        """The voluntary and involuntary switches of each thread of all nodes."""
        switches = {}
        for node in self.nodes:
            for thread in Path(f"/proc/{node.process.pid}/task").iterdir():
                try:
                    lines = (thread / "status").read_text().splitlines()
                except (FileNotFoundError, ProcessLookupError):
                    continue
                switches[thread] = sum(int(line.split()[1]) for line in lines if "ctxt_switches" in line)
        return switches

    def delete_topic(self, topic: str) -> None:
        """Frees the memory that the records take in the page cache and in the disks."""
        self.run("topic", "delete", "-y", topic)
        data = self.nodes[0].folder / self.nodes[0].data_folder
        await_state(f"the deletion of {topic}", lambda: not any(data.glob(f"{topic}-[0-9]*")), 120, every_s=0.1)

        for volume in self.volumes:
            volume.sync()
            command(["fstrim", volume.directory])


@contextmanager
def started(system: str, layout: Layout, disk: Disk) -> Iterator[Nodes]:
    with ExitStack() as stack:
        volumes = [stack.enter_context(mounted()) for _ in range(layout.disks)]
        for volume in volumes:
            memory_limit.limit_dirty_pages(stack, volume)

        nodes = Nodes(stack, system, layout.nodes, volumes)
        nodes.use(disk)
        nodes.idle_sync_times_ms = volumes[0].sync_times_ms()
        with nodes:
            try:
                yield nodes
            finally:
                # A killed process ends only when its writes have ended.
                nodes.use(Disk())
