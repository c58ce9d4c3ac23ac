"""Values as Kafka Connect's `JsonConverter` writes them by default: with their schema."""

import base64
import json
from decimal import Decimal
from typing import NamedTuple


class Typed(NamedTuple):
    schema: dict
    payload: object

    def encode(self):
        return json.dumps(self._asdict())

    def as_null(self):
        return Typed(self.schema, None)


def scalar(kind, payload, name=None):
    schema = {"type": kind, "optional": True}
    return Typed(schema | ({"name": name, "version": 1} if name else {}), payload)


def struct(name, /, **fields):
    schemas = [value.schema | {"field": field} for field, value in fields.items()]
    payload = {field: value.payload for field, value in fields.items()}
    return Typed({"type": "struct", "fields": schemas, "optional": True, "name": name}, payload)


def scale_of(number):
    return -Decimal(number).as_tuple().exponent


def unscaled(number, scale):
    """The bytes of Java's `BigDecimal.unscaledValue`."""
    integer = int(Decimal(number).scaleb(scale))
    return integer.to_bytes(integer.bit_length() // 8 + 1, signed=True)


def decimal(number, precision, scale):
    value = scalar("bytes", base64.b64encode(unscaled(number, scale)).decode(), "org.apache.kafka.connect.data.Decimal")
    value.schema["parameters"] = {"scale": str(scale), "connect.decimal.precision": str(precision)}
    return value


def plain_numeric(number):
    """Debezium's form of a `numeric` without a scale."""
    scale = scale_of(number)
    digits = base64.b64encode(unscaled(number, scale)).decode()
    return struct("io.debezium.data.VariableScaleDecimal", scale=scalar("int32", scale), value=scalar("bytes", digits))
