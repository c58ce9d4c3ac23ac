"""The file `provider-keys-LISTENER`: the keys with which a node verifies tokens while the identity provider is down."""

import contextlib
import functools
import threading
import time
from collections.abc import Iterator
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

from acknowledged import Acknowledged
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient
from harness import Failure, expect
from harness.identity_provider import EXAMPLE
from release_cluster import POLL_S, TIMEOUT_S, ReleaseCluster

FOLDER = "provider"
# The saved keys apply only to their URL, so the port is fixed.
PORT = 21500
USER = "alice"


class Handler(SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        """Requests are not logged."""


def connect(cluster: ReleaseCluster) -> None:
    """Takes effect when the nodes start."""
    cluster.settings |= {
        "listener.name.sasl_plaintext.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": f"http://{cluster.host}:{PORT}/keys",
        "sasl.oauthbearer.expected.issuer": "example",
        "sasl.oauthbearer.expected.audience": "kafka",
    }


@contextlib.contextmanager
def serve(cluster: ReleaseCluster) -> Iterator[None]:
    """Publishes a new key inside the context."""
    folder = cluster.folder / FOLDER
    folder.mkdir()
    (folder / "keys").write_text(EXAMPLE["create_key"](folder / "key.pem"))

    with ThreadingHTTPServer((cluster.host, PORT), functools.partial(Handler, directory=folder)) as server:
        threading.Thread(target=server.serve_forever, args=[POLL_S], daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


def issue_token(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """The token is valid for an hour."""
    state.tokens[USER] = EXAMPLE["sign_token"](cluster.folder / FOLDER / "key.pem", USER, [])


def check_tokens(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Each node accepts each token, and shows the topics that its user may read."""
    for node in cluster.nodes:
        for user, token in state.tokens.items():
            client = AdminClient(
                {
                    "bootstrap.servers": node.address_of("SASL_PLAINTEXT"),
                    "log_level": 0,
                    "security.protocol": "SASL_PLAINTEXT",
                    "sasl.mechanism": "OAUTHBEARER",
                    "oauth_cb": lambda _, token=token: (token, time.time() + 2 * TIMEOUT_S),
                }
            )
            # The client asks for the token in this call.
            client.poll(0)
            try:
                topics = client.list_topics(timeout=TIMEOUT_S).topics
            except KafkaException as error:
                raise Failure(f"node {node.number} did not accept the token of {user}: {error}") from None
            expect(f"topics for the token of {user} on node {node.number}", sorted(topics), state.readable_topics(user))
