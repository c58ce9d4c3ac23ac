"""The files of replicated logs: random damage that leaves each record intact on one replica, and a comparison of the replicas."""

import functools
import os
import random
import struct
from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path

from harness.wire import COVERED_FROM, crc32c

KINDS = [
    ".log",
    ".index",
    ".timeindex",
    ".txnindex",
    ".producers",
    ".snapshot",
    "leader-epoch-checkpoint",
    "partition.metadata",
]
HOW = ["wrong bit", "zeroed sector", "truncated", "missing"]
SECTOR = 512
ATTEMPTS = 50
# Base offset, bytes after the length, leader epoch, magic, checksum, attributes, last offset minus base offset.
HEAD = struct.Struct(">qiibIhi")
HEADER_BYTES = 61
END = 1 << 62


@dataclass(frozen=True)
class Batch:
    position: int
    offsets: range
    content: bytes


def read(path: Path) -> bytes | None:
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return None


@functools.cache
def has_checksum(batch: bytes) -> bool:
    return crc32c(batch[COVERED_FROM:]) == HEAD.unpack_from(batch)[4]


@functools.lru_cache(maxsize=20_000)
def batches(content: bytes, offset: int) -> list[Batch]:
    """The batches of a segment with this base offset, up to the first invalid one."""
    found, position = [], 0
    while position + HEADER_BYTES <= len(content):
        base, rest, _, magic, _, _, delta = HEAD.unpack_from(content, position)
        batch = content[position : position + 12 + rest]
        if (
            base != offset
            or magic != 2
            or len(batch) != 12 + rest
            or len(batch) < HEADER_BYTES
            or not has_checksum(batch)
        ):
            break
        offset += delta + 1
        found.append(Batch(position, range(base, offset), batch))
        position += len(batch)
    return found


def segments(folder: Path) -> list[Path]:
    return sorted(folder.glob("*.log"))


@dataclass
class Log:
    name: str
    folders: list[Path]
    is_compacted: bool

    def valid_batches(self, folder: Path) -> list[Batch]:
        """The batches of a replica from offset 0 up to the first damage or gap."""
        found: list[Batch] = []
        for path in segments(folder):
            if int(path.stem) != (found[-1].offsets.stop if found else 0):
                break
            found += batches(read(path) or b"", int(path.stem))
        return found

    def flushed_end(self, of: Callable[[Iterable[int]], int]) -> int:
        """The `min` or `max` of the ends of the valid batches."""
        return of(valid[-1].offsets.stop if (valid := self.valid_batches(folder)) else 0 for folder in self.folders)

    def has_closed_segments(self) -> bool:
        return all(len(segments(folder)) >= (2 if self.is_compacted else 4) for folder in self.folders)

    def differences(self, end: int) -> list[str]:
        """How the replicas differ below `end`. Each replica is compacted by itself, so those of a compacted log only have to be valid."""
        found, contents = [], set()
        for folder in self.folders:
            valid = self.valid_batches(folder)
            reached = valid[-1].offsets.stop if valid else 0
            if reached < end:
                found.append(f"{folder} is valid only up to offset {reached} of {end}")
            contents.add(b"".join(batch.content for batch in valid if batch.offsets.start < end))
        return found or ([f"the replicas of {self.name} differ"] if len(contents) > 1 and not self.is_compacted else [])


@dataclass
class Damage:
    kind: str
    how: str
    path: Path
    position: int
    content: bytes | None = field(repr=False)


class Damages:
    """The damages of one round, to replicas that are intact at its start."""

    def __init__(self, logs: list[Log], rng: random.Random) -> None:
        self.logs, self.rng = logs, rng
        self.done: list[Damage] = []
        # Records that not all replicas have flushed are not damaged.
        self.ends = {log.name: log.flushed_end(min) for log in logs}
        self.ranges: dict[Path, list[range]] = defaultdict(list)

    def add(self, kind: str, how: str) -> None:
        """Damages a random file of this kind, if there is a suitable one."""
        count = len(self.done)
        for _ in range(ATTEMPTS):
            if len(self.done) == count:
                self.attempt(kind, how)

    def attempt(self, kind: str, how: str) -> None:
        log = self.rng.choice(self.logs)
        folder = self.rng.choice(log.folders)
        paths = sorted(folder.glob(f"*{kind}"))
        if not paths:
            return
        # The newest files are in use, and the replicas have damage close to each other there.
        path = self.rng.choice(paths[-3:] if self.rng.random() < 0.5 else paths)
        try:
            with path.open("r+b") as file:
                before = file.read()
                if not before or any(damage.path == path for damage in self.done):
                    return
                position, content = self.changed(before, how, kind, path)
                if content == before or (kind == ".log" and not self.may_damage(log, path, before, content)):
                    return
                if content is None:
                    path.unlink()
                elif how == "truncated":
                    file.truncate(position)
                else:
                    os.pwrite(file.fileno(), content[position : position + SECTOR], position)
        except FileNotFoundError:
            return
        self.done.append(Damage(kind, how, path, position, content))

    def changed(self, before: bytes, how: str, kind: str, path: Path) -> tuple[int, bytes | None]:
        position = self.rng.randrange(len(before))
        valid = batches(before, int(path.stem)) if kind == ".log" else []
        if valid and self.rng.random() < 0.5:
            # No checksum covers the first fields of a batch, and a file that ends between batches looks complete.
            position = self.rng.choice(valid).position + (0 if how == "truncated" else self.rng.randrange(COVERED_FROM))
        if how == "wrong bit":
            return position, before[:position] + bytes([before[position] ^ 1 << self.rng.randrange(8)]) + before[
                position + 1 :
            ]
        if how == "zeroed sector":
            position -= position % SECTOR
            return position, (before[:position] + bytes(SECTOR) + before[position + SECTOR :])[: len(before)]
        return (position, before[:position]) if how == "truncated" else (0, None)

    def may_damage(self, log: Log, path: Path, before: bytes, content: bytes | None) -> bool:
        """Whether the records stay intact on another replica. If so, notes them as damaged."""
        folder, after = path.parent, content or b""
        hit = [
            b.offsets
            for b in batches(before, int(path.stem))
            if after[b.position : b.position + len(b.content)] != b.content
        ]
        if not hit or hit[-1].stop > self.ends[log.name]:
            return False
        offsets = range(hit[0].start, hit[-1].stop)
        if log.is_compacted:
            offsets = range(END)
        elif len(after) < len(before) and path == segments(folder)[-1]:
            offsets = range(offsets.start, END)

        def is_damaged(other: Path) -> bool:
            return any(damaged.start < offsets.stop and offsets.start < damaged.stop for damaged in self.ranges[other])

        if all(is_damaged(other) for other in log.folders if other != folder):
            return False
        self.ranges[folder].append(offsets)
        return True

    def remaining(self) -> list[str]:
        """The derived files that are still damaged. Compaction and flushes also remove such files, so a missing one can be correct."""
        missing = {damage.path for damage in self.done if damage.content is None}

        def remains(damage: Damage) -> bool:
            if damage.content is not None:
                return read(damage.path) == damage.content
            # A flush removes the snapshot of a segment that is missing. Retention writes it again when it is needed.
            if damage.kind in (".producers", ".snapshot") and damage.path.with_suffix(".log") in missing:
                return False
            is_compacted = any(log.is_compacted and damage.path.parent in log.folders for log in self.logs)
            is_needed = not damage.kind.startswith(".") or (
                not is_compacted and damage.path.with_suffix(".log").exists()
            )
            return is_needed and not damage.path.exists()

        return [f"not rebuilt: {damage}" for damage in self.done if damage.kind != ".log" and remains(damage)]
