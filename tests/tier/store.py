"""MinIO with static keys, and proxies in front of it that count requests and make them fail. All addresses are on loopback."""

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
from contextlib import closing, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, quote, urlsplit

from runner.common import REPOSITORY, Failure, await_state, command
from runner.process import Process, free_ports

MINIO = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "chronik/minio-2025.01.20/bin/minio"
BUCKET, REGION, ACCESS_KEY, SECRET_KEY = "records", "us-east-1", "chronik-test", "chronik-test-secret"
TIMEOUT_S = 120
ERRORS = {403: "AccessDenied", 503: "SlowDown"}


def install():
    command([REPOSITORY / "tests/install", "minio"])


def is_isolated():
    return "TIER_ISOLATED" in os.environ


def isolate():
    """Continues without variables of AWS and proxies, and in a network namespace that has only loopback."""
    for name in list(os.environ):
        if name.startswith(("AWS_", "MINIO_")) or name.lower().endswith("_proxy"):
            del os.environ[name]
    if not is_isolated():
        os.environ["TIER_ISOLATED"] = "1"
        os.execvp(
            "unshare",
            ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", sys.executable, "-B", *sys.argv],
        )


def signed(method, target, host, body, more=None):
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


class Store(Process):
    """A running MinIO with one bucket."""

    def __init__(self, folder):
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

    def __enter__(self):
        self.start()
        self.call("PUT", f"/{BUCKET}")
        return self

    def arguments(self):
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

    def await_ready(self):
        def is_ready():
            if not self.alive():
                raise Failure(f"MinIO has ended:\n{self.tail()}")
            with suppress(OSError, Failure):
                return self.call("GET", "/")

        await_state("the start of MinIO", is_ready, TIMEOUT_S, every_s=0.05)

    def exchange(self, method, target, body, headers):
        with closing(http.client.HTTPConnection(self.address, timeout=TIMEOUT_S)) as connection:
            connection.request(method, target, body, headers)
            response = connection.getresponse()
            return response, response.read()

    def call(self, method, target, body=b""):
        response, content = self.exchange(method, target, body, signed(method, target, self.address, body))
        if response.status >= 300:
            raise Failure(f"{method} {target}: {response.status} {content!r}")
        return content

    def object(self, method, name, body=b""):
        return self.call(method, f"/{BUCKET}/{name}", body)

    def names(self, prefix=""):
        found = []
        while True:
            page = self.call(
                "GET", f"/{BUCKET}?list-type=2&prefix={prefix}&start-after={found[-1] if found else ''}"
            ).decode()
            found += re.findall("<Key>(.*?)</Key>", page)
            if "<IsTruncated>true" not in page:
                return found


class Proxy(ThreadingHTTPServer):
    """The endpoint of a cluster. `requests` counts by operation and folder, such as ("put", "data"). Each request waits for `delay_s`."""

    request_queue_size = 256
    delay_s = 0

    def __init__(self, store, signs=False):
        """With `signs`, the proxy replaces the signatures, which MinIO refuses from a node with a shifted clock."""
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.store, self.signs, self.requests, self.lock = store, signs, Counter(), threading.Lock()
        self.fault, self.affected, self.changed = None, 0, threading.Condition()
        self.settings = {
            "remote.log.storage.url": f"s3://{BUCKET}",
            "remote.log.storage.endpoint": f"http://127.0.0.1:{self.server_port}",
            "remote.log.storage.region": REGION,
            "remote.log.storage.access.key": ACCESS_KEY,
            "remote.log.storage.secret.key": SECRET_KEY,
        }

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, request, client_address):
        """Killed nodes and a stopped MinIO end connections."""
        if not isinstance(sys.exception(), OSError | http.client.HTTPException):
            super().handle_error(request, client_address)

    @contextmanager
    def failing(self, fault):
        """
        `stopped`: MinIO is killed. `hanging`: requests wait until the end of the fault. `slow`: they take a second. `503`.
        `unanswered`: they take effect without a response. `deny put`, and so on: 403 for one operation.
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

    def log_message(self, *_):
        pass

    def forward(self):
        proxy, length = self.server, int(self.headers.get("content-length", 0))
        if len(body := self.rfile.read(length)) < length:
            return self.disconnect()
        operation = "list" if "list-type" in self.path else "delete" if self.command == "POST" else self.command.lower()
        folder = re.search(
            r"\b(data|catalogs|probes)\b",
            self.path.replace("%2F", "/") + (body.decode() if self.command == "POST" else ""),
        )
        fault = proxy.fault
        with proxy.lock:
            proxy.requests[operation, folder[1] if folder else ""] += 1
            proxy.affected += fault is not None
        if fault in ("503", f"deny {operation}"):
            status = 503 if fault == "503" else 403
            return self.respond(
                status,
                [],
                f"<Error><Code>{ERRORS[status]}</Code><Message>a fault of the test</Message></Error>".encode(),
            )
        with proxy.changed:
            proxy.changed.wait_for(lambda: proxy.fault != "hanging")
        time.sleep(1 if fault == "slow" else proxy.delay_s)
        headers = {name.lower(): value for name, value in self.headers.items()}
        if proxy.signs:
            headers |= signed(self.command, self.path, headers["host"], body)
        response, content = proxy.store.exchange(self.command, self.path, body, headers)
        return (
            self.disconnect()
            if fault == "unanswered"
            else self.respond(response.status, response.getheaders(), content)
        )

    do_GET = do_PUT = do_POST = do_DELETE = forward

    def disconnect(self):
        self.close_connection = True
        self.connection.shutdown(socket.SHUT_RDWR)

    def respond(self, status, headers, content):
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)
