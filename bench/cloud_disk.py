"""Disks that behave like cloud volumes: ext4 on a loop device in memory, with a limited rate and slower syncs. Needs root."""

import os
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from runner.common import REPOSITORY, command

SIZE = "12G"
# The limits of cgroups version 1 apply to a device, also to the kernel's own writes.
THROTTLE = Path("/sys/fs/cgroup/blkio")
SECTOR_BYTES = 512


@dataclass(frozen=True)
class Disk:
    """Zero means no limit. Reads and writes each get the rate.

    Operations are counted and not limited: the kernel would limit them before it merges adjacent ones, unlike a cloud volume.
    """

    sync_delay_ms: int = 0
    mb_per_s: int = 0


@dataclass
class Mounted:
    directory: Path
    device: str
    # For the processes that use the disk.
    environment: dict[str, str]

    def written(self) -> tuple[int, int]:
        """The write operations and the bytes so far."""
        fields = [int(field) for field in Path(f"/sys/block/{self.device}/stat").read_text().split()]
        return fields[4], fields[6] * SECTOR_BYTES


@contextmanager
def mounted(disk: Disk) -> Iterator[Mounted]:
    with ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="chronik-disk-", dir="/tmp")))
        memory, directory, library = work / "memory", work / "disk", work / "slow_sync.so"
        command(["cc", "-O2", "-shared", "-fPIC", "-o", library, REPOSITORY / "bench/slow_sync.c"])
        mount(stack, memory, "-t", "tmpfs", "-o", f"size={SIZE}", "tmpfs")
        command(["truncate", "-s", SIZE, memory / "image"])
        device = Path(command(["losetup", "--find", "--show", memory / "image"]).strip())
        stack.callback(command, ["losetup", "--detach", device])
        # A cloud volume has no volatile cache, so a sync sends no flush to it.
        cache = Path(f"/sys/block/{device.name}/queue/write_cache")
        stack.callback(cache.write_text, cache.read_text())
        cache.write_text("write through")
        command(["mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=1,lazy_journal_init=1,nodiscard", device])
        mount(stack, directory, "-o", "noinit_itable", str(device))
        if disk.mb_per_s:
            limit(stack, Path(f"/sys/block/{device.name}/dev").read_text().strip(), disk)
        yield Mounted(directory, device.name, {"LD_PRELOAD": str(library), "SYNC_DELAY_US": str(1000 * disk.sync_delay_ms)})


def mount(stack: ExitStack, directory: Path, *arguments: str) -> None:
    directory.mkdir()
    command(["mount", *arguments, directory])
    stack.callback(command, ["umount", directory])


def limit(stack: ExitStack, device: str, disk: Disk) -> None:
    """Limits the device with this major and minor number until `stack` ends."""
    if not THROTTLE.exists():
        sys.exit(f"a disk with a limited rate needs the controller blkio of cgroups version 1 in {THROTTLE}")
    for direction in ("read", "write"):
        rules = THROTTLE / f"blkio.throttle.{direction}_bps_device"
        rules.write_text(f"{device} {disk.mb_per_s * 1_000_000}")
        stack.callback(rules.write_text, f"{device} 0")


@contextmanager
def used_by_new_nodes(disk: Disk) -> Iterator[Mounted]:
    """Brokers that start meanwhile have their data on a new disk."""
    with mounted(disk) as volume:
        environment, directory = dict(os.environ), tempfile.tempdir
        os.environ.update(volume.environment)
        tempfile.tempdir = str(volume.directory)
        try:
            yield volume
        finally:
            tempfile.tempdir = directory
            os.environ.clear()
            os.environ.update(environment)
