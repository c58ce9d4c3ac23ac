"""The libraries of Kafka 3.0 and ZooKeeper."""

from pathlib import Path

from harness import CACHE, programs

KAFKA3 = CACHE / "kafka3"


def install_kafka3():
    programs.install_jars("kafka3", Path(__file__).with_name("pom.xml"))
