"""The identity provider of all Python and JavaScript suites, on a loopback port.

`python3 -m harness.identity_provider USER SECONDS` prints its URL, gives each browser tokens of USER with that
lifetime, and ends with its input.
"""

import base64
import hmac
import json
import runpy
import sys
import tempfile
import time
import uuid
from pathlib import Path
from urllib.parse import parse_qsl, urlencode, urlsplit

from .http_server import Server
from .paths import REPOSITORY

ISSUER, AUDIENCE = "https://id.example", "events"
# The example must run without the tests, so it has the functions for keys and signatures.
EXAMPLE = runpy.run_path(str(REPOSITORY / "examples/two-teams/provider.py"))


def encode(data):
    return EXAMPLE["encode"](data if isinstance(data, bytes) else json.dumps(data).encode())


def json_response(content, status=200):
    return status, {"content-type": "application/json"}, json.dumps(content).encode()


class Key:
    def __init__(self, folder, name):
        self.name, self.file = name, folder / f"{name}.pem"
        [public] = json.loads(EXAMPLE["create_key"](self.file))["keys"]
        self.public = public | {"use": "sig", "kid": name}


class IdentityProvider(Server):
    """`keys` are published. `requests` counts how often they were requested."""

    lifetime_s = 600

    def __init__(self, folder, browser_user=None):
        super().__init__()
        self.folder, self.keys, self.requests = folder, [Key(folder, "first")], 0
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.browser_user = browser_user
        self.logins_by_code = {}

    def add_key(self, name):
        self.keys.append(Key(self.folder, name))
        return self.keys[-1]

    def token(self, user, key=None, header=None, secret=None, lifetime_s=lifetime_s, **claims):
        """A valid token, with changed claims or header. `secret` replaces the signature with an HMAC."""
        key, now = key or self.keys[0], time.time()
        header = {"alg": "RS256", "kid": key.name, "typ": "JWT"} | (header or {})
        payload = {"sub": user, "iss": ISSUER, "aud": AUDIENCE, "iat": now, "exp": now + lifetime_s, "scope": "kafka"} | claims
        text = f"{encode(header)}.{encode(payload)}"
        if header["alg"] == "none":
            return f"{text}."
        signature = hmac.digest(secret, text.encode(), "sha256") if secret else EXAMPLE["sign"](key.file, text)
        return f"{text}.{encode(signature)}"

    def accepts(self, form):
        """Whether a client gets a token for the credentials in its form."""
        return True

    def respond(self, request, body):
        url = urlsplit(request.path)
        form = dict(parse_qsl(body.decode() or url.query))

        match url.path:
            case "/keys":
                self.requests += 1
                return json_response({"keys": [key.public for key in self.keys]})
            case "/.well-known/openid-configuration":
                paths = {"issuer": "", "authorization_endpoint": "/login", "token_endpoint": "/token", "jwks_uri": "/keys"}
                return json_response({name: self.url + path for name, path in paths.items()})
            case "/login":
                return self.log_in(form)
            case "/token" if "code" in form:
                return self.exchange_code(form["code"])
            case "/token" if "refresh_token" in form:
                return json_response(self.tokens_of_browser())
            case "/token":
                return self.grant_to_client(form, request.headers.get("authorization", ""))
        return json_response({}, 404)

    def log_in(self, form):
        """The first step of the authorization code grant, without a page for the password."""
        code = uuid.uuid4().hex
        self.logins_by_code[code] = form

        query = urlencode({"code": code, "state": form["state"]})
        return 302, {"location": f"{form['redirect_uri']}?{query}"}, b""

    def exchange_code(self, code):
        login = self.logins_by_code.pop(code)
        # OpenID Connect requires that the issuer is the URL of the discovery.
        identity = self.token(self.browser_user, iss=self.url, aud=login["client_id"], nonce=login["nonce"])
        return json_response(self.tokens_of_browser() | {"id_token": identity})

    def tokens_of_browser(self):
        access = self.token(self.browser_user, iss=self.url, lifetime_s=self.lifetime_s)
        return {"access_token": access, "refresh_token": uuid.uuid4().hex}

    def grant_to_client(self, form, authorization):
        """Client credentials grant: the client's name is the subject."""
        scheme, _, encoded = authorization.partition(" ")
        if scheme == "Basic":
            form["client_id"], form["client_secret"] = base64.b64decode(encoded).decode().split(":", 1)

        if not self.accepts(form):
            return json_response({"error": "invalid_client"}, 401)
        return json_response({"access_token": self.token(form["client_id"]), "token_type": "Bearer", "expires_in": self.lifetime_s})


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary, IdentityProvider(Path(temporary), sys.argv[1]) as provider:
        provider.lifetime_s = int(sys.argv[2])
        print(provider.url, flush=True)
        sys.stdin.read()
