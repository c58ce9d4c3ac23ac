"""The same memory for a node of each system, including its page cache. Needs root."""

import tempfile
from contextlib import ExitStack
from pathlib import Path

from benchmarks.limited.cloud_disk import Mounted, override

GROUPS = Path("/sys/fs/cgroup/memory")
# Enough for Kafka's JVM and for the gigabyte that the readers read.
NODE_BYTES = 3 << 30
# Linux permits dirty pages in 20 % of the memory that processes leave free, here beside Kafka's JVM.
DIRTY_BYTES = 400_000_000
# The default of Linux. Some virtual machines keep dirty pages for longer than any load lasts.
DIRTY_EXPIRE_CENTISECONDS = 3000


def new_group(stack: ExitStack, limit_bytes: int) -> list[str]:
    """Creates the control group of a node. Returns the prefix of a command that runs in this group."""
    # Below the group of this process, whose limits therefore still apply.
    own = next(line for line in Path("/proc/self/cgroup").read_text().splitlines() if ":memory:" in line)
    group = Path(tempfile.mkdtemp(prefix="chronik-node-", dir=GROUPS / own.partition(":/")[2]))
    stack.callback(group.rmdir)
    (group / "memory.limit_in_bytes").write_text(str(limit_bytes))

    # Both systems read their limit at the start, so they must begin in the group.
    return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(group / "cgroup.procs")]


def limit_dirty_pages(stack: ExitStack, volume: Mounted, dirty_bytes: int) -> None:
    """Cgroups version 1 derive the limit of dirty pages from the whole machine, so the device gets a limit of its own."""
    settings = volume.device / "bdi"
    override(stack, settings / "strict_limit", 1)
    override(stack, Path("/proc/sys/vm/dirty_expire_centisecs"), DIRTY_EXPIRE_CENTISECONDS)

    # Without the minimum, a new device would get its share only gradually. The kernel stores both bounds as ratios.
    maximum = settings / "max_ratio_fine"
    stack.callback(maximum.write_text, maximum.read_text())
    (settings / "max_bytes").write_text(str(dirty_bytes))
    override(stack, settings / "min_ratio_fine", maximum.read_text())
