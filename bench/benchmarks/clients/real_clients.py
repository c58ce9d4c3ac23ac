"""The Java client and librdkafka, with their default settings unless others are given.

`FixedRate.java` and `librdkafka.py` take BOOTSTRAP TOPIC RATE SECONDS [KEY=VALUE…]. They print `ready` after their first record, and continue at the end of their
input. Finally they print the planned Unix time and the latency in milliseconds of each further record. With a RATE of 0, librdkafka prints the number of
acknowledged records, and then their rate in each second. `Task.java` has the other loads of the Java client.
"""

import select
import subprocess
import sys
from collections.abc import Sequence
from functools import cache
from pathlib import Path

from harness import CACHE, command
from harness.installation import install_python
from harness.paths import CLIENTS
from harness.process import WITH_PARENT

NAMES = {"java": "Java", "librdkafka": "librdkafka"}
SOURCES = Path(__file__).resolve().with_name("producers")
CLASSES = CACHE / "bench"
JAVA = [
    "java",
    f"-Dlog4j2.configurationFile={CLIENTS}/kafka/log4j2.properties",
    "-Dlog.level=OFF",
    "-cp",
    f"{CLASSES}:{CACHE}/kafka/lib/*",
]
PYTHON = str(CACHE / "python/bin/python")
TASK_TIMEOUT_S = 300
# At a low rate, the optimizing compiler would only take a core from the brokers.
PROGRAMS = {
    "java": [*JAVA, "-XX:TieredStopAtLevel=1", "FixedRate"],
    "librdkafka": [PYTHON, str(SOURCES / "librdkafka.py")],
}


def install() -> str:
    """Returns the version of librdkafka."""
    install_python()
    command(["javac", "-proc:none", "-d", CLASSES, "-cp", CACHE / "kafka/lib/*", *SOURCES.glob("*.java")])
    return command([PYTHON, "-c", "import confluent_kafka; print(confluent_kafka.libversion()[0])"]).strip()


class Producer:
    """A producer that has written its first record."""

    def __init__(
        self,
        client: str,
        bootstrap: str,
        topic: str,
        rate: int,
        seconds: int,
        settings: Sequence[str] = (),
        stdin: int = subprocess.DEVNULL,
    ) -> None:
        self.client = client
        arguments = [*WITH_PARENT, *PROGRAMS[client], bootstrap, topic, str(rate), str(seconds), *settings]
        self.process = subprocess.Popen(
            arguments, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
        )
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
    return subprocess.Popen(
        [*WITH_PARENT, *JAVA, "-Xms1g", "Task"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    )


def in_warm_jvm(*task: object) -> list[float]:
    """Runs a task of `Task.java`, and returns its numbers."""
    jvm = warm_jvm()
    assert jvm.stdout
    print(*task, file=jvm.stdin, flush=True)

    # A consumer would wait for a crashed broker without end.
    has_output = select.select([jvm.stdout], [], [], TASK_TIMEOUT_S)[0]
    line = jvm.stdout.readline() if has_output else ""
    if not line:
        jvm.kill()
        jvm.wait()
        warm_jvm.cache_clear()
        sys.exit(f"the Java client has failed in the task {task[0]}")
    return [float(word) for word in line.split()]


def is_jvm_running() -> bool:
    return warm_jvm.cache_info().currsize > 0
