"""MinIO with static keys, and proxies in front of it that count requests and make them fail. MinIO listens on loopback."""

import base64
import hashlib
import hmac
import http.client
import os
import re
import socket
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from random import Random
from typing import Any, Self
from urllib.parse import parse_qsl, quote, urlsplit

from .errors import Failure
from .installation import install_tools
from .options import OPTIONS
from .process import Process, free_ports
from .waiting import await_state

MINIO = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "chronik/minio-2025.01.20/bin/minio"
BUCKET, REGION, ACCESS_KEY, SECRET_KEY = "records", "us-east-1", "chronik-test", "chronik-test-secret"
TIMEOUT_S = 120
SLOW_READ_S = 0.7
ERRORS = {403: "AccessDenied", 503: "SlowDown"}


def install() -> None:
    install_tools("minio")


def remove_cloud_variables() -> None:
    """No node and no reader gets the credentials of the developer, or asks the metadata service of a cloud."""
    for name in list(os.environ):
        if name.startswith(("AWS_", "MINIO_")):
            del os.environ[name]
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


def signed(method: str, target: str, host: str, body: bytes, more: dict[str, str] | None = None) -> dict[str, str]:
    """The headers of a request with AWS Signature Version 4."""
    now, url = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), urlsplit(target)
    headers = {"host": host, "x-amz-content-sha256": hashlib.sha256(body).hexdigest(), "x-amz-date": now}
    headers = dict(sorted((headers | (more or {})).items()))
    query = "&".join(
        f"{quote(key, safe='')}={quote(value, safe='')}"
        for key, value in sorted(parse_qsl(url.query, keep_blank_values=True))
    )
    names, scope = ";".join(headers), f"{now[:8]}/{REGION}/s3/aws4_request"
    request = "\n".join(
        [
            method,
            url.path,
            query,
            *(f"{name}:{value}" for name, value in headers.items()),
            "",
            names,
            headers["x-amz-content-sha256"],
        ]
    )
    key = f"AWS4{SECRET_KEY}".encode()
    for part in [
        *scope.split("/"),
        f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}",
    ]:
        key = hmac.digest(key, part.encode(), "sha256")
    return headers | {
        "authorization": f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope}, SignedHeaders={names}, Signature={key.hex()}"
    }


def with_wrong_bit(content: bytes) -> bytes:
    altered = bytearray(content)
    altered[len(altered) // 2] ^= 1
    return bytes(altered)


class Store(Process):
    """A running MinIO with one bucket."""

    def __init__(self, folder: Path) -> None:
        super().__init__(
            folder,
            {
                "MINIO_ROOT_USER": ACCESS_KEY,
                "MINIO_ROOT_PASSWORD": SECRET_KEY,
                "MINIO_SITE_REGION": REGION,
                "MINIO_UPDATE": "off",
                "MINIO_BROWSER": "off",
                "MINIO_CALLHOME_ENABLE": "off",
                "HOME": str(folder),
            },
        )
        self.address = f"127.0.0.1:{free_ports(1)[0]}"

    def __enter__(self) -> Self:
        self.start()
        self.call("PUT", f"/{BUCKET}")
        return self

    def arguments(self) -> Sequence[object]:
        return [
            MINIO,
            "server",
            self.folder / "data",
            "--address",
            self.address,
            "--certs-dir",
            self.folder / "certs",
            "--quiet",
        ]

    def await_ready(self) -> None:
        def is_ready() -> bool:
            if not self.alive():
                raise Failure(f"MinIO has ended:\n{self.tail()}")
            with suppress(OSError, Failure):
                return bool(self.call("GET", "/"))
            return False

        await_state("the start of MinIO", is_ready, TIMEOUT_S, every_s=0.05)

    def exchange(
        self, method: str, target: str, body: bytes, headers: Mapping[str, str]
    ) -> tuple[http.client.HTTPResponse, bytes]:
        with closing(http.client.HTTPConnection(self.address, timeout=TIMEOUT_S)) as connection:
            connection.request(method, target, body, headers)
            response = connection.getresponse()
            return response, response.read()

    def call(self, method: str, target: str, body: bytes = b"") -> bytes:
        # Changes of the settings of a bucket need this checksum.
        checksum = {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()} if body else {}
        response, content = self.exchange(method, target, body, signed(method, target, self.address, body, checksum))
        if response.status >= 300:
            raise Failure(f"{method} {target}: {response.status} {content!r}")
        return content

    def object(self, method: str, name: str, body: bytes = b"") -> bytes:
        return self.call(method, f"/{BUCKET}/{name}", body)

    def names(self, prefix: str = "") -> list[str]:
        found: list[str] = []
        while True:
            page = self.call(
                "GET", f"/{BUCKET}?list-type=2&prefix={prefix}&start-after={found[-1] if found else ''}"
            ).decode()
            found += re.findall("<Key>(.*?)</Key>", page)
            if "<IsTruncated>true" not in page:
                return found


class Proxy(ThreadingHTTPServer):
    """The endpoint of a cluster.

    `requests` counts by operation and folder, such as ("put", "data"), and `requests_by_client` by operation and IP address.
    Each request waits for `delay_s`, unless `operation_delays_s` has its operation.
    The share `slow_reads` of the reads waits for `SLOW_READ_S` instead. `storage_classes` has those of all uploads.
    """

    request_queue_size = 256
    delay_s: float = 0
    slow_reads: float = 0

    def __init__(self, store: Store, signs: bool = False, host: str = "127.0.0.1") -> None:
        """With `signs`, the proxy replaces the signatures, which MinIO refuses from a node with a shifted clock."""
        super().__init__((host, 0), Forwarder)
        self.store = store
        self.signs = signs
        self.operation_delays_s: dict[str, float] = {}
        self.requests: Counter[tuple[str, str]] = Counter()
        self.requests_by_client: Counter[tuple[str, str]] = Counter()
        self.storage_classes: dict[str, str | None] = {}
        self.random = Random(OPTIONS.seed)
        self.lock = threading.Lock()

        self.fault: str | None = None
        # The number of requests during the last fault.
        self.affected = 0
        self.changed = threading.Condition()

        self.settings: dict[str, object] = {
            "remote.log.storage.url": f"s3://{BUCKET}",
            "remote.log.storage.endpoint": f"http://{host}:{self.server_port}",
            "remote.log.storage.region": REGION,
            "remote.log.storage.access.key": ACCESS_KEY,
            "remote.log.storage.secret.key": SECRET_KEY,
        }

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Killed nodes and a stopped MinIO end connections."""
        if not isinstance(sys.exception(), OSError | http.client.HTTPException):
            super().handle_error(request, client_address)

    def delay_of(self, operation: str) -> float:
        if operation == "get" and self.random.random() < self.slow_reads:
            return SLOW_READ_S
        return self.operation_delays_s.get(operation, self.delay_s)

    @contextmanager
    def failing(self, fault: str | None) -> Iterator[None]:
        """
        `stopped`: MinIO is killed. `hanging`: requests wait until the end of the fault. `slow`: they take a second. `503`.
        `unanswered`: they take effect without a response. `deny put`, and so on: 403 for one operation.
        `losing`: an upload succeeds, but its object is missing. `altering`: a download has one wrong bit.
        """
        self.fault, self.affected = fault, 0
        if fault == "stopped":
            self.store.kill()
        try:
            yield
        finally:
            with self.changed:
                self.fault = None
                self.changed.notify_all()
        if fault == "stopped":
            self.store.start()


class Forwarder(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Proxy

    def log_message(self, *_: object) -> None:
        pass

    def operation(self) -> str:
        if "list-type" in self.path:
            return "list"
        if "?lifecycle" in self.path:
            return "lifecycle"
        return "delete" if self.command == "POST" else self.command.lower()

    def forward(self) -> None:
        proxy, length = self.server, int(self.headers.get("content-length", 0))
        if len(body := self.rfile.read(length)) < length:
            return self.disconnect()
        operation = self.operation()
        folder = re.search(
            r"\b(data|catalogs|probes)\b",
            self.path.replace("%2F", "/") + (body.decode() if self.command == "POST" else ""),
        )
        fault = proxy.fault
        with proxy.lock:
            proxy.requests[operation, folder[1] if folder else ""] += 1
            proxy.requests_by_client[operation, self.client_address[0]] += 1
            proxy.affected += fault is not None
            if operation == "put":
                proxy.storage_classes[self.path] = self.headers["x-amz-storage-class"]
        if fault in ("503", f"deny {operation}"):
            status = 503 if fault == "503" else 403
            return self.respond(
                status,
                [],
                f"<Error><Code>{ERRORS[status]}</Code><Message>a fault of the test</Message></Error>".encode(),
            )
        with proxy.changed:
            proxy.changed.wait_for(lambda: proxy.fault != "hanging")
        time.sleep(1 if fault == "slow" else proxy.delay_of(operation))
        headers = {name.lower(): value for name, value in self.headers.items()}
        if proxy.signs:
            headers |= signed(self.command, self.path, headers["host"], body)
        response, content = proxy.store.exchange(self.command, self.path, body, headers)

        if fault == "losing" and operation == "put":
            proxy.store.call("DELETE", urlsplit(self.path).path)
        if fault == "altering" and operation == "get" and response.status < 300 and content:
            content = with_wrong_bit(content)
        return (
            self.disconnect()
            if fault == "unanswered"
            else self.respond(response.status, response.getheaders(), content)
        )

    do_GET = do_PUT = do_POST = do_DELETE = forward

    def disconnect(self) -> None:
        self.close_connection = True
        self.connection.shutdown(socket.SHUT_RDWR)

    def respond(self, status: int, headers: Iterable[tuple[str, str]], content: bytes) -> None:
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)
