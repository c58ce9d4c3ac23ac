"""Clients that report while they run: a service with small operations, and an import at full speed.

`service.py` takes BOOTSTRAP TOPIC OPERATION RATE. It prints `ready` with its first planned time, and then the planned
time and the end of each operation, on the monotonic clock. With a RATE of 0, one client works without pauses.
`importer.py` and `Import.java` take BOOTSTRAP TOPIC RECORDS. They print `ready`, and then the acknowledged records so far.
"""

import math
import select
import subprocess
import time
from threading import Thread
from typing import NamedTuple, Self

from harness import Failure, await_state
from harness.process import WITH_PARENT

from benchmarks.clients.real_clients import JAVA, PYTHON, SOURCES, TASK_TIMEOUT_S
from benchmarks.figures import RECORD_BYTES, megabytes

SERVICE_TOPIC = "service"
PARTITIONS = 6
IMPORTERS = {
    "librdkafka": [PYTHON, str(SOURCES / "importer.py")],
    # The optimizing compiler would take a core from the brokers for most of the import.
    "java": [*JAVA, "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "Import"],
}
IMPORT_TIMEOUT_S = 3600


class Sample(NamedTuple):
    planned: float
    ended: float

    @property
    def ms(self) -> float:
        return 1000 * (self.ended - self.planned)


class Application:
    """A client process that is connected. Leaving the context kills it."""

    def __init__(self, *arguments: object) -> None:
        self.process = subprocess.Popen([*WITH_PARENT, *map(str, arguments)], stdout=subprocess.PIPE, text=True)
        assert self.process.stdout
        self.output = self.process.stdout

        has_output = select.select([self.output], [], [], TASK_TIMEOUT_S)[0]
        self.greeting = self.output.readline() if has_output else ""
        if not self.greeting.startswith("ready"):
            self.process.kill()
            raise Failure(f"the client did not start: {arguments}")

        self.reader = Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self) -> None:
        raise NotImplementedError

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()


class Service(Application):
    def __init__(self, bootstrap: str, operation: str, rate: int, topic: str = SERVICE_TOPIC) -> None:
        self.rate = rate
        self.samples: list[Sample] = []
        super().__init__(PYTHON, SOURCES / "service.py", bootstrap, topic, operation, rate)
        self.begin = float(self.greeting.split()[1])

    def read(self) -> None:
        for line in self.output:
            self.samples.append(Sample(*map(float, line.split())))

    def latencies_ms(self, begin: float, end: float) -> list[float]:
        """Of all operations that are planned in this period. Waits for them, because the slowest ones end last."""
        time.sleep(max(end - time.monotonic(), 0))
        expected = math.floor((end - self.begin) * self.rate)

        def is_complete() -> bool:
            if self.process.poll() is not None:
                raise Failure("the service has failed")
            if not self.rate:
                return any(sample.ended >= end for sample in self.samples)
            return (
                sum(round((sample.planned - self.begin) * self.rate) <= expected for sample in self.samples) > expected
            )

        await_state("the responses to the service", is_complete, TASK_TIMEOUT_S, every_s=0.1)
        return [sample.ms for sample in self.samples if begin <= sample.planned < end]


class Import(Application):
    def __init__(self, client: str, bootstrap: str, topic: str, size_mb: int) -> None:
        self.acknowledged_mb = 0.0
        self.end = 0.0
        super().__init__(*IMPORTERS[client], bootstrap, topic, size_mb * 1_000_000 // RECORD_BYTES)
        self.begin = time.monotonic()

    def read(self) -> None:
        for line in self.output:
            self.acknowledged_mb = megabytes(int(line))
            self.end = time.monotonic()

    def await_megabytes(self, size_mb: float) -> None:
        await_state(
            "the import",
            lambda: self.acknowledged_mb >= size_mb or not self.reader.is_alive(),
            IMPORT_TIMEOUT_S,
            every_s=0.1,
        )

    def await_end(self) -> None:
        if self.process.wait(IMPORT_TIMEOUT_S):
            raise Failure("the import has failed")
        self.reader.join()

    def mb_per_s(self) -> float:
        return self.acknowledged_mb / (self.end - self.begin)
