"""Single requests to a chosen node, with dictionaries as messages. kafka-python encodes and decodes them."""

import socket
import struct
from typing import Any

from harness import Node
from kafka.protocol import admin, consumer, metadata, producer

Message = dict[str, Any]

TIMEOUT_S = 60
CLASSES = vars(admin) | vars(consumer) | vars(metadata) | vars(producer)
# Other APIs use their newest version. Newer versions of these need topic IDs, or are not stable.
VERSIONS = {"Produce": 12, "Fetch": 12, "OffsetCommit": 9, "OffsetFetch": 9, "InitProducerId": 5}
UNREGISTER_BROKER = 64


def exchange(node: Node, request: bytes) -> bytes:
    with socket.create_connection((node.host, node.port), TIMEOUT_S) as connection, connection.makefile("rb") as stream:
        connection.sendall(len(request).to_bytes(4) + request)
        size = stream.read(4)
        if not size:
            raise ConnectionError(f"node {node.number} closed the connection")
        return stream.read(int.from_bytes(size))


def build(kind: type, fields: Message) -> Any:
    values = dict(fields)
    for name, value in fields.items():
        field = kind.fields[name]
        if value and field.is_struct_array():
            values[name] = [build(field.data_class, element) for element in value]
    return kind(**values)


def call(node: Node, api: str, fields: Message) -> Message:
    if api == "UnregisterBroker":
        return unregister_broker(node, fields["broker_id"])

    request = build(CLASSES[f"{api}Request"], fields)
    version = VERSIONS.get(api, request.max_version)
    request.with_header(client_id="maintenance")
    response = exchange(node, bytes(request.encode(version=version, header=True)))
    return CLASSES[f"{api}Response"].decode(response, version=version, header=True).to_dict(json=False)


def unregister_broker(node: Node, broker: int) -> Message:
    """kafka-python lacks this API. Each `x` is an empty list of tagged fields."""
    header = struct.pack(">hhihx", UNREGISTER_BROKER, 0, 0, 0)
    response = exchange(node, header + struct.pack(">ix", broker))
    _correlation_id, _throttle_time_ms, error_code = struct.unpack_from(">ixih", response)
    return {"error_code": error_code}
