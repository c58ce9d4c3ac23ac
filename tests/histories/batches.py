"""Record batches with full control of their headers, which no client library gives."""

import struct
from dataclasses import dataclass
from functools import cache
from io import BytesIO
from typing import NamedTuple

from aiokafka.record.util import calc_crc32c
from harness import Failure
from harness.wire import varint
from kafka import codec

NO_TIMESTAMP = -1
# In the order of their numbers in the attributes.
ENCODERS = [bytes, codec.gzip_encode, codec.snappy_encode, codec.lz4_encode, codec.zstd_encode]
DECODERS = [bytes, codec.gzip_decode, codec.snappy_decode, codec.lz4_decode, codec.zstd_decode]
CODEC_MASK = 0x07
LOG_APPEND_TIME = 0x08
TRANSACTIONAL = 0x10
CONTROL = 0x20
DELETE_HORIZON = 0x40
ABORT_KEY = bytes(4)
# The base offset and the length of the rest.
FRAME = struct.Struct(">qi")
# The two parts of the header: up to the checksum, and the fields that the checksum covers.
PREFIX = struct.Struct(">qiibI")
COVERED = struct.Struct(">hiqqqhii")


class Record(NamedTuple):
    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    # As encoded, beginning with their number.
    headers: bytes = b"\0"


@dataclass
class ProducerState:
    id: int = -1
    epoch: int = -1
    sequence: int = -1


@dataclass(frozen=True)
class Batch:
    base: int
    end: int
    leader_epoch: int
    attributes: int
    max_timestamp: int
    producer: ProducerState
    records: list[Record]

    @property
    def is_control(self) -> bool:
        return bool(self.attributes & CONTROL)

    def __repr__(self) -> str:
        return (
            f"{'' if self.records else 'empty '}{'marker' if self.is_control else 'batch'} {self.base}..{self.end - 1}"
        )


def sized(content: bytes | None) -> bytes:
    return varint(-1) if content is None else varint(len(content)) + content


def encode(records: list[Record], attributes: int, max_timestamp: int, producer: ProducerState) -> bytes:
    first = records[0]
    body = b""
    for record in records:
        deltas = varint(record.timestamp - first.timestamp) + varint(record.offset - first.offset)
        body += sized(b"\0" + deltas + sized(record.key) + sized(record.value) + record.headers)

    count = len(records)
    covered = COVERED.pack(
        attributes, count - 1, first.timestamp, max_timestamp, producer.id, producer.epoch, producer.sequence, count
    )
    covered += ENCODERS[attributes & CODEC_MASK](body)
    return PREFIX.pack(0, PREFIX.size - FRAME.size + len(covered), -1, 2, calc_crc32c(covered)) + covered


def read_varint(source: BytesIO) -> int:
    number = 0
    for shift in range(0, 64, 7):
        byte = source.read(1)[0]
        number |= (byte & 0x7F) << shift
        if byte < 0x80:
            break
    return (number >> 1) ^ -(number & 1)


def read_sized(source: BytesIO) -> bytes | None:
    size = read_varint(source)
    return None if size < 0 else source.read(size)


@cache
def decode(raw: bytes) -> Batch:
    base, _, leader_epoch, _, checksum = PREFIX.unpack_from(raw)
    attributes, last_delta, base_timestamp, max_timestamp, *producer, count = COVERED.unpack_from(raw, PREFIX.size)
    if checksum != calc_crc32c(raw[PREFIX.size :]):
        raise Failure(f"the batch at offset {base} has a wrong checksum")
    if count == 0 and attributes & CODEC_MASK:
        raise Failure(f"the batch at offset {base} is compressed, but has no records")

    body = BytesIO(DECODERS[attributes & CODEC_MASK](raw[PREFIX.size + COVERED.size :]))
    records = []
    for _ in range(count):
        fields = BytesIO(read_sized(body)[1:])
        create_time = base_timestamp + read_varint(fields)
        timestamp = max_timestamp if attributes & LOG_APPEND_TIME else create_time
        records.append(
            Record(base + read_varint(fields), timestamp, read_sized(fields), read_sized(fields), fields.read())
        )
    return Batch(
        base, base + last_delta + 1, leader_epoch, attributes, max_timestamp, ProducerState(*producer), records
    )


def decode_all(raw: bytes) -> list[Batch]:
    """The complete batches of a response. Kafka can add the beginning of one more."""
    batches = []
    start = 0
    while start + FRAME.size <= len(raw):
        end = start + FRAME.size + FRAME.unpack_from(raw, start)[1]
        if end > len(raw):
            break
        batches.append(decode(raw[start:end]))
        start = end
    return batches
