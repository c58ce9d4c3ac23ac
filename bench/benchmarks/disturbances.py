"""Effects of the machine that disturb a measurement: stolen CPU time, and a disk that stalls."""

import os
import tempfile
import time
from pathlib import Path

TICKS = os.sysconf("SC_CLK_TCK")
STALL_MS = 20


def steal_seconds() -> float:
    """CPU time that the host gave to other virtual machines."""
    return int(Path("/proc/stat").read_text().split()[8]) / TICKS


def sync_times_ms(directory: Path, seconds: float) -> list[float]:
    """The sorted durations of writes of 4 KiB with fdatasync."""
    times = []
    end = time.monotonic() + seconds
    with tempfile.TemporaryFile(dir=directory) as file:
        while (begin := time.monotonic()) < end:
            os.pwrite(file.fileno(), bytes(4096), 0)
            os.fdatasync(file)
            times.append(1000 * (time.monotonic() - begin))
    return sorted(times)


def await_quiet_disk(directory: Path, attempts: int = 8) -> None:
    """After gigabytes of writes, some disks stall all programs for several seconds."""
    os.sync()
    for _ in range(attempts):
        if sync_times_ms(directory, 2)[-1] < STALL_MS:
            return
