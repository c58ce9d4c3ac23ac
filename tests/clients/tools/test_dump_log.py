"""kafka-dump-log reads the broker's segment files: the format on disk is Kafka's own."""

import os
import re
import time
from pathlib import Path

import pytest

from adapters.base import T0, Record, closing, drive
from adapters.waiting import WAIT_S
from harness import await_state

DUMP = "org.apache.kafka.tools.DumpLogSegments"
BATCH = re.compile(r"^baseOffset: (\d+) lastOffset: (\d+) count: (\d+) .*", re.M)


def files(topic, suffix, partition=0):
    found = sorted(Path(os.environ["DATA_DIR"], f"{topic}-{partition}").glob("*" + suffix))
    assert found, f"no {suffix} file of {topic}"
    return found


@pytest.fixture
def dump(tool, flushed):
    def run(topic, *arguments, suffix=".log", partition=0):
        flushed()
        listed = ",".join(map(str, files(topic, suffix, partition)))
        return tool(DUMP, "--files", listed, *arguments, bootstrap=None)

    return run


def field(line, name):
    return re.search(rf"\b{name}: (\S+)", line)[1]


@pytest.mark.parametrize("codec", ["none", "gzip", "snappy", "lz4", "zstd"])
def test_a_segment_of_every_codec(client, topic, dump, codec):
    name = topic()
    # Each value is compressible on its own: librdkafka sends a batch uncompressed if compression does not make it smaller,
    # and it can send a batch with one record.
    values = [f"value-{i}-".ljust(200, ".") for i in range(50)]
    sent = [
        Record(key=b"key-%d" % i, value=value.encode(), headers=(("h", b"1"), ("h", b"2")), timestamp=T0 + i, partition=0)
        for i, value in enumerate(values)
    ]
    client.send(name, sent, codec=codec)
    output = dump(name, "--deep-iteration", "--print-data-log")
    batches = [match[0] for match in BATCH.finditer(output)]
    assert {field(batch, "compresscodec") for batch in batches} == {codec}
    assert {field(batch, "isvalid") for batch in batches} == {"true"}
    assert {field(batch, "magic") for batch in batches} == {"2"}
    assert sum(int(field(batch, "count")) for batch in batches) == 50
    records = [line for line in output.splitlines() if line.startswith("| offset:")]
    assert [int(field(line, "offset")) for line in records] == list(range(50))
    assert [field(line, "payload") for line in records] == values
    assert [field(line, "CreateTime") for line in records] == [str(T0 + i) for i in range(50)]
    assert all("headerKeys: [h,h]" in line for line in records)


@pytest.mark.parametrize("codec", ["uncompressed", "gzip", "snappy", "lz4", "zstd"])
def test_the_topics_codec_is_what_the_segment_holds(client, topic, dump, codec):
    name = topic(compression_type=codec)
    for own in ("none", "lz4", "gzip"):
        client.send(name, [Record(value=b"v" * 100, partition=0)], codec=own)
    batches = [match[0] for match in BATCH.finditer(dump(name, "--deep-iteration"))]
    assert [field(batch, "compresscodec") for batch in batches] == ["none" if codec == "uncompressed" else codec] * 3
    assert {field(batch, "isvalid") for batch in batches} == {"true"}


def test_log_append_time_on_disk(client, topic, dump):
    name = topic(message_timestamp_type="LogAppendTime")
    before = int(time.time() * 1000)
    client.send(name, [Record(value=b"v", timestamp=T0, partition=0)], codec="gzip")
    output = dump(name, "--deep-iteration")
    (stamp,) = re.findall(r"LogAppendTime: (\d+) ", next(m[0] for m in BATCH.finditer(output)))
    assert int(stamp) >= before


def test_producer_fields_of_an_idempotent_producer(client, topic, dump):
    name = topic()
    client.send(name, [Record(value=b"%d" % i, partition=0) for i in range(20)], idempotent=True)
    batches = [match[0] for match in BATCH.finditer(dump(name))]
    assert all(int(field(batch, "producerId")) >= 0 for batch in batches)
    assert field(batches[0], "baseSequence") == "0" and field(batches[-1], "lastSequence") == "19"
    assert {field(batch, "producerEpoch") for batch in batches} == {"0"}


def test_segments_roll_and_their_indexes_agree(client, topic, dump):
    name = topic(segment_bytes=1 << 20, index_interval_bytes=4096)
    for start in range(0, 40, 4):
        client.send(name, [
            Record(value=bytes([i]) * 100_000, timestamp=T0 + i, partition=0) for i in range(start, start + 4)
        ])
    output = dump(name)
    starts = [int(start) for start in re.findall(r"Log starting offset: (\d+)", output)]
    assert len(starts) >= 4 and starts[0] == 0 and starts == sorted(starts)
    ends = [(int(first), int(last)) for first, last, _ in BATCH.findall(output)]
    assert ends[0][0] == 0 and ends[-1][1] == 39
    assert all(after[0] == before[1] + 1 for before, after in zip(ends, ends[1:]))
    assert set(starts) <= {first for first, _ in ends}
    for suffix in (".index", ".timeindex"):
        output = dump(name, suffix=suffix)
        assert "mismatch" not in output.lower() and "out of order" not in output.lower() and "not found" not in output.lower(), output
        assert re.search(r"^(offset|timestamp): \d+", output, re.M), output


@pytest.fixture
def dump_records(dump, flushed):
    """The records of an internal topic with this text, one in each line."""

    def run(topic, decoder, text):
        flushed()
        partitions = [p for p in range(8) if Path(os.environ["DATA_DIR"], f"{topic}-{p}").exists()]
        return [line for p in partitions for line in dump(topic, decoder, partition=p).splitlines() if text in line]

    return run


def test_committed_offsets_in_kafkas_schema(client, topic, dump_records, name):
    group = f"g-{topic()}"
    client.send(name, [Record(value=b"v", partition=0)])
    with closing(client.join(group, name)) as (member,):
        drive([member], lambda seen: seen[member])
        member.commit()
    found = dump_records("__consumer_offsets", "--offsets-decoder", f'"{group}"')
    offset_commit, group_metadata = 'key: {"type":"1"', 'key: {"type":"2"'
    commits = [line for line in found if offset_commit in line]
    assert len(commits) == 1
    assert f'"topic":"{name}","partition":0' in commits[0] and '"offset":1,"leaderEpoch":0' in commits[0]
    assert any(group_metadata in line and '"protocolType":"consumer"' in line for line in found)


def test_transactions_in_kafkas_schema(topic, producer, name, dump_records):
    topic()
    producer.begin_transaction()
    producer.produce(name, b"v", partition=0)
    producer.commit_transaction()

    def states():
        found = dump_records("__transaction_state", "--transaction-log-decoder", f'"{name}"')
        return [re.search(r'"transactionStatus":"(\w+)"', line)[1] for line in found]

    # The response to the commit does not wait for the last record.
    await_state("the completed commit", lambda: "CompleteCommit" in states(), WAIT_S)
    assert states() == ["Empty", "Ongoing", "PrepareCommit", "CompleteCommit"]


def test_compacted_segments_and_their_indexes(client, topic, dump, flushed):
    # A segment with two batches has an entry in each index.
    name = topic(cleanup_policy="compact", min_cleanable_dirty_ratio=0.01, segment_ms=1000, index_interval_bytes=0)
    sent = 0

    def is_compacted():
        nonlocal sent
        sent += 1
        # Each round starts a new segment, and replaces the previous record when both segments are closed.
        for _ in range(2):
            client.send(name, [Record(key=b"key", value=b"value-%04d" % sent, timestamp=T0 + 2000 * sent, partition=0)])
        flushed()
        try:
            return not any(b"value-0001" in segment.read_bytes() for segment in files(name, ".log"))
        except FileNotFoundError:  # a segment was replaced
            return False

    await_state("compaction", is_compacted, 90)
    # Ends the compactions soon.
    client.set_config(name, "cleanup.policy", "delete")

    def dump_again(*arguments, suffix=".log"):
        """Repeats the dump if a compaction replaced a file while the tool was reading."""
        deadline = time.monotonic() + 15
        while True:
            try:
                return dump(name, *arguments, suffix=suffix)
            except AssertionError as error:
                if "NoSuchFileException" not in str(error) or time.monotonic() > deadline:
                    raise

    output = dump_again("--deep-iteration", "--print-data-log")
    batches = [match[0] for match in BATCH.finditer(output)]
    assert {field(batch, "isvalid") for batch in batches} == {"true"}
    assert "payload: value-0001\n" not in output and f"payload: value-{sent:04}\n" in output
    for suffix in (".index", ".timeindex"):
        def is_valid():
            output = dump_again(suffix=suffix).lower()
            return not any(error in output for error in ("mismatch", "out of order", "not found"))

        # The tool compares the index with the segment, which a compaction can replace in between.
        await_state(f"a valid {suffix} file", is_valid, WAIT_S)
