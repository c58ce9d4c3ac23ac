"""A broker process: start, readiness, stop and log output, any number of times with the same data and ports."""

import os
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

from .common import REPOSITORY, Failure, Late, NotStarted, SetupError, await_state

READY_TIMEOUT_S = 60
STOP_TIMEOUT_S = 30
TAIL_BYTES = 4000
# The kernel ends the broker if the test driver is killed.
WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"] if shutil.which("setpriv") else []


def free_ports(count):
    """Different ports that are not in use."""
    sockets = [socket.socket() for _ in range(count)]
    try:
        for s in sockets:
            s.bind(("127.0.0.1", 0))
        return [s.getsockname()[1] for s in sockets]
    finally:
        for s in sockets:
            s.close()


def chronik_command(data, settings):
    """The command line of a Chronik broker with these settings; `CHRONIK_BIN` selects another binary."""
    binary = Path(os.environ.get("CHRONIK_BIN", REPOSITORY / "target/release/chronik-server"))
    if not binary.exists():
        raise SetupError(f"{binary} does not exist: `cargo build --release --bin chronik-server`, or set CHRONIK_BIN")
    overrides = (word for key, value in settings.items() for word in ("--override", f"{key}={value}"))
    return [binary, "start", "--data-dir", data, *overrides]


class Process:
    """`folder` contains the log output of all runs."""

    ready_text = "chronik ready:"
    ready_timeout_s = READY_TIMEOUT_S

    def __init__(self, folder, env=None):
        self.folder = folder
        self.folder.mkdir(exist_ok=True)
        self.env = dict(env or {})
        self.log_path = self.folder / "broker.log"
        self.process = None

    def arguments(self):
        raise NotImplementedError

    def launch(self):
        """Starts the process without waiting until it is ready."""
        arguments = [*WITH_PARENT, *map(str, self.arguments())]
        self.log_start = self.log_path.stat().st_size if self.log_path.exists() else 0
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen(
                arguments, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env={**os.environ, **self.env}, cwd=self.folder,
            )

    def start(self):
        """Starts the process and waits until it is ready. Returns the time that this took."""
        began = time.monotonic()
        self.launch()
        self.await_ready()
        return time.monotonic() - began

    def await_ready(self):
        def ready():
            if self.process.poll() is not None:
                raise NotStarted(f"the broker exited with {self.process.returncode} during startup:\n{self.tail()}")
            return self.ready_text in self.log()
        try:
            await_state("startup of the broker", ready, self.ready_timeout_s)
        except Late as failure:
            raise NotStarted(f"{failure}:\n{self.tail()}") from None

    def log(self):
        """The log output since the last start."""
        with self.log_path.open("rb") as log:
            log.seek(self.log_start)
            return log.read().decode(errors="replace")

    def tail(self):
        return self.log_path.read_text(errors="replace")[-TAIL_BYTES:]

    def panics(self):
        text = self.log_path.read_text(errors="replace") if self.log_path.exists() else ""
        return [line for line in text.splitlines() if "panicked at" in line]

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def terminate(self):
        self.process.send_signal(signal.SIGTERM)

    def stop(self):
        """Sends SIGTERM and returns the exit code."""
        self.terminate()
        return self.await_exit(STOP_TIMEOUT_S)

    def await_exit(self, timeout_s):
        try:
            return self.process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            self.kill()
            raise Failure(f"the broker did not exit within {timeout_s} s:\n{self.tail()}") from None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()
