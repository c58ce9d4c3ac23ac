"""Installation of clients into the cache that suites and clones share."""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from .errors import SetupError
from .paths import CACHE, CLIENTS, KAFKA_SH, REPOSITORY, TESTS

INSTALL_TIMEOUT_S = 900
PYTHON = CACHE / "python/bin/python"
JAVA_CLASSES = CACHE / "java/classes"
# Runs a class of tests/clients/java, with Kafka's libraries.
JAVA = [
    "java",
    "-Xmx256m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-Dlog.level=ERROR",
    f"-Dlog4j2.configurationFile={CLIENTS / 'kafka/log4j2.properties'}",
    "-cp",
    f"{JAVA_CLASSES}:{CACHE / 'kafka/lib'}/*",
]


def need(program: str, what: str) -> None:
    if shutil.which(program) is None:
        raise SetupError(f"`{program}` is not installed: {what}")


def command(
    arguments: Iterable[object],
    *,
    cwd: Path | None = None,
    env: Mapping[str, str] | None = None,
    timeout: float | None = INSTALL_TIMEOUT_S,
) -> str:
    """Runs a step of an installation or a setup, and returns its output."""
    words = [str(word) for word in arguments]
    done = subprocess.run(
        words,
        cwd=cwd,
        env=env,
        timeout=timeout,
        check=False,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    if done.returncode:
        raise SetupError(f"`{' '.join(words)}` failed:\n{done.stdout[-4000:]}")
    return done.stdout


def fingerprint(paths: Iterable[Path]) -> str:
    digest = hashlib.sha256()
    for path in sorted(paths):
        digest.update(path.name.encode() + b"\0" + path.read_bytes())
    return digest.hexdigest()


def once(name: str, paths: Iterable[Path], install: Callable[[], object]) -> None:
    """Runs `install` unless it succeeded before with the same content of `paths`. It first deletes `CACHE / name`."""
    stamp = CACHE / f"{name}.stamp"
    stamp.parent.mkdir(parents=True, exist_ok=True)
    wanted = fingerprint(paths)

    # Suites that run in parallel can need the same programs.
    with stamp.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if stamp.exists() and stamp.read_text() == wanted:
            return

        # Clones share the cache. No class or library of other sources may remain, also after an interruption.
        stamp.unlink(missing_ok=True)
        shutil.rmtree(CACHE / name, ignore_errors=True)
        install()
        stamp.write_text(wanted)


@dataclass(frozen=True)
class Python:
    """A virtual environment with the packages of `requirements`, in `CACHE / name`."""

    requirements: Path
    name: str

    def install(self) -> Path:
        """Returns its interpreter."""
        interpreter = CACHE / self.name / "bin/python"

        def build() -> None:
            command([sys.executable, "-m", "venv", "--clear", CACHE / self.name])
            pip = [interpreter, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
            command([*pip, "-r", self.requirements])

        once(self.name, [self.requirements, REPOSITORY / ".python-version"], build)
        return interpreter


# pytest and three Kafka clients.
CLIENTS_PYTHON = Python(CLIENTS / "python/requirements.txt", "python")


def install_python(requirements: Path = CLIENTS_PYTHON.requirements, name: str = CLIENTS_PYTHON.name) -> None:
    Python(requirements, name).install()


def install_tools(*tools: str) -> None:
    """Runs `tests/install`."""
    command([TESTS / "install", *tools], timeout=None)


def install_kafka() -> None:
    command([KAFKA_SH, "install"])


def install_java() -> None:
    need("javac", "JDK 25 or newer")
    install_kafka()

    sources = sorted((CLIENTS / "java/src").rglob("*.java"))
    javac = ["javac", "--release", "25", "-Xlint:all,-processing,-classfile", "-Werror", "-proc:none"]
    build = [*javac, "-d", JAVA_CLASSES, "-cp", CACHE / "kafka/lib/*", *sources]
    once("java", [*sources, CLIENTS / "kafka/pom.xml"], lambda: command(build))


def install_node(folder: Path = CLIENTS / "node", name: str = "node") -> None:
    need("node", "Node.js 26 or newer")
    need("npm", "the package manager of Node.js")
    files = [folder / "package.json", folder / "package-lock.json"]

    def build() -> None:
        (CACHE / name).mkdir(parents=True)
        for file in files:
            shutil.copy(file, CACHE / name)
        command([TESTS / "support/npm", "ci"], cwd=CACHE / name, timeout=None)

    once(name, files, build)


def install_go() -> None:
    need("go", "Go 1.27 or newer")
    folder = CLIENTS / "go"

    def build() -> None:
        for program in ("interop", "member", "ranges", "roundtrip", "teller"):
            command(["go", "build", "-o", CACHE / "go" / program, f"./{program}"], cwd=folder)
        for package in ("franz", "sarama", "kafkago"):
            command(["go", "test", "-c", "-o", CACHE / f"go/{package}.test", f"./{package}"], cwd=folder)

    once("go", [*folder.rglob("*.go"), folder / "go.mod", folder / "go.sum"], build)


def install_kcat() -> None:
    if shutil.which("kcat"):
        return

    need("apt-get", "kcat comes from the Debian package of that name")
    command(["apt-get", "update"])
    variables = {**os.environ, "DEBIAN_FRONTEND": "noninteractive"}
    command(["apt-get", "install", "-y", "--no-install-recommends", "kcat"], env=variables)


def install_all_languages() -> None:
    """The clients that are not in the virtual environment."""
    install_java()
    install_node()
    install_go()
    install_kcat()
