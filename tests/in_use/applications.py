"""Starts and stops applications, and reads what they have reported.

Each run of an application has a folder. The test writes the file `settings`, and later creates `stop`. The application appends lines to
`journal`: `started` when it has a client, `record KEY NUMBER` for each acknowledged or received record, `failed REASON`, and `stopped`
when it has closed the client.
"""

import shutil
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal, NamedTuple

from harness import CACHE, Failure
from harness.installation import install_python
from harness.programs import LIBRARIES, Program, compile_java, java_command
from sites import PASSWORD, Site

HERE = Path(__file__).resolve().parent
CLASSES = CACHE / "in_use/classes"
# This environment has Confluent's serializers.
PYTHON = CACHE / "schemas/python/bin/python"
# Each run of a producer has its own range of numbers.
NUMBERS_PER_RUN = 10**9


class Record(NamedTuple):
    key: str
    number: int


@dataclass
class Run:
    """An application from one start to its end."""

    folder: Path
    program: Program
    records: list[Record] = field(default_factory=list)
    has_started: bool = False
    has_ended: bool = False
    bytes_read: int = 0

    def read_journal(self) -> None:
        # A program that has ended has written all its lines before.
        was_alive = self.program.alive()
        with (self.folder / "journal").open("rb") as journal:
            journal.seek(self.bytes_read)
            lines = [line for line in journal.read().splitlines(keepends=True) if line.endswith(b"\n")]
        self.bytes_read += sum(map(len, lines))

        for line in lines:
            match line.decode().split():
                case ["record", key, number]:
                    self.records.append(Record(key, int(number)))
                case ["started"]:
                    self.has_started = True
                case ["stopped"]:
                    self.has_ended = True
                case _:
                    raise Failure(f"{self.folder.name} {line.decode()}{self.program.tail()}")

        if not was_alive and not self.has_ended:
            self.program.check_alive()


@dataclass
class Application:
    """`group` is empty for a producer. `properties` are the client settings that differ from the defaults, besides the login."""

    name: str
    library: Literal["java", "librdkafka"]
    role: Literal["producer", "consumer", "worker", "streams"]
    user: str
    topic: str
    group: str = ""
    properties: dict[str, str] = field(default_factory=dict)
    runs: list[Run] = field(default_factory=list)

    @property
    def is_running(self) -> bool:
        return bool(self.runs) and not self.runs[-1].has_ended

    @property
    def records(self) -> list[Record]:
        return [record for run in self.runs for record in run.records]

    def request_stop(self) -> None:
        (self.runs[-1].folder / "stop").touch()


class Host:
    """The machine of the applications. Those in Java share one JVM, which starts each run that appears in `folder`."""

    def __init__(self, folder: Path, records_per_s: int) -> None:
        self.folder = folder
        self.records_per_s = records_per_s
        self.runs: list[Run] = []

        folder.mkdir()
        self.jvm = Program(folder / "jvm", java_command("256m", [CLASSES, LIBRARIES / "*"], "Host", [folder]))
        # A killed JVM leaves the library of RocksDB behind.
        self.jvm.env["ROCKSDB_SHAREDLIB_DIR"] = str(self.jvm.folder)

    def start(self, application: Application, site: Site) -> None:
        assert not application.is_running, application.name
        folder = self.folder / f"{application.name}-{len(application.runs) + 1}"
        folder.mkdir()
        (folder / "journal").touch()

        settings = {
            "role": application.role,
            "topic": application.topic,
            "group": application.group,
            "user": application.user,
            "password": PASSWORD,
            "registry": site.registry,
            "first_number": len(application.runs) * NUMBERS_PER_RUN + 1,
            "records_per_s": self.records_per_s,
            "state": self.folder / "state",
            "client.bootstrap.servers": ",".join(site.login_addresses),
            **{f"client.{key}": value for key, value in application.properties.items()},
        }
        (folder / "settings").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))

        if application.library == "java":
            (folder / "start").touch()
            program = self.jvm
        else:
            program = Program(folder, [PYTHON, "-B", HERE / "librdkafka_application.py"])
        if not program.alive():
            program.launch()

        run = Run(folder, program)
        application.runs.append(run)
        self.runs.append(run)

    def kill(self) -> None:
        """Kills all applications, and deletes the local state of Kafka Streams."""
        for run in self.runs:
            run.program.kill()
            run.has_ended = True
        shutil.rmtree(self.folder / "state", ignore_errors=True)


def install() -> None:
    install_python(HERE.parent / "schemas/requirements.txt", "schemas/python")
    compile_java("in_use", sorted((HERE / "java").glob("*.java")))
