"""Stores as companies set them up: without the right to delete, with an own certificate, and with a login that fails. All are mocks."""

import json
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from random import Random

import clouds
import readers
from harness import Failure, clients, expect
from harness.object_store import BUCKET
from harness.tier import MIB, TIERED, TierCluster, partitions
from harness.writers import Writer, ends

TOPIC = "orders"
S3 = {"url": f"s3://{BUCKET}", "access.key": "id", "secret.key": "secret"}
ENTRA_REASON = "AADSTS700213: No matching federated identity record found for presented assertion subject"


def test_refused_delete(tmp_path: Path, rng: Random) -> None:
    """Local retention continues while the status shows the fault."""
    with (
        clouds.mock(BUCKET, lambda request: request.command != "DELETE") as port,
        single_node(tmp_path, S3 | {"endpoint": f"http://127.0.0.1:{port}"}, {}) as cluster,
    ):
        cluster.refused("doctor", naming="s3:DeleteObject")
        writer = fill_topic(cluster, rng)
        cluster.nodes[0].flush()

        def has_left_disk(status: dict) -> bool:
            return any(one["local_start"] > 0 and one["local_bytes"] < 3 * MIB for one in partitions(status, TOPIC))

        # A node forgets a failed request after a while. Retention must not wait for that, so one status has to show both.
        status = cluster.await_status("the local retention", lambda status: has_left_disk(status) and status)
        faults = [cause["kind"] for cause in status["causes"] if "delete" in cause["text"].lower()]
        expect("the faults of deletions when the records have left the disk", faults, ["denied"])
        readers.check(cluster, writer.acknowledged)


def test_certificate_file(tmp_path: Path, rng: Random) -> None:
    """A self-signed certificate is trusted if SSL_CERT_FILE has it, and not if that file has another one with the same name."""
    key, certificate = clouds.certificate(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)

    other_folder = tmp_path / "other"
    other_folder.mkdir()
    _, other_certificate = clouds.certificate(other_folder)

    with clouds.mock(BUCKET, lambda _: True, context) as port:
        storage = S3 | {"endpoint": f"https://127.0.0.1:{port}"}
        with single_node(other_folder, storage, {"SSL_CERT_FILE": str(other_certificate)}) as cluster:
            cluster.refused("doctor", naming="certificate")

        with single_node(tmp_path, storage, {"SSL_CERT_FILE": str(certificate)}) as cluster:
            cluster.run("doctor")
            writer = fill_topic(cluster, rng)
            cluster.await_tiered(ends(writer.acknowledged))


def test_refused_login(tmp_path: Path) -> None:
    """`doctor` shows the reason of Entra. A role in the storage account would not help."""
    token_file = tmp_path / "token"
    token_file.write_text("the token of a test")

    with refusing_entra() as authority, clouds.mock(BUCKET, lambda _: False) as port:
        storage = {
            "url": f"azure://{BUCKET}",
            "endpoint": f"http://127.0.0.1:{port}",
            "account": clouds.ACCOUNT,
            "credentials": "web-identity",
        }
        variables = {
            "AZURE_AUTHORITY_HOST": authority,
            "AZURE_FEDERATED_TOKEN_FILE": str(token_file),
            "AZURE_CLIENT_ID": "client",
            "AZURE_TENANT_ID": "tenant",
        }
        with single_node(tmp_path, storage, variables) as cluster:
            doctor = cluster.attempt("doctor")

    output = " ".join((doctor.stdout + doctor.stderr).split())
    if not doctor.returncode or ENTRA_REASON not in output:
        raise Failure(f"`doctor` must fail with the reason of Entra: {output}")
    if "Storage Blob Data Contributor" in output:
        raise Failure(f"`doctor` blames the storage role: {output}")


def single_node(folder: Path, storage: dict[str, str], variables: dict[str, str]) -> TierCluster:
    """`storage` has the keys after `remote.log.storage.`. Only the node gets the variables."""

    return TierCluster(folder / "cluster", 1, clouds.storage_settings(storage), env=variables)


def fill_topic(cluster: TierCluster, random: Random) -> Writer:
    """Writes four times the local retention."""
    clients.create_topics(cluster.bootstrap, [TOPIC], 1, TIERED)
    writer = Writer(cluster, random)
    writer.write(TOPIC, 0, 4 * MIB)
    return writer


class Entra(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        description = f"{ENTRA_REASON} 'system:serviceaccount:default:chronik'."
        content = json.dumps(
            {"error": "invalid_client", "error_description": description}, separators=(",", ":")
        ).encode()

        self.send_response_only(HTTPStatus.UNAUTHORIZED)
        self.send_header("Content-Type", "application/json; charset=utf-8")
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)


@contextmanager
def refusing_entra() -> Iterator[str]:
    """Yields its URL."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Entra) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
