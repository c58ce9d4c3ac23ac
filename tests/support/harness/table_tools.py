"""What readers and writers of Iceberg tables need: a Python environment, Java libraries and a certificate."""

import os
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from .installation import Python, command, need, once
from .paths import CACHE, TESTS

FOLDER = CACHE / "tables"
# pytest, confluent-kafka, and the libraries of `table_readers`.
READERS_PYTHON = Python(TESTS / "tables/requirements.txt", "tables/python")


def install_libraries(project: Path, unpack: Callable[[Path], object] | None = None) -> Path:
    """Downloads the dependencies of `project/pom.xml` into the folder of that name in `FOLDER`, and returns that folder."""
    need("mvn", "Apache Maven (Debian package maven)")
    pom = project / "pom.xml"
    target = FOLDER / project.name

    def download() -> None:
        command(["mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", f"-DoutputDirectory={target}"])
        if unpack:
            unpack(target)

    once(f"tables/{project.name}", [pom], download)
    return target


@contextmanager
def trusted_certificate() -> Iterator[None]:
    """Names a new certificate in `SSL_CERT_FILE`, with `key.pem` beside it. pyarrow reads the variable only once."""
    need("openssl", "`tests/install programs`")
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "key.pem"]
    names = ["-subj", "/CN=tables", "-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost"]
    # Python rejects an issuer without this extension.
    usage = ["-addext", "keyUsage=keyCertSign,digitalSignature"]

    with tempfile.TemporaryDirectory(prefix="chronik-tables-") as folder:
        command(
            ["openssl", "req", "-x509", *key, *names, *usage, "-days", "2", "-out", "certificate.pem"], cwd=Path(folder)
        )
        for variable in "SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE":
            os.environ[variable] = f"{folder}/certificate.pem"
        yield
