"""Records that exist only as compressed entries of the journals. A node writes such entries only while its disk is saturated."""

import re
import sys

import journal
from acknowledged import Acknowledged, offset_of
from harness import await_state, command, expect
from harness.paths import TESTS
from release_cluster import TIMEOUT_S, ReleaseCluster
from writer import Writer

TOPIC = "compressed"
DELAY_FILE = "sync-delay"
# A disk counts as saturated above 10 ms for each megabyte.
DELAY_US = 5_000
# Zeros take no room in an archive. With journal files of 16 MiB, a batch of 64 KiB would skip the journal.
FILLER = bytes(60_000)
FILLERS_PER_CHECK = 30
# The journal compresses batches from 2 KiB on.
VALUE_BYTES = 2048
RECORDS = 3


def connect(cluster: ReleaseCluster) -> None:
    """Lets `saturate` delay the syncs of the nodes. Takes effect when they start."""
    library = cluster.folder / "slow_sync.so"
    command(["cc", "-shared", "-fPIC", "-o", library, TESTS / "support/harness/slow_sync.c"])

    delay_file = cluster.folder / DELAY_FILE
    delay_file.write_bytes(bytes(4))
    for node in cluster.nodes:
        node.env |= {"LD_PRELOAD": str(library), "SYNC_DELAY_FILE": str(delay_file)}


def delay_syncs(cluster: ReleaseCluster, delay_us: int) -> None:
    # Truncating the file would crash the nodes, which have mapped it.
    with (cluster.folder / DELAY_FILE).open("r+b") as file:
        file.write(delay_us.to_bytes(4, sys.byteorder))


def saturate(cluster: ReleaseCluster, state: Acknowledged) -> int:
    """Writes filler until each node compresses, which it then does for the next 64 MiB. Returns the end offset of the filler."""
    writer = Writer(cluster, state)

    def write_and_check() -> bool:
        for _ in range(FILLERS_PER_CHECK):
            writer.send_record(TOPIC, 0, writer.next_number(), b"filler", FILLER)
            writer.flush()
        return all(node.metric("chronik_journal_compression_saved_bytes_total") for node in cluster.nodes)

    delay_syncs(cluster, DELAY_US)
    await_state("the compression of the journals", write_and_check, 2 * TIMEOUT_S)
    delay_syncs(cluster, 0)
    return len(writer.delivered)


def write(cluster: ReleaseCluster, state: Acknowledged) -> None:
    writer = Writer(cluster, state)
    for _ in range(RECORDS):
        number = writer.next_number()
        writer.send_record(TOPIC, 0, number, b"large", str(number).zfill(VALUE_BYTES).encode())
        writer.flush()
    writer.note_delivered()


def check_only_compressed(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Each stopped node has the first records of the topic in compressed entries, and in no segment."""
    records = state.records[TOPIC][0][:RECORDS]
    offsets = {offset_of(record) for record in records}

    for node in cluster.nodes:
        texts = [entry.text for entry in journal.entries(node, state.topic_names) if entry.topic == TOPIC]
        found = {int(append[1]) for text in texts if (append := re.match(r"append (\d+)\..*, compressed", text))}
        expect(f"offsets without a compressed entry on node {node.number}", offsets - found, set())

        segments = b"".join(path.read_bytes() for volume in node.volumes for path in volume.glob(f"{TOPIC}-0/*.log"))
        flushed = [offset_of(record) for record in records if record.split()[3].encode() in segments]
        expect(f"offsets of compressed entries in the segments of node {node.number}", flushed, [])
