"""Paths, errors and subprocess helpers of the runner."""

import fcntl
import hashlib
import os
import random
import shutil
import subprocess
import time
from pathlib import Path

from harness.errors import Failure, Late, NotStarted, SetupError

HERE = Path(__file__).resolve().parent.parent
REPOSITORY = HERE.parent.parent
CACHE = Path(os.environ.get("CLIENTS_CACHE", HERE / ".cache"))
KAFKA_SH = HERE / "kafka.sh"
INSTALL_TIMEOUT_S = 900
FIXED_SEED = 0


def await_state(what, condition, timeout_s, every_s=0.01):
    """Returns the first true value of `condition()`. `what` is a text, or a function that describes the state after the deadline."""
    deadline = time.monotonic() + timeout_s
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise Late(f"{what() if callable(what) else what}: not within {timeout_s} s")
        time.sleep(every_s)
    return value


def eventually(check, timeout_s=90, every_s=0.25):
    """Repeats `check()` until it raises no `Failure`. After the deadline, the error has the text of its last failure."""
    failures = []

    def passes():
        try:
            check()
        except Failure as failure:
            failures.append(failure)
            return False
        return True

    await_state(lambda: failures[-1], passes, timeout_s, every_s)


def choose_seed(given: int | None, is_long: bool) -> int:
    """A short run checks a change, so it repeats its choices. A long run searches for new faults."""
    if given is not None:
        return given
    return random.randrange(10**6) if is_long else FIXED_SEED


def need(program, what):
    if shutil.which(program) is None:
        raise SetupError(f"`{program}` is not installed: {what}")


def command(arguments, *, cwd=None, env=None, timeout=INSTALL_TIMEOUT_S):
    """Runs an installation step; its output is shown only when it fails."""
    result = subprocess.run(
        [str(a) for a in arguments], cwd=cwd, env=env, timeout=timeout, text=True,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    )
    if result.returncode:
        raise SetupError(f"`{' '.join(map(str, arguments))}` failed:\n{result.stdout[-4000:]}")
    return result.stdout


def fingerprint(paths):
    digest = hashlib.sha256()
    for path in sorted(paths):
        digest.update(path.name.encode() + b"\0" + path.read_bytes())
    return digest.hexdigest()


def once(name, paths, install):
    """Runs `install` unless it succeeded before with the same content of `paths`. It first deletes `CACHE / name`."""
    stamp, wanted = CACHE / f"{name}.stamp", fingerprint(paths)
    stamp.parent.mkdir(parents=True, exist_ok=True)

    # Suites that run in parallel can need the same programs.
    with stamp.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if stamp.exists() and stamp.read_text() == wanted:
            return

        # Clones share the cache. No class or library of other sources may remain, also after an interruption.
        stamp.unlink(missing_ok=True)
        shutil.rmtree(CACHE / name, ignore_errors=True)
        install()
        stamp.write_text(wanted)
