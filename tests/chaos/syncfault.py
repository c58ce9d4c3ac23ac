"""Skips, fails or stalls syncs of an unmodified broker with a preloaded library."""

import mmap
import os
import shutil
import struct
import subprocess
from pathlib import Path

from harness import SetupError

HERE = Path(__file__).resolve().parent
CACHE = Path(os.environ.get("CHAOS_CACHE", HERE / ".cache"))


def library():
    compiler = shutil.which(os.environ.get("CC", "cc"))
    if compiler is None:
        raise SetupError("needs a C compiler (cc)")
    source, built = HERE / "syncfault.c", CACHE / "syncfault.so"
    if not built.exists() or built.stat().st_mtime < source.stat().st_mtime:
        CACHE.mkdir(exist_ok=True)
        half = built.with_suffix(f".{os.getpid()}")
        subprocess.run([compiler, "-Wall", "-Wextra", "-Werror", "-O1", "-shared", "-fPIC", "-o", half, source, "-ldl"], check=True)
        half.rename(built)
    return built


class SyncFault:
    """`mode` is skip, fail or stall; `path` selects files by a part of their path. With `armed=False` it starts with `arm()`."""

    def __init__(self, folder, mode, path, armed=True):
        self.path = path
        self.when = folder / "syncfault.armed"
        stats = folder / "syncfault.stats"
        stats.write_bytes(bytes(16))
        self.stats = mmap.mmap(os.open(stats, os.O_RDWR), 16)
        self.env = {"LD_PRELOAD": str(library()), "SYNCFAULT_MODE": mode, "SYNCFAULT_PATH": path,
                    "SYNCFAULT_WHEN": str(self.when), "SYNCFAULT_STATS": str(stats)}
        if armed:
            self.arm()

    def arm(self):
        self.when.touch()

    def disarm(self):
        self.when.unlink()

    def hits(self):
        return struct.unpack_from("=Q", self.stats)[0]

    def first_hit(self):
        """CLOCK_MONOTONIC in nanoseconds."""
        return struct.unpack_from("=Q", self.stats, 8)[0]
