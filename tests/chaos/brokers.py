"""The broker under test, started and killed any number of times with the same data and port."""

import os
import subprocess
import urllib.request
from pathlib import Path

from rig import KAFKA_SH, Failure, SetupError
from runner.process import Process, chronik_command, free_ports

FLUSH_TIMEOUT_S = 10


class Broker(Process):
    """`folder` is for log output, on the machine's own disk; `data` is on the disk that the faults affect."""

    OVERRIDES = {"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "4", "offsets.topic.replication.factor": "1",
                 "auto.create.topics.enable": "false"}
    can_flush = False

    def __init__(self, folder, data, overrides=None, env=None):
        super().__init__(folder, env)
        self.data = data
        self.overrides = {**self.OVERRIDES, **(overrides or {})}
        self.port, self.other_port = free_ports(2)
        self.bootstrap = self.address = f"127.0.0.1:{self.port}"
        self.admin_address = f"127.0.0.1:{self.other_port}"

    def flush(self):
        """Writes all records to segment files, if the broker supports it. Raises OSError if it does not respond."""


class Chronik(Broker):
    can_flush = True

    def arguments(self):
        overrides = {"listeners": f"PLAINTEXT://{self.bootstrap}", "admin.listener": f"127.0.0.1:{self.other_port}", **self.overrides}
        return chronik_command(self.data, overrides)

    def flush(self):
        request = urllib.request.Request(f"http://127.0.0.1:{self.other_port}/flush", method="POST")
        with urllib.request.urlopen(request, timeout=FLUSH_TIMEOUT_S) as response:
            response.read()

    def memory(self, field):
        """Bytes of memory: `VmRSS` now, `VmHWM` at most since `forget_peak`."""
        for line in Path(f"/proc/{self.process.pid}/status").read_text().splitlines():
            if line.startswith(field):
                return int(line.split()[1]) << 10
        raise Failure(f"no {field}: the broker has exited:\n{self.tail()}")

    def forget_peak(self):
        Path(f"/proc/{self.process.pid}/clear_refs").write_text("5")


class Kafka(Broker):
    """Apache Kafka. Its metadata log is on the machine's own disk; only the records are on the disk that the faults affect."""

    ready_text = "Kafka Server started"

    def arguments(self):
        kafka = self.folder / "kafka"
        if not kafka.exists():
            self.format(kafka)
        return [KAFKA_SH, "run", kafka]

    def format(self, kafka):
        overrides = {**self.overrides, "log.dirs": self.data / "data", "metadata.log.dir": kafka / "metadata"}
        done = subprocess.run([KAFKA_SH, "format", str(self.port), kafka, *(f"{k}={v}" for k, v in overrides.items())],
                              env={**os.environ, "CONTROLLER_PORT": str(self.other_port)}, stderr=subprocess.PIPE, text=True)
        if done.returncode:
            raise SetupError(f"Kafka's storage was not formatted: {done.stderr}")


TARGETS = {"chronik": Chronik, "kafka": Kafka}
