"""Programs under test: applications of three languages, as processes that can be killed and started again."""

from signal import SIGTERM

from .errors import Failure
from .installation import JAVA, PYTHON, command, install_kafka, need, once
from .paths import CACHE, CLIENTS
from .process import Process

LIBRARIES = CACHE / "kafka/lib"
# Programs with members of groups. tests/groups/application.py describes their arguments.
MEMBERS = {
    "java": [*JAVA, "chronik.Member"],
    "python": [PYTHON, "-B", CLIENTS / "python/member.py"],
    "go": [CACHE / "go/member"],
}


def compile_java(name, sources):
    """Compiles with Kafka's libraries, into `CACHE / name / "classes"`."""
    need("javac", "JDK 25 or newer")
    install_kafka()

    def build():
        command(["javac", "--release", "25", "-Xlint:all,-processing,-classfile", "-Werror", "-proc:none", "-d", CACHE / name / "classes",
                 "-cp", f"{LIBRARIES}/*", *sources])

    once(name, [*sources, CLIENTS / "kafka/pom.xml"], build)


def install_jars(name, pom):
    """Copies the dependencies of a Maven project into `CACHE / name`."""
    need("mvn", "Apache Maven (Debian package maven)")
    once(name, [pom], lambda: command(["mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", f"-DoutputDirectory={CACHE / name}"]))


class Program(Process):
    """A program with these arguments. All its runs write to one log."""

    # Java exits with 128 + SIGTERM.
    clean_exits = (0, 128 + SIGTERM)

    def __init__(self, folder, arguments, env=None):
        super().__init__(folder, env)
        self.command = arguments

    def arguments(self):
        return self.command

    def check_alive(self):
        if not self.alive():
            raise Failure(f"{self.folder.name} ended with exit code {self.process.returncode}:\n{self.tail()}")

    def output(self):
        """The complete lines of all runs."""
        return self.log_path.read_text(errors="replace").rpartition("\n")[0].splitlines()


def java(main, *arguments, heap="128m", class_path=()):
    """`main` is a class of Kafka or of `class_path`."""
    return java_command(heap, [*class_path, LIBRARIES / "*"], main, arguments)


def java_command(heap, class_path, main, arguments):
    log4j = f"-Dlog4j2.configurationFile={CLIENTS / 'kafka/log4j2.properties'}"
    return ["java", f"-Xmx{heap}", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dlog.level=ERROR", log4j,
            "-cp", ":".join(map(str, class_path)), main, *arguments]


def go(name, *arguments):
    return [CACHE / "go" / name, *arguments]
