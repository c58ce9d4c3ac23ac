"""Loop filesystems with a power switch, and the working directory that releases them."""

import errno
import fcntl
import os
import re
import shutil
import signal
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

from .errors import Failure, SetupError
from .installation import command
from .options import OPTIONS
from .waiting import await_state

PREFIX = "chronik-chaos-"
# _IOR('X', 125, u32) of linux/fs.h; flag 2: neither data nor the filesystem's own journal is written out.
FS_IOC_SHUTDOWN = 0x8004587D
NO_FLUSH = 2
UNMOUNT_TIMEOUT_S = 10
# Small files, so that they fit on a loop filesystem, and journal files are reused within a short run.
SMALL_JOURNAL = {"journal.file.bytes": str(16 << 20), "journal.max.bytes": str(512 << 20), "journal.free.bytes.floor": str(32 << 20)}


def attempt(*arguments):
    """Runs a step of a cleanup, which fails if it is not needed."""
    subprocess.run(arguments, capture_output=True)


class Workspace:
    """Working directory of a run. Entering it removes leftovers of killed runs; leaving it unmounts and removes everything."""

    def __init__(self, name, keep=False):
        self.name, self.keep = name, keep or OPTIONS.keep

    def __enter__(self):
        sweep()
        # Signals must raise an exception, so that mounts and processes are cleaned up.
        for number in (signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.default_int_handler)
        self.dir = Path(tempfile.mkdtemp(prefix=f"{PREFIX}{os.getpid()}-{self.name}-"))
        return self

    def __exit__(self, kind, value, trace):
        unmount_below(self.dir)
        never_ran = kind is not None and issubclass(kind, SetupError)
        wrong = kind is not None and issubclass(kind, Exception)
        if (self.keep or wrong) and not never_ran:
            print(f"kept: {self.dir}", file=sys.stderr)
        else:
            shutil.rmtree(self.dir, ignore_errors=True)


def mounts():
    for line in Path("/proc/self/mounts").read_text().splitlines():
        device, where = line.split()[:2]
        yield device, Path(where.encode().decode("unicode_escape"))


def unmount_below(folder):
    """Whether anything was mounted there."""
    found = False
    for device, where in reversed(list(mounts())):
        if folder in (where, *where.parents):
            attempt("fsfreeze", "--unfreeze", where)
            attempt("umount", "--lazy", where)
            attempt("losetup", "--detach", device)  # normally `umount` detaches the device
            found = True
    return found


def sweep():
    """Removes mounts and directories of killed runs. A directory without a mount was kept intentionally."""
    for folder in Path(tempfile.gettempdir()).glob(f"{PREFIX}*"):
        pid = re.match(rf"{PREFIX}(\d+)-", folder.name)
        if pid and not Path(f"/proc/{pid[1]}").exists() and unmount_below(folder):
            shutil.rmtree(folder, ignore_errors=True)


def need_loop_devices():
    if os.geteuid() != 0:
        raise SetupError("needs root, to mount filesystems of its own")
    if not Path("/dev/loop-control").exists():
        raise SetupError("needs loop devices (/dev/loop-control)")


class LoopDisk:
    """A filesystem in a sparse file, mounted at `path`, whose power can be cut."""

    OPTIONS = {"ext4": ("-q", "-F", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0"), "xfs": ("-q", "-f")}

    def __init__(self, folder, name, megabytes, fs="ext4"):
        need_loop_devices()
        if shutil.which(f"mkfs.{fs}") is None:
            raise SetupError(f"needs mkfs.{fs}; install {'xfsprogs' if fs == 'xfs' else 'e2fsprogs'}")
        self.image, self.path, self.fs = folder / f"{name}.img", folder / name, fs
        self.path.mkdir()
        with self.image.open("wb") as image:
            image.truncate(megabytes << 20)
        command([f"mkfs.{fs}", *self.OPTIONS[fs], self.image])
        self.mount()

    def mount(self):
        """Mounts the filesystem, which replays its own journal, as after a real power cut."""
        command(["mount", "-t", self.fs, "-o", "loop", self.image, self.path])

    def unmount(self):
        def gone():
            # The device is busy until a killed process has exited.
            return subprocess.run(["umount", self.path], stderr=subprocess.DEVNULL).returncode == 0
        await_state(f"umount {self.path}", gone, UNMOUNT_TIMEOUT_S)

    def cut_power(self):
        """Stops all writes to the disk. Unsynced data is lost."""
        fd = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(fd, FS_IOC_SHUTDOWN, struct.pack("I", NO_FLUSH))
        finally:
            os.close(fd)

    def freeze(self):
        """All writes wait until `thaw`."""
        command(self.fsfreeze("--freeze"))

    def thaw(self):
        attempt(*self.fsfreeze("--unfreeze"))

    def fsfreeze(self, action):
        # Otherwise the command would act on the filesystem of the machine.
        if not self.path.is_mount():
            raise Failure(f"{self.path} is not mounted")
        return ["fsfreeze", action, self.path]

    def remount(self):
        self.unmount()
        self.mount()

    def sync(self):
        fd = os.open(self.path, os.O_RDONLY)
        try:
            os.fsync(fd)
            command(["sync", "--file-system", self.path])
        finally:
            os.close(fd)


def fill(disk, leave):
    """Creates a file that leaves only `leave` bytes free."""
    ballast = disk.path / "ballast"
    with ballast.open("wb") as file:
        while (free := free_bytes(disk)) > leave:
            size = file.seek(0, os.SEEK_END)
            try:
                os.posix_fallocate(file.fileno(), size, max(4096, min(free - leave, 8 << 20)))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
                break
    return ballast


def free_bytes(disk):
    about = os.statvfs(disk.path)
    return about.f_bavail * about.f_frsize
