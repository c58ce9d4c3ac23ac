"""Test environment: working directory, loop filesystems with a power switch, and cleanup."""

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

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "clients"))

from runner.common import KAFKA_SH, Failure, Late, NotStarted, SetupError, await_state  # noqa: E402,F401 (re-exported)

PREFIX = "chronik-chaos-"
# _IOR('X', 125, u32) of linux/fs.h; flag 2: neither data nor the filesystem's own journal is written out.
FS_IOC_SHUTDOWN = 0x8004587D
NO_FLUSH = 2
UNMOUNT_TIMEOUT_S = 10


def command(*arguments, check=True):
    done = subprocess.run([str(a) for a in arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if check and done.returncode:
        raise Failure(f"`{' '.join(map(str, arguments))}` failed: {done.stdout.strip()}")
    return done.stdout


class Workspace:
    """Working directory of a run. Entering it removes leftovers of killed runs; leaving it unmounts and removes everything."""

    def __init__(self, name, keep=False):
        self.name, self.keep = name, keep

    def __enter__(self):
        sweep()
        # Signals must raise an exception, so that mounts and processes are cleaned up.
        for number in (signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, lambda received, _: sys.exit(128 + received))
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
            command("fsfreeze", "--unfreeze", where, check=False)
            command("umount", "--lazy", where, check=False)
            command("losetup", "--detach", device, check=False)  # normally `umount` detaches the device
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
        command(f"mkfs.{fs}", *self.OPTIONS[fs], self.image)
        self.mount()

    def mount(self):
        """Mounts the filesystem, which replays its own journal, as after a real power cut."""
        try:
            command("mount", "-t", self.fs, "-o", "loop", self.image, self.path)
        except Failure as error:
            raise SetupError(f"cannot mount a loop device: {error}") from error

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
        self.fsfreeze("--freeze", check=True)

    def thaw(self):
        self.fsfreeze("--unfreeze", check=False)

    def fsfreeze(self, action, check):
        # Otherwise the command would act on the filesystem of the machine.
        if not self.path.is_mount():
            raise Failure(f"{self.path} is not mounted")
        command("fsfreeze", action, self.path, check=check)

    def remount(self):
        self.unmount()
        self.mount()

    def sync(self):
        fd = os.open(self.path, os.O_RDONLY)
        try:
            os.fsync(fd)
            command("sync", "--file-system", self.path)
        finally:
            os.close(fd)
