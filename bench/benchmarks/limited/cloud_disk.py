"""Disks that behave like cloud volumes: XFS on a loop device in memory, with limited rates and slower syncs. Needs root."""

import os
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from harness import REPOSITORY, command

SIZE = "12G"
# The limits of cgroups version 1 apply to a device, also to the kernel's own writes.
THROTTLE = Path("/sys/fs/cgroup/blkio")
SECTOR_BYTES = 512
PROBES = 500
LINUX_READ_AHEAD_KB = 128


@dataclass(frozen=True)
class Disk:
    """Zero means no limit. Reads and writes each get `mb_per_s`.

    The kernel applies `writes_per_s` before it merges adjacent writes, unlike a cloud volume.
    """

    sync_delay_ms: int = 0
    mb_per_s: int = 0
    writes_per_s: int = 0


@dataclass
class Mounted:
    directory: Path
    # The folder of the device in /sys/block.
    device: Path
    library: Path
    delay_file: Path

    def written(self) -> tuple[int, int]:
        """The write operations, after merging, and the bytes so far."""
        fields = [int(field) for field in (self.device / "stat").read_text().split()]
        return fields[4], fields[6] * SECTOR_BYTES

    def behave_like(self, disk: Disk) -> None:
        """Also applies to running brokers."""
        # Truncating the file would crash the processes that have mapped it.
        with self.delay_file.open("r+b") as file:
            file.write((1000 * disk.sync_delay_ms).to_bytes(4, sys.byteorder))

        number = (self.device / "dev").read_text().strip()
        bytes_per_s = disk.mb_per_s * 1_000_000
        for rule, limit in {"read_bps": bytes_per_s, "write_bps": bytes_per_s, "write_iops": disk.writes_per_s}.items():
            (THROTTLE / f"blkio.throttle.{rule}_device").write_text(f"{number} {limit}")

    def sync(self) -> None:
        command(["sync", "--file-system", self.directory])

    def sync_times_ms(self) -> list[float]:
        """The durations of writes of 4 KiB with fdatasync, including the delay that a broker gets."""
        delay_s = int.from_bytes(self.delay_file.read_bytes(), sys.byteorder) / 1e6
        times = []
        with tempfile.TemporaryFile(dir=self.directory) as file:
            for _ in range(PROBES):
                # As between the records of a low rate, the cores become idle.
                time.sleep(0.001)

                begin = time.monotonic()
                os.pwrite(file.fileno(), bytes(4096), 0)
                if delay_s:
                    time.sleep(delay_s)
                os.fdatasync(file)
                times.append(1000 * (time.monotonic() - begin))
        return times


@contextmanager
def mounted() -> Iterator[Mounted]:
    """A new disk, at first without limits."""
    with ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="chronik-disk-", dir="/tmp")))
        image = work / "memory/image"
        mount(stack, image.parent, "-t", "tmpfs", "-o", f"size={SIZE}", "tmpfs")
        command(["truncate", "-s", SIZE, image])
        device = Path(command(["losetup", "--find", "--show", image]).strip())
        stack.callback(command, ["losetup", "--detach", device])

        volume = Mounted(work / "disk", Path("/sys/block") / device.name, work / "slow_sync.so", work / "sync_delay")
        command(
            ["cc", "-O2", "-shared", "-fPIC", "-o", volume.library, REPOSITORY / "tests/support/harness/slow_sync.c"]
        )
        volume.delay_file.touch()
        volume.behave_like(Disk())
        # A cloud volume has no volatile cache, so a sync sends no flush to it.
        override(stack, volume.device / "queue/write_cache", "write through")
        # A loop device can read megabytes ahead. Each index file that Kafka maps would then put that many zeros into its limited page cache.
        override(stack, volume.device / "queue/read_ahead_kb", LINUX_READ_AHEAD_KB)

        command(["mkfs.xfs", "-q", "-K", device])
        mount(stack, volume.directory, str(device))
        stack.callback(volume.behave_like, Disk())
        yield volume


def mount(stack: ExitStack, directory: Path, *arguments: str) -> None:
    directory.mkdir()
    command(["mount", *arguments, directory])
    stack.callback(command, ["umount", directory])


def override(stack: ExitStack, setting: Path, value: object) -> None:
    """Changes a setting of the kernel until `stack` ends."""
    stack.callback(setting.write_text, setting.read_text())
    setting.write_text(str(value))
