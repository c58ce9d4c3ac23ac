"""Sessions of the console, which are in the metadata."""

import http.client
import json
import urllib.error
import urllib.request
from typing import Any

from acknowledged import Acknowledged
from harness import Failure, expect
from harness.node import DIRECT
from release_cluster import TIMEOUT_S, ReleaseCluster, ReleaseNode

# What the first pages of the console request, in each release that stores sessions.
PAGES = ("overview", "topics", "groups")


def log_in(node: ReleaseNode, state: Acknowledged, user: str) -> None:
    # `Node.http` would send the cookie of the previous login, and so could end that session.
    body = json.dumps({"user": user, "password": "password"}).encode()
    headers = {"X-Chronik": "1", "Content-Type": "application/json"}
    request = urllib.request.Request(f"http://{node.admin_address}/api/v1/login", body, headers)
    with DIRECT.open(request, timeout=TIMEOUT_S) as response:
        state.cookies[user] = response.headers["Set-Cookie"].partition(";")[0]


def check_sessions(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Each node accepts each cookie, and shows the topics that its user may read."""
    for node in cluster.nodes:
        for user, cookie in state.cookies.items():
            expect(f"the user of a session on node {node.number}", get(node, "session", cookie).get("user"), user)

            topics = sorted(row["topic"] for row in get(node, "topics", cookie)["rows"])
            if user in state.logins:
                expect(f"topics in the session of {user} on node {node.number}", topics, state.readable_topics(user))


def browse(node: ReleaseNode, state: Acknowledged, user: str) -> bool:
    """Loads the pages with the session of `user`. The result is false while the node starts or stops."""
    cookie = state.cookies[user]
    try:
        session = get(node, "session", cookie)
        for page in PAGES:
            get(node, page, cookie)
    except urllib.error.HTTPError as refusal:
        if refusal.code == http.HTTPStatus.SERVICE_UNAVAILABLE:
            return False
        raise Failure(f"{refusal.url} of {node.program}: {refusal.code} {refusal.read().decode()}") from None
    except urllib.error.URLError, ConnectionError, http.client.IncompleteRead:
        return False

    expect(f"the user of the open console on node {node.number}", session.get("user"), user)
    return True


def get(node: ReleaseNode, route: str, cookie: str) -> dict[str, Any]:
    request = urllib.request.Request(f"http://{node.admin_address}/api/v1/{route}", headers={"Cookie": cookie})
    with DIRECT.open(request, timeout=TIMEOUT_S) as response:
        return json.load(response)
