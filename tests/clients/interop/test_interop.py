"""What one client writes, every other reads: whichever library compressed it, and what the broker itself compressed."""

import subprocess
import uuid
from itertools import cycle

import pytest

from adapters import Confluent
from adapters.waiting import await_partitions
from harness import OPTIONS

from . import exchange

# kcat cannot set timestamps or binary keys, so its records are simple ones.
KCAT_LINES = [f"key-{i}\tvalue-{i}" for i in range(exchange.RECORDS)]
WRITERS = [*exchange.CLIENTS, "kcat"]
if OPTIONS.quick:
    CODECS_BY_WRITER = {writer: [codec] for writer, codec in zip(WRITERS, cycle(exchange.CODECS[1:]))}
else:
    CODECS_BY_WRITER = dict.fromkeys(WRITERS, exchange.CODECS)
SOURCES = [
    *(f"{client}-{codec}" for client in WRITERS for codec in CODECS_BY_WRITER[client]),
    *(f"broker-{codec}" for codec in exchange.CODECS[1:]),
]


@pytest.fixture(scope="module")
def written(cluster, tmp_path_factory):
    """Every source's topic, and what was sent to all of them."""
    run, sent = uuid.uuid4().hex[:8], exchange.records()
    topics = {source: f"interop-{run}-{source}" for source in SOURCES}
    admin = Confluent(cluster.bootstrap)
    admin.probe = admin
    for source, topic in topics.items():
        client, _, codec = source.rpartition("-")
        # Incompressible data grows a little, and a whole batch counts.
        config = {"max.message.bytes": "8000000", **({"compression.type": codec} if client == "broker" else {})}
        admin.create_topic(topic, 1, 1, config)
    for topic in topics.values():
        await_partitions(admin, topic, 1)
    for client in exchange.CLIENTS:
        batches = {topics[f"{client}-{codec}"]: (codec, sent) for codec in CODECS_BY_WRITER[client]}
        exchange.write(client, batches, tmp_path_factory.mktemp(client), cluster.bootstrap)
    for codec in CODECS_BY_WRITER["kcat"]:
        subprocess.run(
            ["kcat", "-b", cluster.bootstrap, "-P", "-t", topics[f"kcat-{codec}"], "-p", "0", "-z", codec, "-K", "\t"],
            input="\n".join(KCAT_LINES).encode(), check=True, timeout=30,
        )
    recompressed = {topics[f"broker-{codec}"]: ("none" if codec != "gzip" else "lz4", sent) for codec in exchange.CODECS[1:]}
    exchange.write("confluent-kafka", recompressed, tmp_path_factory.mktemp("broker"), cluster.bootstrap)
    return topics, sent


@pytest.fixture(scope="module")
def seen(cluster, written):
    """What each reader makes of all topics, read once when first asked for."""
    topics, cache = list(written[0].values()), {}

    def by(reader):
        if reader not in cache:
            try:
                cache[reader] = exchange.read(reader, topics, cluster.bootstrap)
            except Exception as error:
                cache[reader] = error
        if isinstance(cache[reader], Exception):
            raise cache[reader]
        return cache[reader]

    return by


def content_for(reader, record):
    """kafka-go reads empty keys and values as null."""
    if reader != "kafka-go":
        return record.content()
    return (record.key or None, record.value or None, tuple((name, value or None) for name, value in record.headers), record.timestamp)


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("reader", exchange.CLIENTS)
def test_reads(reader, source, written, seen):
    topics, sent = written
    got = seen(reader)[topics[source]]
    assert [record.offset for record in got] == list(range(exchange.RECORDS))
    if source.startswith("kcat-"):
        assert [f"{r.key.decode()}\t{r.value.decode()}" for r in got] == KCAT_LINES
    else:
        assert [record.content() for record in got] == [content_for(reader, record) for record in sent]
