"""A single broker under test, started and killed any number of times with the same data and port."""

from pathlib import Path

from harness import KafkaNode, Node
from harness.host_cluster import FAULT_TESTS

SETTINGS = FAULT_TESTS | {"offsets.topic.replication.factor": "1"}
FLUSH_TIMEOUT_S = 10


class Chronik(Node):
    """`folder` is for log output, on the machine's own disk; `data` is on the disk that the faults affect."""

    def __init__(self, folder, data, settings=None, env=None):
        super().__init__(folder, settings=SETTINGS | (settings or {}), data=data, env=env)

    def flush(self, timeout_s=FLUSH_TIMEOUT_S):
        super().flush(timeout_s)

    def forget_peak(self):
        """Resets `memory("VmHWM")`."""
        Path(f"/proc/{self.pid}/clear_refs").write_text("5")


class Kafka(KafkaNode):
    """Its metadata log is on the machine's own disk; only the records are on the disk that the faults affect."""

    def __init__(self, folder, data, settings=None, env=None):
        super().__init__(folder, settings=SETTINGS | (settings or {}), data=data / "data", env=env)
        self.settings["metadata.log.dir"] = self.home / "metadata"


TARGETS = {"chronik": Chronik, "kafka": Kafka}
