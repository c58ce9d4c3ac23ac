"""The programs that the tests use, in the cache of the client suites."""

import os
import zipfile
from pathlib import Path

from harness import command
from harness.installation import install_python, install_tools
from harness.table_tools import READERS_PYTHON, install_libraries

HERE = Path(__file__).resolve().parent
# The folder of `tests/install`.
SHARED = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "chronik"
# Iceberg has no libraries for a Spark after 4.1, whose streams cannot open their checkpoints on Java 25.
SPARK_JAVA_HOME = SHARED / "java-21/lib/jvm"


def install_readers():
    READERS_PYTHON.install()


def install_debezium():
    install_tools("postgres")
    install_libraries(HERE / "connect")


def install_engines():
    def unpack(folder):
        (folder / "server").mkdir()
        command(
            [
                "tar",
                "-xf",
                next(folder.glob("*.tar.gz")),
                "-C",
                folder / "server",
                "--strip-components=1",
                "--wildcards",
                "*/lib",
            ]
        )
        # `shutil.unpack_archive` skips names with two dots.
        with zipfile.ZipFile(next(folder.glob("*.zip"))) as plugin:
            plugin.extractall(folder / "server/plugin")

    install_tools("java21")
    install_python(HERE / "spark/requirements.txt", "tables/pyspark")
    install_libraries(HERE / "spark")
    install_libraries(HERE / "trino", unpack)


def postgres(program):
    return next(SHARED.glob(f"postgres/usr/lib/postgresql/*/bin/{program}"))


def properties(path, settings):
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return path
