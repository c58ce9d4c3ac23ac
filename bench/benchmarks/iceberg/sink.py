"""The baseline of `bench/iceberg`: Kafka Connect with Iceberg's sink, which writes one topic to a table in a folder."""

import json
import sys
from pathlib import Path

from harness import Process, await_state, free_ports

DEADLINE_S = 180


class Sink(Process):
    """One worker with one task. Its JVM has the options of Kafka's `connect-standalone.sh`."""

    def __init__(self, libraries: Path, folder: Path, bootstrap: str, topic: str) -> None:
        super().__init__(folder)
        self.libraries = libraries
        self.metadata = folder / "warehouse/bench/sink/metadata"
        worker = {
            "bootstrap.servers": bootstrap,
            "listeners": f"http://127.0.0.1:{free_ports(1)[0]}",
            "plugin.discovery": "service_load",
            "offset.storage.file.filename": folder / "offsets",
            "offset.flush.interval.ms": 1000,
            "consumer.isolation.level": "read_committed",
            "key.converter": "org.apache.kafka.connect.converters.ByteArrayConverter",
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter.schemas.enable": "false",
        }
        connector = {
            "name": "sink",
            "connector.class": "org.apache.iceberg.connect.IcebergSinkConnector",
            "topics": topic,
            "iceberg.tables": "bench.sink",
            "iceberg.tables.auto-create-enabled": "true",
            "iceberg.control.commit.interval-ms": 5000,
            "iceberg.catalog.type": "hadoop",
            "iceberg.catalog.warehouse": (folder / "warehouse").as_uri(),
        }
        for name, settings in ("worker", worker), ("connector", connector):
            (folder / f"{name}.properties").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))

    def arguments(self) -> list[str]:
        return [
            "java",
            "-Xms256M",
            "-Xmx2G",
            "-XX:+UseG1GC",
            "-XX:MaxGCPauseMillis=20",
            "-XX:InitiatingHeapOccupancyPercent=35",
            "-XX:MaxInlineLevel=15",
            "-cp",
            f"{self.libraries}/*",
            "org.apache.kafka.connect.cli.ConnectStandalone",
            "worker.properties",
            "connector.properties",
        ]

    def rows(self) -> int:
        try:
            version = (self.metadata / "version-hint.text").read_text()
            snapshots = json.loads((self.metadata / f"v{version}.metadata.json").read_text())["snapshots"]
        except FileNotFoundError:
            return 0
        return max((int(snapshot["summary"]["total-records"]) for snapshot in snapshots), default=0)

    def await_rows(self, count: int) -> None:
        def progress() -> str:
            return f"the sink has {self.rows()} of {count} rows:\n{self.tail()}"

        await_state(progress, lambda: self.rows() >= count or not self.alive(), DEADLINE_S, every_s=0.2)
        if not self.alive():
            sys.exit(progress())
