"""A node of Apache Kafka, the reference for client-visible behavior."""

import os
import uuid
from base64 import urlsafe_b64encode
from collections.abc import Sequence
from pathlib import Path
from signal import SIGTERM

from .errors import SetupError
from .installation import command
from .node import Node
from .paths import KAFKA_SH


def kafka_id(number: int) -> str:
    """Kafka reserves the small IDs."""
    return urlsafe_b64encode(uuid.UUID(int=1 << 64 | number).bytes).decode().rstrip("=")


class KafkaNode(Node):
    """It is broker and controller, and has no admin listener. The first start formats its storage."""

    ready_text = "Kafka Server started"
    clean_exits = (128 + SIGTERM,)

    @property
    def home(self) -> Path:
        """The folder of `kafka.sh`."""
        return self.folder / "kafka"

    @property
    def quorum(self) -> list[Node]:
        return self.voters or [self]

    def default_data(self) -> Path:
        return self.home / "data"

    def derived_settings(self) -> dict[str, object]:
        return {
            "node.id": self.number,
            "log.dirs": self.data,
            "listeners": self.listener_urls([*self.listeners, "CONTROLLER"]),
            "advertised.listeners": self.listener_urls(self.listeners),
            "controller.quorum.bootstrap.servers": ",".join(node.address_of("CONTROLLER") for node in self.quorum),
            "share.coordinator.state.topic.replication.factor": len(self.quorum),
            "share.coordinator.state.topic.min.isr": min(len(self.quorum), 2),
        }

    def properties(self) -> list[str]:
        return [f"{key}={value}" for key, value in self.all_settings().items()]

    def format(self) -> None:
        if not (self.is_broker and self.is_controller):
            raise SetupError("the harness runs Kafka only with nodes that are both broker and controller")

        voters = (
            f"{node.number}@{node.address_of('CONTROLLER')}:{kafka_id(node.controller_port)}" for node in self.quorum
        )
        variables = {
            "CONTROLLER_PORT": str(self.controller_port),
            "CLUSTER_ID": kafka_id(self.quorum[0].port),
            "CONTROLLERS": ",".join(voters),
        }
        command([KAFKA_SH, "format", self.port, self.home, *self.properties()], env=os.environ | self.env | variables)

    def launch(self) -> None:
        if self.home.exists():
            # Later lines have precedence, so changed settings take effect.
            with (self.home / "server.properties").open("a") as file:
                file.writelines(f"{line}\n" for line in self.properties())
        else:
            self.format()
        super().launch()

    def arguments(self) -> Sequence[object]:
        return [KAFKA_SH, "run", self.home]

    def flush(self, timeout_s: float = 0) -> None:
        """Kafka has no journal: its records are always in segment files."""
