"""The downloads of the tests in this folder."""

import shutil
import tempfile
from pathlib import Path

from harness.installation import command, install_kafka, install_node, once
from harness.paths import CACHE, REPOSITORY

HERE = Path(__file__).resolve().parent
PACKAGING = REPOSITORY / "packaging"
MAVEN_REPOSITORY = CACHE / "packages-maven"
NODE_MODULES = CACHE / "packages-node/node_modules"
KAFKA_JARS = CACHE / "kafka/lib"


def copy(source: Path, target: Path) -> Path:
    return shutil.copytree(source, target, ignore=shutil.ignore_patterns("target", "node_modules"))


def maven(repository: Path) -> list[str]:
    return ["mvn", "--batch-mode", f"-Dmaven.repo.local={repository}"]


def download_java() -> None:
    with tempfile.TemporaryDirectory() as folder:
        package = copy(PACKAGING / "java", Path(folder, "package"))
        command([*maven(MAVEN_REPOSITORY), "install"], cwd=package)

        # Surefire downloads its JUnit runner only if there are tests. This one needs no broker.
        application = copy(HERE / "java", Path(folder, "application"))
        shutil.rmtree(application / "src/test/java")
        (application / "src/test/java").mkdir()
        empty_test = "class EmptyTest { @org.junit.jupiter.api.Test void passes() {} }"
        (application / "src/test/java/EmptyTest.java").write_text(empty_test)
        command([*maven(MAVEN_REPOSITORY), "test"], cwd=application)
        command([*maven(MAVEN_REPOSITORY), "test", "-Pcloud-stream"], cwd=application)

    # Each run of the tests installs the artifact from the current sources.
    shutil.rmtree(MAVEN_REPOSITORY / "chronik")


def install() -> None:
    install_kafka()
    once(MAVEN_REPOSITORY.name, [PACKAGING / "java/pom.xml", HERE / "java/pom.xml"], download_java)
    install_node(HERE / "node", NODE_MODULES.parent.name)
    # This downloads the client, and compiles it into Go's cache.
    command(["go", "build", "github.com/twmb/franz-go/pkg/kgo"], cwd=HERE / "go")
