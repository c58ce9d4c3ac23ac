"""The packages, each installed into a copy of an application outside the checkout."""

import os
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest
from harness import await_state, command
from libraries import HERE, KAFKA_JARS, MAVEN_REPOSITORY, NODE_MODULES, PACKAGING, copy, maven

TIMEOUT_S = 300
QUICK_JVM = "-XX:+UseSerialGC -XX:TieredStopAtLevel=1"


@dataclass
class Application:
    folder: Path
    hold: list[str]
    """The command of a program that takes a topic and a time limit, and keeps a broker until the end of its input."""

    def run(self, *arguments, fails=False):
        """Returns the output of a command."""
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        result = subprocess.run(arguments, cwd=self.folder, **pipes, text=True, timeout=TIMEOUT_S, check=False)
        assert (result.returncode != 0) == fails, result.stdout
        return result.stdout


@pytest.fixture(scope="session", autouse=True)
def tool_settings():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("MAVEN_OPTS", QUICK_JVM)
        patch.setenv("GOPROXY", "off")
        yield


@pytest.fixture(autouse=True)
def data(tmp_path, monkeypatch):
    """The temporary directory of the brokers. No test may leave data in it, or a process that was started with it."""
    folder = tmp_path / 'data "of" ümlaut'
    folder.mkdir()
    monkeypatch.setenv("TMPDIR", str(folder))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    yield folder

    def remains():
        return [*folder.glob("chronik*"), *processes_with(f"TMPDIR={folder}")]

    await_state(lambda: f"the removal of {remains()}", lambda: not remains(), 60)


def processes_with(variable):
    for process in Path("/proc").glob("[0-9]*"):
        try:
            if os.fsencode(variable) in (process / "environ").read_bytes().split(b"\0"):
                yield process
        except OSError:
            continue


@pytest.fixture(scope="session")
def java(tmp_path_factory):
    folder = tmp_path_factory.mktemp("java")
    repository = folder / "repository"
    repository.mkdir()
    for group in MAVEN_REPOSITORY.iterdir():
        (repository / group.name).symlink_to(group)

    package = copy(PACKAGING / "java", folder / "package")
    command([*maven(repository), "--offline", "install"], cwd=package)
    shutil.rmtree(package)

    application = copy(HERE / "java", folder / "application")
    (application / ".mvn").mkdir()
    (application / ".mvn/maven.config").write_text("\n".join([*maven(repository)[1:], "--offline"]))
    command(["mvn", "test-compile"], cwd=application)

    (jar,) = repository.glob("chronik/chronik-stream/*/*.jar")
    shutil.copy(jar, application / "chronik-stream.jar")
    # The class path lacks JUnit, which the class `Broker` must not need.
    hold = [shutil.which("java"), *QUICK_JVM.split(), "-cp", f"{jar}:target/test-classes", "plain.Hold"]
    return Application(application, hold)


@pytest.fixture
def junit5(java):
    """The command that runs a test class with JUnit 5 and Kafka's client, but without Spring."""
    classes = f"chronik-stream.jar:target/test-classes:{KAFKA_JARS}/*"
    launcher = "org.junit.platform.console.ConsoleLauncher"
    return ["java", *QUICK_JVM.split(), "-cp", classes, launcher, "execute", "--fail-if-no-tests", "--select-class"]


@pytest.fixture(scope="session")
def go(tmp_path_factory):
    folder = tmp_path_factory.mktemp("go")
    package = copy(PACKAGING / "go", folder / "package")
    application = copy(HERE / "go", folder / "application")

    command(["go", "mod", "edit", "-replace", f"chronik.test/chronik-stream={package}"], cwd=application)
    command(["go", "build", "-o", folder, "./hold"], cwd=application)
    command(["go", "test", "-c", "-o", "tests"], cwd=application)
    return Application(application, [str(folder / "hold")])


@pytest.fixture(scope="session")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("node")
    # Node.js also searches the parents of the application, so the libraries need no copy.
    (folder / "node_modules").symlink_to(NODE_MODULES)
    application = copy(HERE / "node", folder / "application")
    (application / "package-lock.json").unlink()
    (application / "package.json").write_text("{}")

    command(["npm", "pack", "--offline", PACKAGING / "node"], cwd=folder)
    command(["npm", "install", "--offline", "--no-audit", "--save-dev", *folder.glob("*.tgz")], cwd=application)
    return Application(application, [shutil.which("node"), "hold.mjs"])
