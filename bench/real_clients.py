"""The Java client and librdkafka as producers, with their default settings unless others are given.

The programs in `producers` take BOOTSTRAP TOPIC RATE SECONDS [KEY=VALUE…]. They print `ready` after their first record, and continue at the end of their
input. Finally they print the planned Unix time and the latency in milliseconds of each further record. With a RATE of 0, librdkafka prints the records
per second that it has reached, and their number.
"""

import re
import subprocess
import sys
from collections.abc import Sequence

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
PERF_TEST_RECORDS_PER_S = 100_000
# As in the programs.
RECORD_BYTES = 1000


def install() -> str:
    """Returns the version of librdkafka."""
    install_python()
    command(["javac", "-proc:none", "-d", CLASSES, "-cp", CACHE / "kafka/lib/*", SOURCES / "FixedRate.java"])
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


def latencies(bootstrap: str, topic: str, rate: int, seconds: int) -> dict[str, float]:
    """The percentiles of both clients, after a second of warm-up."""
    result: dict[str, float] = {}
    for client in NAMES:
        measured = sorted(latency for _, latency in Producer(client, bootstrap, topic, rate, 1 + seconds).samples()[rate:])
        result |= {f"{client}_p{rank}": measured[len(measured) * rank // 100] for rank in (50, 99)}
    return result


def perf_test(bootstrap: str, topic: str, records: int) -> float:
    """The records per second of `kafka-producer-perf-test`. The first third is its warm-up."""
    options = ["--num-records", records, "--warmup-records", records // 3, "--record-size", RECORD_BYTES, "--throughput", -1]
    tool = [*JAVA, "-Duser.language=en", "org.apache.kafka.tools.ProducerPerformance"]
    out = command([*tool, "--bootstrap-server", bootstrap, "--topic", topic, *map(str, options)])
    steady = re.search(rf"^{records} records sent.*^\d+ steady state records sent, ([\d.]+) records/sec", out, re.MULTILINE | re.DOTALL)
    if not steady:
        sys.exit(f"kafka-producer-perf-test has not written all records: {out}")
    return float(steady[1])


def throughputs(bootstrap: str, topic: str, seconds: int) -> dict[str, float]:
    """The records per second of `kafka-producer-perf-test` and of librdkafka."""
    java = perf_test(bootstrap, topic, PERF_TEST_RECORDS_PER_S * seconds)
    return {"java": java, "librdkafka": float(Producer("librdkafka", bootstrap, topic, 0, seconds).output().split()[0])}
