"""A reverse proxy that ends TLS and has a path prefix, and an identity provider for readers."""

import http.client
import ssl
import time
from contextlib import closing

from harness.http_server import Server
from harness.identity_provider import AUDIENCE, ISSUER, IdentityProvider
from harness.tier import TIMEOUT_S
from tables import key_store, password

PREFIX = "/teams/kafka"
SCOPE = "tables"


def end_to_end(headers):
    return {
        name.lower(): value
        for name, value in headers.items()
        if name.lower() not in ("connection", "transfer-encoding")
    }


class Gateway(Server):
    """Forwards to the admin listener of a node. `paths` has the requests. Without `passes_host`, the host is in `X-Forwarded-Host`."""

    def __init__(self, node, folder):
        super().__init__()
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


class Provider(IdentityProvider):
    """Issues tokens to clients that have the right secret and scope. `settings` make a `LoginCluster` accept them."""

    lifetime_s = 3600

    def __init__(self, folder):
        super().__init__(folder)
        self.token_url = f"{self.url}/token"
        self.settings = {
            "sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER",
            "sasl.oauthbearer.jwks.endpoint.url": f"{self.url}/keys",
            "sasl.oauthbearer.expected.issuer": ISSUER,
            "sasl.oauthbearer.expected.audience": AUDIENCE,
        }

    def token(self, user):
        # Spark and Trino accept only whole seconds.
        return super().token(user, exp=int(time.time()) + self.lifetime_s)

    def fill_in(self, printed, user):
        """Replaces the placeholders of all logins."""
        values = {
            "USER": user,
            "PASSWORD": password(user),
            "TOKEN_URL": self.token_url,
            "APP_ID": user,
            "APP_SECRET": password(user),
            "APP_SCOPE": SCOPE,
            "ACCESS_TOKEN": self.token(user),
        }
        for placeholder, value in values.items():
            printed = printed.replace(placeholder, value)
        return printed

    def accepts(self, form):
        return form.get("client_secret") == password(form.get("client_id")) and form.get("scope") == SCOPE
