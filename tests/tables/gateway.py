"""A reverse proxy that ends TLS and has a path prefix, and an identity provider for readers."""

import base64
import http.client
import json
import ssl
import threading
import time
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl

from nodes import TIMEOUT_S
from security.identity_provider import AUDIENCE, ISSUER, IdentityProvider
from tables import key_store, password

PREFIX = "/teams/kafka"
SCOPE = "tables"


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Readers reset their idle connections. Any other error fails their query."""


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle_request(self):
        status, headers, content = self.server.respond(self, self.read_body())

        self.send_response_only(status)
        for name, value in ({"content-length": len(content)} | headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_HEAD = do_POST = handle_request

    def read_body(self):
        if self.headers["transfer-encoding"] != "chunked":
            return self.rfile.read(int(self.headers["content-length"] or 0))

        body = b""
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size)
            self.rfile.readline()
        self.rfile.readline()
        return body


def end_to_end(headers):
    return {name.lower(): value for name, value in headers.items() if name.lower() not in ("connection", "transfer-encoding")}


class Gateway(Server):
    """Forwards to the admin listener of a node. `paths` has the requests. Without `passes_host`, the host is in `X-Forwarded-Host`."""

    def __init__(self, node, folder):
        super().__init__(("127.0.0.1", 0), Handler)
        self.target = node.admin_address
        self.origin = f"https://localhost:{self.server_port}"
        self.url = self.origin + PREFIX
        self.passes_host = True
        self.paths = []

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(key_store(folder))
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)

    def respond(self, request, body):
        self.paths.append(request.path)
        if not request.path.startswith(f"{PREFIX}/"):
            return 404, {}, b""

        headers = end_to_end(request.headers) | {"x-forwarded-proto": "https", "x-forwarded-prefix": PREFIX}
        if not self.passes_host:
            headers["x-forwarded-host"] = headers.pop("host")

        with closing(http.client.HTTPConnection(self.target, timeout=TIMEOUT_S)) as connection:
            connection.request(request.command, request.path.removeprefix(PREFIX), body or None, headers)
            response = connection.getresponse()
            return response.status, end_to_end(response.headers), response.read()


class Provider(Server):
    """Issues tokens to clients that have the right secret and scope. `settings` make a `LoginCluster` accept them."""

    def __init__(self, folder):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/token"
        self.issuer = IdentityProvider(folder)
        self.settings = {
            "sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": f"{self.issuer.url}/keys",
            "sasl.oauthbearer.expected.issuer": ISSUER, "sasl.oauthbearer.expected.audience": AUDIENCE,
        }

    def server_close(self):
        self.issuer.stop()
        super().server_close()

    def token(self, user):
        # Spark and Trino accept only whole seconds.
        return self.issuer.token(user, exp=int(time.time()) + 3600)

    def fill_in(self, printed, user):
        """Replaces the placeholders of all logins."""
        values = {
            "USER": user, "PASSWORD": password(user), "TOKEN_URL": self.url, "APP_ID": user, "APP_SECRET": password(user), "APP_SCOPE": SCOPE,
            "ACCESS_TOKEN": self.token(user),
        }
        for placeholder, value in values.items():
            printed = printed.replace(placeholder, value)
        return printed

    def respond(self, request, body):
        form = dict(parse_qsl(body.decode()))
        scheme, _, encoded = request.headers.get("authorization", "").partition(" ")
        if scheme == "Basic":
            form["client_id"], form["client_secret"] = base64.b64decode(encoded).decode().split(":")

        headers = {"content-type": "application/json"}
        user = form.get("client_id")
        if form.get("client_secret") != password(user) or form.get("scope") != SCOPE:
            return 401, headers, b'{"error": "invalid_client"}'
        return 200, headers, json.dumps({"access_token": self.token(user), "token_type": "Bearer", "expires_in": 3600}).encode()
