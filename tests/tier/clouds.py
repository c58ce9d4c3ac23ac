"""Emulators and mocks of Azure Blob Storage, Google Cloud Storage, and S3 with each of its options."""

import base64
import hmac
import http.client
import json
import ssl
import threading
from contextlib import closing, contextmanager, suppress
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote, urlencode, urlsplit

from harness import Failure, Process, await_state, command, expect, free_ports, object_store
from harness.tier import TIMEOUT_S

AZURITE = object_store.MINIO.parents[2] / "azurite-3.37.0/node_modules/.bin/azurite-blob"
ACCOUNT, ACCOUNT_KEY = "chronik", base64.b64encode(b"the key of a test").decode()


def storage_settings(keys):
    return {f"remote.log.storage.{key}": value for key, value in keys.items()}


class Azurite(Process):
    def __init__(self, folder):
        super().__init__(folder, {"AZURITE_ACCOUNTS": f"{ACCOUNT}:{ACCOUNT_KEY}", "HOME": str(folder)})
        self.port = free_ports(1)[0]

    def arguments(self):
        return [
            AZURITE,
            "--blobHost",
            "127.0.0.1",
            "--blobPort",
            str(self.port),
            "--inMemoryPersistence",
            "--disableTelemetry",
            "--skipApiVersionCheck",
        ]

    def await_ready(self):
        await_state("the container in Azurite", self.create_container, TIMEOUT_S, every_s=0.2)

    def create_container(self):
        path, headers = (
            f"/{ACCOUNT}/{object_store.BUCKET}",
            {"x-ms-date": formatdate(usegmt=True), "x-ms-version": "2023-11-03"},
        )
        text = (
            "PUT"
            + "\n" * 12
            + "".join(f"{name}:{value}\n" for name, value in headers.items())
            + f"/{ACCOUNT}{path}\nrestype:container"
        )
        signature = base64.b64encode(hmac.digest(base64.b64decode(ACCOUNT_KEY), text.encode(), "sha256")).decode()
        with (
            suppress(OSError),
            closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT_S)) as connection,
        ):
            connection.request(
                "PUT",
                f"{path}?restype=container",
                headers=headers | {"authorization": f"SharedKey {ACCOUNT}:{signature}"},
            )
            if (response := connection.getresponse()).status != 201:
                raise Failure(f"Azurite refuses the container: {response.read()!r}")
            return True


@contextmanager
def azure(folder):
    with Azurite(folder / "azurite") as server:
        server.start()
        yield {
            "url": f"azure://{object_store.BUCKET}/prefix",
            "endpoint": f"http://127.0.0.1:{server.port}/{ACCOUNT}",
            "account": ACCOUNT,
            "secret.key": ACCOUNT_KEY,
        }


class Bucket(BaseHTTPRequestHandler):
    """A mock of the XML API that S3 and Google Cloud Storage share, from their references. Pages have three names."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def respond(self, status, content=b"", headers=None):
        self.send_response(status)
        for name, value in {
            "ETag": '"1"',
            "Last-Modified": formatdate(usegmt=True),
            "Content-Length": len(content),
            **(headers or {}),
        }.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(content)

    def fail(self, status, code):
        self.respond(status, f"<Error><Code>{code}</Code><Message>{self.command} in a mock</Message></Error>".encode())

    def serve(self):
        body, url, objects = (
            self.rfile.read(int(self.headers.get("content-length", 0))),
            urlsplit(self.path),
            self.server.objects,
        )
        bucket, _, name = url.path[1:].partition("/")
        if not self.server.accepts(self):
            return self.fail(403, "AccessDenied")
        if unquote(bucket) != self.server.bucket:
            return self.fail(404, "NoSuchBucket")
        if not (name := unquote(name)):
            return self.list(dict(parse_qsl(url.query)))
        if self.command == "PUT":
            objects[name] = body
            return self.respond(200)
        if name not in objects:
            return self.fail(404, "NoSuchKey")
        if self.command == "DELETE":
            del objects[name]
            return self.respond(204)
        content = objects[name]
        if "range" not in self.headers:
            return self.respond(200, content)
        first, last = map(int, self.headers["range"].removeprefix("bytes=").split("-"))
        last = min(last, len(content) - 1)
        return self.respond(206, content[first : last + 1], {"Content-Range": f"bytes {first}-{last}/{len(content)}"})

    do_GET = do_PUT = do_DELETE = serve

    def list(self, query):
        prefix, names = query.get("prefix", ""), set()
        for name in [name for name in list(self.server.objects) if name.startswith(prefix)]:
            folder, slash, _ = name[len(prefix) :].partition("/")
            names.add(prefix + folder + slash if "delimiter" in query else name)
        names = sorted(name for name in names if name > query.get("continuation-token", ""))
        entries = [
            f"<CommonPrefixes><Prefix>{name}</Prefix></CommonPrefixes>"
            if name.endswith("/")
            else f"<Contents><Key>{name}</Key><Size>1</Size><LastModified>2026-01-01T00:00:00.000Z</LastModified></Contents>"
            for name in names[:3]
        ]
        token = f"<NextContinuationToken>{names[2]}</NextContinuationToken>" if len(names) > 3 else ""
        self.respond(200, f"<ListBucketResult>{''.join(entries)}{token}</ListBucketResult>".encode())


@contextmanager
def mock(bucket, accepts, context=None):
    with ThreadingHTTPServer(("127.0.0.1", 0), Bucket) as server:
        server.bucket, server.accepts, server.objects, server.handle_error = bucket, accepts, {}, lambda *_: None
        if context:
            server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


def certificate(folder):
    """Self-signed, and marked as an authority, as `openssl req` does by default."""
    key, public = folder / "key.pem", folder / "certificate.pem"
    command(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "rsa:2048",
            "-nodes",
            "-keyout",
            key,
            "-out",
            public,
            "-subj",
            "/CN=store",
            "-days",
            "2",
            "-addext",
            "subjectAltName=IP:127.0.0.1",
        ]
    )
    return key, public


@contextmanager
def google(folder):
    """No emulator accepts the writes of the client library, so this is a mock."""
    account = {
        "private_key": certificate(folder)[0].read_text(),
        "private_key_id": "1",
        "client_email": "chronik@example.com",
    }
    (folder / "key.json").write_text(json.dumps(account))

    def accepts(request):
        claims = request.headers["authorization"].removeprefix("Bearer ").split(".")[1]
        return json.loads(base64.urlsafe_b64decode(claims + "=="))["iss"] == account["client_email"]

    with mock(object_store.BUCKET, accepts) as port:
        yield {
            "url": f"gs://{object_store.BUCKET}",
            "endpoint": f"http://127.0.0.1:{port}",
            "key.file": folder / "key.json",
        }


@contextmanager
def locked_s3(folder):
    """MinIO with Object Lock checks the checksums."""
    with object_store.Store(folder / "minio") as minio, object_store.Proxy(minio) as proxy:
        minio.call("DELETE", f"/{object_store.BUCKET}")
        headers = object_store.signed(
            "PUT", f"/{object_store.BUCKET}", minio.address, b"", {"x-amz-bucket-object-lock-enabled": "true"}
        )
        expect(
            "the status of a bucket with Object Lock",
            minio.exchange("PUT", f"/{object_store.BUCKET}", b"", headers)[0].status,
            200,
        )
        rule = b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>GOVERNANCE</Mode>"
        minio.call(
            "PUT",
            f"/{object_store.BUCKET}?{urlencode({'object-lock': ''})}",
            rule + b"<Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>",
        )
        yield {key.removeprefix("remote.log.storage."): value for key, value in proxy.settings.items()} | {
            "checksum": "sha256"
        }


@contextmanager
def tenant_s3(folder):
    """A mock with the naming of Ceph, an own certificate, a session token, and a policy that requires SSE-KMS."""
    key, public = certificate(folder)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(public, key)

    def accepts(request):
        encryption = [request.headers[f"x-amz-server-side-encryption{rest}"] for rest in ("", "-aws-kms-key-id")]
        is_escaped = request.path.startswith("/team%3A")
        return (
            is_escaped
            and request.headers["x-amz-security-token"] == "session"
            and (request.command != "PUT" or encryption == ["aws:kms", "alias/k"])
        )

    with mock(f"team:{object_store.BUCKET}", accepts, context) as port:
        yield {
            "url": f"s3://team:{object_store.BUCKET}",
            "endpoint": f"https://127.0.0.1:{port}",
            "ca.location": public,
            "access.key": "id",
            "secret.key": "secret",
            "session.token": "session",
            "kms.key": "alias/k",
        }
