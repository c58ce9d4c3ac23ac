"""The programs that the tests use, in the cache of the client suites."""

import os
import shutil
import sys
import tempfile
import zipfile
from contextlib import contextmanager
from pathlib import Path

from runner.common import CACHE, REPOSITORY, command, need, once
from runner.suites import install_python

HERE = Path(__file__).resolve().parent
FOLDER = CACHE / "tables"
# The folder of `tests/install`.
SHARED = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "chronik"
JAVA_25 = SHARED / "java-25/lib/jvm/bin/java"


def install(*names):
    command([REPOSITORY / "tests/install", *names])


def install_readers():
    install_python(HERE / "requirements.txt", "tables/python")


def install_libraries(name, unpack=lambda _: None, parent=HERE):
    """The dependencies in the `pom.xml` of a folder."""
    need("mvn", "Apache Maven (Debian package maven)")
    pom, target = parent / name / "pom.xml", FOLDER / name

    def download():
        shutil.rmtree(target, ignore_errors=True)
        command(["mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", f"-DoutputDirectory={target}"])
        unpack(target)

    once(f"tables/{name}", [pom], download)


def install_debezium():
    install("postgres")
    install_libraries("connect")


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

    install("java25")
    install_python(HERE / "spark/requirements.txt", "tables/pyspark")
    install_libraries("spark")
    install_libraries("trino", unpack)


def postgres(program):
    return next(SHARED.glob(f"postgres/usr/lib/postgresql/*/bin/{program}"))


def properties(path, settings):
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return path


def enter_python_with_readers():
    install_readers()
    if Path(sys.prefix).resolve() != (FOLDER / "python").resolve():
        python = FOLDER / "python/bin/python"
        os.execv(python, [python, "-B", *sys.argv])


@contextmanager
def trusted_certificate():
    """Names a new certificate in `SSL_CERT_FILE`, with `key.pem` beside it. pyarrow reads the variable only once."""
    need("openssl", "`tests/install programs`")
    with tempfile.TemporaryDirectory(prefix="chronik-tables-") as folder:
        command(
            [
                "openssl",
                "req",
                "-x509",
                "-newkey",
                "ec",
                "-pkeyopt",
                "ec_paramgen_curve:P-256",
                "-nodes",
                "-days",
                "2",
                "-subj",
                "/CN=tables",
                "-addext",
                "subjectAltName=IP:127.0.0.1,DNS:localhost",
                "-keyout",
                "key.pem",
                "-out",
                "certificate.pem",
            ],
            cwd=folder,
        )
        os.environ |= dict.fromkeys(
            ["SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"], f"{folder}/certificate.pem"
        )
        yield
