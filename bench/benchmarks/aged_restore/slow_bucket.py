"""A mock of S3 on loopback that serves the files of a directory, and delays each response. It checks no signatures."""

import os
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from email.utils import formatdate
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlsplit

BUCKET = "records"
PAGE_NAMES = 1000


@dataclass
class Response:
    status: HTTPStatus
    content: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)


class SlowBucket(ThreadingHTTPServer):
    """Written objects stay in memory, so each run finds the same directory."""

    request_queue_size = 1024

    def __init__(self, root: Path, latency_s: float) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.root = root
        self.latency_s = latency_s
        self.written: dict[str, bytes] = {}
        self.requests = 0
        self.lock = threading.Lock()

    def settings(self) -> dict[str, str]:
        return {
            "remote.log.storage.url": f"s3://{BUCKET}",
            "remote.log.storage.endpoint": f"http://127.0.0.1:{self.server_port}",
            "remote.log.storage.access.key": "bench",
            "remote.log.storage.secret.key": "bench",
        }

    def handle_error(self, request: object, client_address: object) -> None:
        """A node that is killed ends its connections."""
        if not isinstance(sys.exception(), ConnectionError):
            sys.excepthook(*sys.exc_info())

    def read(self, name: str, byte_range: str | None) -> Response:
        try:
            content = self.written[name] if name in self.written else (self.root / name).read_bytes()
        except FileNotFoundError:
            return Response(HTTPStatus.NOT_FOUND, b"<Error><Code>NoSuchKey</Code></Error>")
        if byte_range is None:
            return Response(HTTPStatus.OK, content)

        first, last = map(int, byte_range.removeprefix("bytes=").split("-"))
        last = min(last, len(content) - 1)
        return Response(
            HTTPStatus.PARTIAL_CONTENT,
            content[first : last + 1],
            {"Content-Range": f"bytes {first}-{last}/{len(content)}"},
        )

    def list_top_folders(self) -> Response:
        folders = {*os.listdir(self.root), *(name.partition("/")[0] for name in list(self.written))}
        return listing([f"<CommonPrefixes><Prefix>{folder}/</Prefix></CommonPrefixes>" for folder in sorted(folders)])

    def list_objects(self, folder: str, after: str) -> Response:
        names = [name for name in list(self.written) if name.startswith(folder)]
        for path, _, files in os.walk(self.root / folder):
            parent = os.path.relpath(path, self.root)
            names += [f"{parent}/{file}" for file in files]
        remaining = sorted(name for name in names if name > after)
        page = remaining[:PAGE_NAMES]

        entries = [
            f"<Contents><Key>{name}</Key><Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
            for name in page
        ]
        if len(remaining) > len(page):
            entries.append(f"<NextContinuationToken>{page[-1]}</NextContinuationToken>")
        return listing(entries)


class Handler(BaseHTTPRequestHandler):
    server: SlowBucket
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self) -> None:
        due = time.monotonic() + self.server.latency_s
        with self.server.lock:
            self.server.requests += 1
        response = self.execute()
        time.sleep(max(0, due - time.monotonic()))

        headers = {
            "ETag": '"1"',
            "Last-Modified": formatdate(usegmt=True),
            "Content-Length": str(len(response.content)),
        }
        self.send_response_only(response.status)
        for name, value in (headers | response.headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(response.content)

    do_GET = do_PUT = do_DELETE = serve

    def execute(self) -> Response:
        url = urlsplit(self.path)
        name = unquote(url.path).removeprefix(f"/{BUCKET}").lstrip("/")
        query = dict(parse_qsl(url.query))

        if ".." in name or ".." in query.get("prefix", ""):
            return Response(HTTPStatus.BAD_REQUEST)
        if self.command == "PUT":
            self.server.written[name] = self.rfile.read(int(self.headers["content-length"]))
            return Response(HTTPStatus.OK)
        if self.command == "DELETE":
            self.server.written.pop(name, None)
            return Response(HTTPStatus.NO_CONTENT)
        if name:
            return self.server.read(name, self.headers["range"])
        if "delimiter" in query:
            return self.server.list_top_folders()
        return self.server.list_objects(query.get("prefix", "").lstrip("/"), query.get("continuation-token", ""))


@contextmanager
def serving(root: Path, latency_s: float) -> Iterator[SlowBucket]:
    with SlowBucket(root, latency_s) as bucket:
        threading.Thread(target=bucket.serve_forever, daemon=True).start()
        try:
            yield bucket
        finally:
            bucket.shutdown()


def listing(entries: list[str]) -> Response:
    return Response(HTTPStatus.OK, f"<ListBucketResult>{''.join(entries)}</ListBucketResult>".encode())
