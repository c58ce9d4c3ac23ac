"""Installation of Kafka's jars and of the shim, and the JVM that runs one test class."""

import re
import subprocess
from pathlib import Path

from harness import CACHE, REPOSITORY, command, expect
from harness.installation import need, once
from harness.paths import program_under_test

HERE = Path(__file__).resolve().parent
POM = HERE / "pom.xml"
JARS = CACHE / "kafka-tests"
SHIM = CACHE / "kafka-tests-shim"

# The profiles of pom.xml. Each release has its own jars and its own build of the shim.
RELEASES = ("4.4.0", "4.3.1")

CLASS_TIMEOUT_S = 3600
# The JVMs are short-lived and mostly wait, so a quick start matters more than the best code.
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx1g"]
JAVA += ["-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote"]

# Each class has its own ports and no route. The end of its JVM, or of the suite, ends all its nodes.
NAMESPACES = ["setpriv", "--pdeathsig=KILL", "unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc"]
# The first argument is the folder for the data of the nodes, which stays in memory.
PREPARE = 'ip link set lo up && mount -t tmpfs -o size=4g none "$0" && exec "$@"'


def install():
    need("javac", "JDK 25 or newer")
    need("mvn", "Apache Maven resolves Kafka's jars (Debian package maven)")
    sources = sorted((HERE / "shim").glob("*.java"))
    once(JARS.name, [POM], download_jars)
    once(SHIM.name, [POM, *sources], lambda: build_shim(sources))


def download_jars():
    for release in RELEASES:
        maven = ["mvn", "--quiet", "--batch-mode", "--file", POM, "--activate-profiles", release]
        command([*maven, "dependency:copy-dependencies", f"-DoutputDirectory={JARS / release}"])


def build_shim(sources):
    javac = ["javac", "--release", "25", "-Xlint:all,-processing,-classfile,-path", "-Werror", "-proc:none"]
    for release in RELEASES:
        command([*javac, "-d", SHIM / release / "classes", "-cp", f"{JARS / release}/*", *sources])
        command([*JAVA, "-cp", class_path(release), "shim.Patches", release, SHIM / release / "patched"])


def class_path(release):
    return f"{SHIM / release}/patched:{SHIM / release}/classes:{JARS / release}/*"


def node_keys():
    """The keys that a node accepts in its file. A test of the crates keeps that page complete."""
    sections = (REPOSITORY / "docs/configuration.md").read_text().split("\n## ")
    tables = "\n".join(section for section in sections if section.startswith("Node keys"))
    return re.findall(r"^\| `([^`]+)`", tables, re.MULTILINE)


def run_class(test_class, method_pattern, results, scratch):
    """Writes `METHOD.tsv` into `results` for each selected method. Kafka's tests write into `scratch`."""
    results.mkdir(parents=True, exist_ok=True)
    data = scratch / "data"
    data.mkdir()
    keys = scratch / "keys.txt"
    keys.write_text("\n".join(node_keys()))

    properties = {
        "shim.program": program_under_test(),
        "shim.keys": keys,
        "java.io.tmpdir": data,
        "org.slf4j.simpleLogger.defaultLogLevel": "error",
        "org.slf4j.simpleLogger.showDateTime": "true",
        # The tests of the tools compare the standard error.
        "org.slf4j.simpleLogger.logFile": results / "clients.log",
    }
    java = [*JAVA, "--add-opens=java.base/java.lang=ALL-UNNAMED"]
    if "Ssl" in test_class.full_name:
        # Each client generates an RSA key, which takes seconds without the optimizing compiler.
        java += ["-XX:TieredStopAtLevel=4"]
    java += [f"-D{key}={value}" for key, value in properties.items()]
    java += ["-cp", class_path(test_class.release), "shim.Runner", test_class.full_name, results]
    java += [f"(?=(?:{test_class.methods})$)(?:{method_pattern})"]

    log = results / "jvm.log"
    with log.open("a") as output:
        finished = subprocess.run(
            [*NAMESPACES, "sh", "-c", PREPARE, data, *java],
            cwd=scratch,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            timeout=CLASS_TIMEOUT_S,
            check=False,
        )
    expect(f"the exit status of the JVM (see {log})", finished.returncode, 0)
