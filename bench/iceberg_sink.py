"""The baseline of `bench/iceberg`: Kafka Connect with Iceberg's sink, which writes one topic to a table in a folder."""

import json
import subprocess
import sys
from pathlib import Path

import rig
from runner.common import await_state

DEADLINE_S = 180


class Sink:
    """One worker with one task. Its JVM has the options of Kafka's `connect-standalone.sh`."""

    def __init__(self, libraries: Path, folder: Path, bootstrap: str, topic: str) -> None:
        folder.mkdir()
        self.metadata, self.log = folder / "warehouse/bench/sink/metadata", folder / "log"
        worker = {
            "bootstrap.servers": bootstrap,
            "listeners": f"http://127.0.0.1:{rig.free_port()}",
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
        command = [
            "java",
            "-Xms256M",
            "-Xmx2G",
            "-XX:+UseG1GC",
            "-XX:MaxGCPauseMillis=20",
            "-XX:InitiatingHeapOccupancyPercent=35",
            "-XX:MaxInlineLevel=15",
            "-cp",
            f"{libraries}/*",
            "org.apache.kafka.connect.cli.ConnectStandalone",
            "worker.properties",
            "connector.properties",
        ]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(command, cwd=folder, stdout=log, stderr=log)
        rig.STARTED.append(self.process)

    def rows(self) -> int:
        try:
            version = (self.metadata / "version-hint.text").read_text()
            snapshots = json.loads((self.metadata / f"v{version}.metadata.json").read_text())["snapshots"]
        except FileNotFoundError:
            return 0
        return max((int(snapshot["summary"]["total-records"]) for snapshot in snapshots), default=0)

    def await_rows(self, count: int) -> None:
        def progress() -> str:
            return f"the sink has {self.rows()} of {count} rows:\n{self.log.read_text()[-4000:]}"

        await_state(progress, lambda: self.rows() >= count or self.process.poll() is not None, DEADLINE_S, every_s=0.2)
        if self.process.poll() is not None:
            sys.exit(progress())
