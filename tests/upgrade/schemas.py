"""The schema registry: its contents in a fixture, and later writes."""

import base64
import json
import urllib.error
import urllib.request
from typing import Any

from acknowledged import Acknowledged
from harness import Failure, await_state
from release_cluster import POLL_S, TIMEOUT_S, ReleaseCluster, ReleaseNode

TOPIC = "_schemas"
HEADERS = {"Authorization": f"Basic {base64.b64encode(b'admin:password').decode()}", "Content-Type": "application/json"}
MONEY = {"type": "record", "name": "Money", "fields": [{"name": "cents", "type": "long"}]}
ORDER = {"type": "record", "name": "Order", "fields": [{"name": "price", "type": "Money"}]}


def call(node: ReleaseNode, method: str, path: str, body: object = None) -> Any:
    """The body of the response. Repeats the request after status 500, as clients do."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"http://{node.address_of('registry')}{path}", data, HEADERS, method=method)

    def responses() -> list[Any]:
        try:
            with node.session.open(request, timeout=TIMEOUT_S) as response:
                return [json.load(response)]
        except urllib.error.HTTPError as error:
            return [] if error.code == 500 else [json.load(error)]

    return await_state(f"{method} {path} on node {node.number}", responses, TIMEOUT_S, POLL_S)[0]


def change(node: ReleaseNode, method: str, path: str, body: object = None) -> Any:
    response = call(node, method, path, body)
    if isinstance(response, dict) and "error_code" in response:
        raise Failure(f"{method} {path} on node {node.number}: {response}")
    return response


def note(node: ReleaseNode, state: Acknowledged, *paths: str) -> None:
    for path in paths:
        response = call(node, "GET", path)
        is_error = isinstance(response, dict) and "error_code" in response
        state.registry_responses[path] = {"error_code": response["error_code"]} if is_error else response


def register(node: ReleaseNode, state: Acknowledged, subject: str, body: dict[str, Any] | None = None) -> None:
    """Registers a new schema, which must get a new ID."""
    new = {"schema": json.dumps({"type": "fixed", "name": "Filler", "size": state.highest_schema_id + 1})}
    found = change(node, "POST", f"/subjects/{subject}/versions", body or new)["id"]
    if found <= state.highest_schema_id:
        raise Failure(f"node {node.number} assigned the ID {found} after {state.highest_schema_id}")
    state.highest_schema_id = found
    note(node, state, f"/schemas/ids/{found}", f"/subjects/{subject}/versions/1")


def register_and_remove(node: ReleaseNode, state: Acknowledged, subject: str) -> None:
    register(node, state, subject)
    for query in ("", "?permanent=true"):
        change(node, "DELETE", f"/subjects/{subject}{query}")
    note(node, state, *state.registry_responses)


def write_contents(node: ReleaseNode, state: Acknowledged) -> None:
    register(node, state, "money", {"schema": json.dumps(MONEY)})
    references = [{"name": "Money", "subject": "money", "version": 1}]
    register(
        node,
        state,
        "avro",
        {"schema": json.dumps(ORDER), "references": references, "metadata": {"properties": {"owner": "shop"}}},
    )
    register(
        node,
        state,
        "protobuf",
        {"schemaType": "PROTOBUF", "schema": 'syntax = "proto3"; message Order { int64 cents = 1; }'},
    )
    register(node, state, "json", {"schemaType": "JSON", "schema": '{"type": "object"}'})
    change(node, "POST", "/subjects/:.team:money/versions", {"schema": json.dumps(MONEY)})
    change(node, "PUT", "/config/avro", {"compatibility": "FULL"})
    change(node, "PUT", "/mode/json", {"mode": "READONLY"})
    register(node, state, "deleted")
    change(node, "DELETE", "/subjects/deleted")
    register_and_remove(node, state, "removed")
    note(node, state, "/subjects/:.team:money/versions/1", "/config/avro", "/mode/json")


def compare(node: ReleaseNode, state: Acknowledged) -> None:
    """Later releases can add fields."""
    for path, expected in state.registry_responses.items():
        found = call(node, "GET", path)
        if {key: found.get(key) for key in expected} != expected:
            raise Failure(f"GET {path} on node {node.number}: found {found}, expected {expected}")


def check_writes(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Each node accepts a schema."""
    for node in cluster.brokers:
        register(node, state, f"after-{state.highest_schema_id}")
