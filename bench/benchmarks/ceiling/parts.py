"""The parts of a node whose CPU time `bench/ceiling` measures, and the threads that share the work of each."""

from collections.abc import Callable
from typing import NamedTuple

from benchmarks.profiler import Sample

CORES_PER_FLUSHER = 4
FLUSHERS_MAX = 8


class Part(NamedTuple):
    text: str
    contains: Callable[[Sample], bool]
    # For a number of cores, the number of threads that share the work.
    threads: Callable[[int], int] = lambda cores: 1
    # Such threads do not run under each load.
    is_optional: bool = False


def flushers(cores: int) -> int:
    """The rule of the broker, with the default of `worker.threads`."""
    return max(1, min(cores // CORES_PER_FLUSHER, FLUSHERS_MAX))


def is_flush(sample: Sample) -> bool:
    return sample.thread == "flush" or sample.is_in("::flush_round")


def is_compression(sample: Sample) -> bool:
    return sample.is_in("chronik_journal::compression::") or sample.is_in("lz4")


def is_receiving(sample: Sample) -> bool:
    """The follower opens the stream, and spawns the task of its connection there."""
    return sample.is_in("<chronik_peer::peers::Peers>::open::")


def is_sending(sample: Sample) -> bool:
    """One task of the leader drives the connection and serves the follower."""
    functions = ("chronik_peer::stream_driver::run", "chronik_core::replication::leader::serve::")
    return any(map(sample.is_in, functions)) and not is_receiving(sample)


JOURNAL = Part("thread `journal`", lambda sample: sample.thread == "journal")
# A slow disk has several of these threads, but their number does not follow the cores.
JOURNAL_WRITES = Part("threads `journal-write`", lambda sample: sample.thread == "journal-write", is_optional=True)
JOURNAL_FILES = Part("thread `journal-files`", lambda sample: sample.thread == "journal-files", is_optional=True)
FLUSH = Part("flush", is_flush, flushers)
# If the thread of the journal compresses, this time is also a part of that thread.
COMPRESSION = Part("LZ4, in any thread", is_compression, lambda cores: cores)
STREAM_SENDS = Part("leader: task that sends", is_sending)
STREAM_READS = Part("follower: task that reads the socket", is_receiving)
STREAM_APPENDS = Part(
    "follower: task that appends", lambda sample: sample.is_in("chronik_core::replication::follower::")
)
ALL_THREADS = Part("all threads", lambda sample: True, lambda cores: cores)
