"""Random histories. The seed selects the cleanup, and which kinds of producers, timestamps and steps take part."""

from enum import Enum, auto
from random import Random
from typing import TypeVar

from batches import ENCODERS, NO_TIMESTAMP, Record, sized
from harness.wire import varint
from partition import Settings
from writer import DAY_MS, HOUR_MS, Kind, Producer, Writer, day

T = TypeVar("T")
STEPS = 25
# Records that are out of order differ from the current day of their history by at most this.
DISORDER_DAYS = 3
# Kafka removes the records of a transaction, then their empty batch, then sets the horizon of the marker, then removes it.
FINAL_COMPACTIONS = 4
HEADERS = varint(2) + sized(b"name") + sized(b"value") + sized(b"null") + sized(None)


class Timestamps(Enum):
    ASCENDING = auto()
    EQUAL = auto()
    OUT_OF_ORDER = auto()
    MISSING = auto()
    ZERO = auto()
    OLD = auto()


class SeededHistory:
    """No draw depends on a response, so a seed gives the same steps for each cluster."""

    def __init__(self, seed: int, writer: Writer) -> None:
        self.random = Random(seed)
        self.writer = writer
        self.kinds = self.some(list(Kind))
        self.timestamps = self.some(list(Timestamps))
        self.keys: list[bytes | None] = [b"key-%d" % number for number in range(self.random.choice([3, 10, 40]))]
        self.today = self.random.choice([-1000, 10])
        self.trims = False
        self.compacts = False
        self.start = 0

    def some(self, choices: list[T]) -> list[T]:
        return self.random.sample(choices, self.random.randint(2, len(choices)))

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def begin(self, settings: Settings) -> None:
        compression = (
            self.random.choice(["uncompressed", "gzip", "snappy", "lz4", "zstd"]) if self.chance(0.3) else "producer"
        )
        self.writer.create({"compression.type": compression} | settings)

        # The first segment is older than all others, so each retention has something to remove.
        self.writer.put("first", day(-3000))
        self.writer.put("second", day(self.today))

    def timestamp(self, kind: Timestamps, offset: int) -> int:
        match kind:
            case Timestamps.ASCENDING:
                return day(self.today) + offset
            case Timestamps.EQUAL:
                return day(self.today)
            case Timestamps.OUT_OF_ORDER:
                return day(self.today + self.random.randint(-DISORDER_DAYS, DISORDER_DAYS)) + self.random.randrange(
                    1000
                )
            case Timestamps.MISSING:
                return NO_TIMESTAMP
            case Timestamps.ZERO:
                return 0
            case Timestamps.OLD:
                return day(-2000) + offset

    def send(self, producer: Producer) -> None:
        kinds = self.timestamps if self.chance(0.4) else [self.random.choice(self.timestamps)]
        records = []
        for offset in range(self.writer.end, self.writer.end + self.random.choice([1, 1, 2, 5])):
            timestamp = self.timestamp(self.random.choice(kinds), offset)
            value = self.random.choice([None, b"", b"value-%d" % offset, b"%d-" % offset * 30])
            records.append(
                Record(offset, timestamp, self.random.choice(self.keys), value, self.random.choice([b"\0", HEADERS]))
            )

        wrong_maximum = (
            self.random.choice([NO_TIMESTAMP, 0, records[0].timestamp, day(5000)]) if self.chance(0.2) else None
        )
        self.writer.send(producer, records, self.random.randrange(len(ENCODERS)), wrong_maximum)

    def steps(self, kinds: list[Kind]) -> None:
        """Adds producers of these kinds. The earlier producers continue."""
        for kind in kinds:
            self.writer.producer(kind)

        for _ in range(STEPS):
            producer = self.random.choice(self.writer.producers)
            self.send(producer)
            if producer.in_transaction and self.chance(0.4):
                self.writer.end_transaction(producer, commit=self.chance(0.5))
            if self.chance(0.1):
                self.writer.bump_epoch(producer)
            if self.chance(0.2):
                self.today += 1
            if self.chance(0.05) and self.trims:
                self.trim()
            if self.chance(0.08) and len(self.writer.partition.cluster.brokers) > 1:
                self.writer.partition.change_leader()

    def trim(self) -> None:
        # A trim behind the flushed records ends their segment. The next one could then begin without a timestamp, and
        # would not roll for a compaction.
        if self.compacts:
            self.writer.flush()
        self.start = self.random.randint(self.start, (self.start + self.writer.end) // 2)
        self.writer.partition.trim(self.start)

    def end_transactions(self) -> None:
        for producer in self.writer.producers:
            if producer.in_transaction:
                self.writer.end_transaction(producer, commit=self.chance(0.5))

    def compact(self) -> None:
        self.end_transactions()
        # A new segment needs a timestamp after all others, also after those of markers.
        self.today = max(self.today, 0) + DISORDER_DAYS + 2
        self.writer.compact(day(self.today))

    def trimmed(self) -> None:
        self.keys.append(None)
        self.trims = True
        self.begin({"message.timestamp.type": "LogAppendTime"} if self.chance(0.25) else {})
        self.steps(self.kinds)
        self.end_transactions()
        self.writer.flush()
        self.steps([])

    def expired_by_time(self) -> None:
        self.today = -1000
        self.begin({})
        # Markers have the current time, and would keep all later segments.
        self.steps([Kind.PLAIN, Kind.IDEMPOTENT])
        oldest_day = self.today + self.random.randint(-2, DISORDER_DAYS)
        self.steps(self.kinds)
        self.writer.expire("retention.ms", -oldest_day * DAY_MS + 12 * HOUR_MS)

    def expired_by_size(self) -> None:
        self.today = 10
        # The brokers compress to different sizes.
        self.begin({"compression.type": "producer"})
        self.steps(self.kinds)
        self.steps([])
        self.writer.expire("retention.bytes", self.random.randint(1500, 3400))

    def compacted(self, settings: Settings | None = None) -> None:
        self.trims = self.chance(0.4)
        self.compacts = True
        self.begin({"cleanup.policy": "compact,delete" if self.trims else "compact"} | (settings or {}))
        self.steps(self.kinds)
        self.compact()
        self.steps(self.kinds)
        for _ in range(FINAL_COMPACTIONS):
            self.compact()

        # The log ends with a marker or an open transaction. No further compaction can remove these records.
        last = self.writer.producer(Kind.TRANSACTIONAL)
        self.writer.put("last", day(self.today), last)
        if self.chance(0.7):
            self.writer.end_transaction(last, commit=True)

    def purged(self) -> None:
        self.compacted({"delete.retention.ms": 0})

    def compacted_with_append_time(self) -> None:
        self.compacted(
            {
                "message.timestamp.type": "LogAppendTime",
                "segment.ms": 1,
                "delete.retention.ms": self.random.choice([0, DAY_MS]),
            }
        )


CLEANUPS = [
    SeededHistory.trimmed,
    SeededHistory.expired_by_time,
    SeededHistory.expired_by_size,
    SeededHistory.compacted,
    SeededHistory.purged,
    SeededHistory.compacted_with_append_time,
]


def name(seed: int) -> str:
    return f"{CLEANUPS[seed % len(CLEANUPS)].__name__}_{seed}"


def write(seed: int, writer: Writer) -> None:
    CLEANUPS[seed % len(CLEANUPS)](SeededHistory(seed, writer))
