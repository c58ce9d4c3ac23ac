"""Topics with each kind of batch that Kafka stores."""

import time
from itertools import count, pairwise

from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource
from harness import KafkaNode, await_state, clients, records

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
UNCOMPACTED = [*CODECS, "history", "transactions"]
TOPICS = [*UNCOMPACTED, "compacted"]
COMPACTION = {
    "cleanup.policy": "compact",
    "segment.ms": "100",
    "min.cleanable.dirty.ratio": "0",
    "delete.retention.ms": "100",
}
YEAR_MS = 365 * 86_400_000
# A broker with ZooKeeper knows no topics for a moment after its start. librdkafka must not take them for deleted.
PATIENT = {"topic.metadata.propagation.max.ms": 900_000}


class Contents:
    def __init__(self, source, random):
        self.source, self.random = source, random
        clients.create_topics(source.bootstrap, UNCOMPACTED, 1)
        clients.create_topics(source.bootstrap, ["compacted"], 1, COMPACTION)
        self.writers = {
            codec: records.producer(source, PATIENT | {"compression.type": codec, "batch.num.messages": 50})
            for codec in CODECS
        }
        self.replace_teller()
        # Only the broker default of the source keeps these records.
        records.write(
            self.writers["none"], "history", [(None, b"old")] * 10, timestamp=int(time.time() * 1000) - YEAR_MS
        )
        self.compact()

    def replace_teller(self):
        self.teller = records.producer(
            self.source, PATIENT | {"transactional.id": "teller", "transaction.timeout.ms": 900_000}
        )

    def write(self, number):
        for codec, writer in self.writers.items():
            records.write(
                writer,
                codec,
                ((b"%d" % n, self.random.randbytes(100).hex().encode()) for n in range(number)),
                headers={"codec": codec},
            )
        self.transaction("transactions", b"committed", self.teller.commit_transaction)
        self.transaction("transactions", b"aborted", self.teller.abort_transaction)

    def transaction(self, topic, value, end=None):
        self.teller.begin_transaction()
        records.write(self.teller, topic, [(b"%d" % n, value) for n in range(10)])
        if end:
            end(records.TIMEOUT_S)

    def compact(self):
        """Writes until the cleaner has left gaps, batches that lack records, and an empty control batch."""
        writer = self.writers["lz4"]
        self.transaction("compacted", b"replaced", self.teller.commit_transaction)
        # The cleaner keeps the header of a marker that is the only batch of its producer epoch.
        self.transaction("compacted", b"aborted")
        self.replace_teller()
        records.write(writer, "compacted", [*((b"%d" % n, b"value") for n in range(20)), (b"0", None)])
        numbers = count()

        def is_cleaned():
            records.write(writer, "compacted", [(b"last", b"%d" % next(numbers))])
            found = list(records.batches(records.stored(self.source.nodes[0], "compacted")))
            return (
                any(earlier.last + 1 < later.first for earlier, later in pairwise(found))
                and any(0 < batch.records <= batch.last - batch.first for batch in found)
                # Kafka 3.0 does not let the markers of its last cleaned segment expire.
                and (
                    any(batch.is_control and not batch.records for batch in found)
                    or not isinstance(self.source.nodes[0], KafkaNode)
                )
            )

        await_state("the compaction of the source", is_cleaned, records.TIMEOUT_S, every_s=0.3)
        # A mirror that is behind for longer than this time would be stale.
        admin = clients.admin(self.source.bootstrap)
        entry = ConfigEntry("delete.retention.ms", "86400000", incremental_operation=AlterConfigOpType.SET)
        resource = ConfigResource(ConfigResource.Type.TOPIC, "compacted", incremental_configs=[entry])
        admin.incremental_alter_configs([resource])[resource].result(records.TIMEOUT_S)
