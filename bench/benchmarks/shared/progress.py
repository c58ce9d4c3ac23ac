"""The line that `bench/shared` prints for each second."""

import os
import sys
import time
from pathlib import Path
from threading import Event, Thread
from typing import NamedTuple, Self

from benchmarks.clients.applications import Import, Service
from benchmarks.disturbances import TICKS
from benchmarks.figures import percentiles
from benchmarks.limited.cloud_disk import Mounted


class Counters(NamedTuple):
    time: float
    samples: int
    imported_mb: float
    written_mb: list[float]
    idle_s: float


class Ticker:
    """Prints until its context ends. An operation counts in the second of its response."""

    def __init__(self, volumes: list[Mounted], service: Service | None, neighbor: Import | None = None) -> None:
        self.volumes = volumes
        self.samples = service.samples if service else []
        self.neighbor = neighbor
        self.ended = Event()
        self.thread = Thread(target=self.run, daemon=True)

    def __enter__(self) -> Self:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ended.set()
        self.thread.join()

    def counters(self) -> Counters:
        # The cores are also idle while they wait for a disk.
        idle_ticks = sum(map(int, Path("/proc/stat").read_text().split()[4:6]))
        return Counters(
            time=time.monotonic(),
            samples=len(self.samples),
            imported_mb=self.neighbor.acknowledged_mb if self.neighbor else 0,
            written_mb=[volume.written()[1] / 1e6 for volume in self.volumes],
            idle_s=idle_ticks / TICKS / (os.cpu_count() or 1),
        )

    def run(self) -> None:
        before = self.counters()
        begin = before.time
        while not self.ended.wait(1):
            now = self.counters()
            print(f"{now.time - begin:5.0f} s | {self.line(before, now)}", file=sys.stderr)
            before = now

    def line(self, before: Counters, now: Counters) -> str:
        latency = "no responses"
        if times_ms := [sample.ms for sample in self.samples[before.samples : now.samples]]:
            ranks = percentiles(times_ms)
            latency = f"p50 {ranks['p50_ms']:6.1f} p99 {ranks['p99_ms']:6.1f} max {max(times_ms):6.1f} ms"

        seconds = now.time - before.time
        imported = (now.imported_mb - before.imported_mb) / seconds
        written = zip(before.written_mb, now.written_mb, strict=True)
        disks = " ".join(f"{(later - earlier) / seconds:5.1f}" for earlier, later in written)
        busy = 1 - (now.idle_s - before.idle_s) / seconds
        return f"{latency:35} | import {imported:5.1f} MB/s | disks {disks} MB/s | cores {busy:4.0%}"
