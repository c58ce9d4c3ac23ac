"""The Java client and librdkafka as producers, with their default settings unless others are given.

`FixedRate.java` and `librdkafka.py` take BOOTSTRAP TOPIC RATE SECONDS [KEY=VALUE…]. They print `ready` after their first record, and continue at the end of their
input. Finally they print the planned Unix time and the latency in milliseconds of each further record. With a RATE of 0, librdkafka prints the records
per second that it has reached, and their number.
"""

import subprocess
import sys
from collections.abc import Sequence
from functools import cache

from runner.common import CACHE, HERE, REPOSITORY, command
from runner.process import WITH_PARENT
from runner.suites import install_python

NAMES = {"java": "Java", "librdkafka": "librdkafka"}
SOURCES = REPOSITORY / "bench/producers"
CLASSES = CACHE / "bench"
JAVA = ["java", f"-Dlog4j2.configurationFile={HERE}/kafka/log4j2.properties", "-Dlog.level=OFF", "-cp", f"{CLASSES}:{CACHE}/kafka/lib/*"]
PYTHON = str(CACHE / "python/bin/python")
# At a low rate, the optimizing compiler would only take a core from the brokers.
PROGRAMS = {"java": [*JAVA, "-XX:TieredStopAtLevel=1", "FixedRate"], "librdkafka": [PYTHON, str(SOURCES / "librdkafka.py")]}


def install() -> str:
    """Returns the version of librdkafka."""
    install_python()
    command(["javac", "-proc:none", "-d", CLASSES, "-cp", CACHE / "kafka/lib/*", *SOURCES.glob("*.java")])
    return command([PYTHON, "-c", "import confluent_kafka; print(confluent_kafka.libversion()[0])"]).strip()


class Producer:
    """A producer that has written its first record."""

    def __init__(
        self, client: str, bootstrap: str, topic: str, rate: int, seconds: int, settings: Sequence[str] = (), stdin: int = subprocess.DEVNULL
    ) -> None:
        self.client = client
        arguments = [*WITH_PARENT, *PROGRAMS[client], bootstrap, topic, str(rate), str(seconds), *settings]
        self.process = subprocess.Popen(arguments, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        if not self.process.stdout or self.process.stdout.readline() != "ready\n":
            sys.exit(f"the producer of {client} did not start: {self.output()}")

    def output(self) -> str:
        out, error = self.process.communicate()
        if self.process.returncode:
            sys.exit(f"the producer of {self.client} failed: {error}")
        return out

    def samples(self) -> list[tuple[float, float]]:
        rows = (line.split(",") for line in self.output().splitlines())
        return sorted((float(planned), float(latency)) for planned, latency in rows)


@cache
def warm_jvm() -> subprocess.Popen[str]:
    """One for all measurements. On two cores, a new JVM needs half a minute to compile the producer."""
    return subprocess.Popen([*WITH_PARENT, *JAVA, "-Xms1g", "FullRate"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def java_at_full_rate(bootstrap: str, topic: str, seconds: int) -> tuple[float, float]:
    """The records per second, and the number of all records."""
    jvm = warm_jvm()
    print(bootstrap, topic, seconds, file=jvm.stdin, flush=True)
    if not jvm.stdout or not (line := jvm.stdout.readline()):
        sys.exit("the Java producer has failed")
    per_second, records = map(float, line.split())
    return per_second, records
