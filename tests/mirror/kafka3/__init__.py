"""The libraries of Kafka 3.0 and ZooKeeper."""

from pathlib import Path

from runner.common import CACHE, command, need, once

KAFKA3 = CACHE / "kafka3"


def install_kafka3():
    need("mvn", "Apache Maven (Debian package maven)")
    pom = Path(__file__).with_name("pom.xml")
    once(
        "kafka3",
        [pom],
        lambda: command(["mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", f"-DoutputDirectory={KAFKA3}"]),
    )
