"""The recipes for web pages in docs/http.md, with nginx and Chromium."""

import base64
import json
import re
import subprocess
import time

import requests
from harness import REPOSITORY, await_state
from programs import CLIENTS, Program
from proxy_cluster import TIMEOUT_S, Balancer, ProxyNode

MANUAL = (REPOSITORY / "docs/http.md").read_text().split("### Web pages")[1]
PAGE = "location = /page { default_type text/html; return 200 '<!doctype html>'; }"
RECORD = {"records": [{"value": 7}]}
# Chromium resolves this name to the loopback address itself.
DOMAIN = "shop.localhost"
ISSUER = "https://issuer.invalid"


def block(language):
    return re.search(rf"```{language}\n(.*?)```", MANUAL, re.DOTALL)[1]


def first_event(folder, origin, *token):
    """The value of the first record that a page gets, or None if its stream is refused."""
    with Program(folder, CLIENTS / "recipe.mjs", origin, "orders", *token) as page:
        events = await_state("an event", lambda: page.events("message") + page.events("refused"), TIMEOUT_S)
        return events[0].get("data")


def test_a_domain_name_needs_its_origin(tmp_path):
    with ProxyNode(tmp_path / "node") as node, Balancer(tmp_path / "nginx", [node], PAGE) as nginx:
        node.start()
        nginx.start()
        origin = f"http://{nginx.address}".replace("127.0.0.1", DOMAIN)

        def write():
            headers = {"Host": origin.removeprefix("http://")}
            url = f"http://{nginx.address}/topics/orders"
            return requests.post(url, json=RECORD, headers=headers, timeout=TIMEOUT_S)

        key, _ = block("properties").split("=")
        assert key in write().json()["message"]

        node.stop()
        node.settings[key] = origin
        node.start()
        assert write().status_code == 200
        assert first_event(tmp_path / "page", origin) == 7


def test_a_page_sends_its_token_in_a_cookie(tmp_path):
    keys, token = signed_token(tmp_path)
    node = ProxyNode(tmp_path / "node")
    node.listeners = ["SASL_PLAINTEXT"]
    node.settings = {
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": keys.as_uri(),
        "sasl.oauthbearer.expected.issuer": ISSUER,
        "sasl.oauthbearer.expected.audience": "kafka",
    }
    recipe = block("nginx").replace("localhost:8082", node.address_of("proxy"))

    with node, Balancer(tmp_path / "nginx", [node], PAGE + recipe) as nginx:
        node.start()
        nginx.start()
        url = f"http://{nginx.address}"
        headers = {"Authorization": f"Bearer {token}"}
        requests.post(f"{url}/topics/orders", json=RECORD, headers=headers, timeout=TIMEOUT_S).raise_for_status()

        origin = url.replace("127.0.0.1", DOMAIN)
        assert first_event(tmp_path / "with-token", origin, token) == 7
        assert first_event(tmp_path / "without-token", origin) is None


def signed_token(folder):
    """A file with the public key of a new issuer, and a token of that issuer."""

    def openssl(*arguments, text=b""):
        return subprocess.run(["openssl", *arguments], cwd=folder, input=text, capture_output=True, check=True).stdout

    def encoded(content):
        return base64.urlsafe_b64encode(content).rstrip(b"=").decode()

    openssl("genrsa", "-out", "key.pem", "2048")
    modulus = openssl("rsa", "-in", "key.pem", "-noout", "-modulus").decode().removeprefix("Modulus=")
    key = {"kty": "RSA", "kid": "1", "alg": "RS256", "n": encoded(bytes.fromhex(modulus)), "e": "AQAB"}
    (folder / "keys.json").write_text(json.dumps({"keys": [key]}))

    now = int(time.time())
    claims = {"iss": ISSUER, "aud": "kafka", "sub": "ann", "iat": now, "exp": now + 3600}
    signed = ".".join(encoded(json.dumps(part).encode()) for part in [{"alg": "RS256", "kid": "1"}, claims])
    signature = openssl("dgst", "-sha256", "-sign", "key.pem", text=signed.encode())
    return folder / "keys.json", f"{signed}.{encoded(signature)}"
