"""Server process: start, readiness, stop and log output, any number of times with the same files and ports."""

import os
import shutil
import socket
import subprocess
import threading
import time
from collections import deque
from collections.abc import Mapping, Sequence
from pathlib import Path
from signal import SIGTERM
from typing import Self

from .errors import Failure, Late, NotStarted
from .waiting import await_state

READY_TIMEOUT_S = 60
STOP_TIMEOUT_S = 30
TAIL_BYTES = 4000
# The kernel kills the process when the thread that started it ends, and so also when the suite is killed.
WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"] if shutil.which("setpriv") else []

# The kernel can offer a port again while its server is stopped, or has not started yet.
_recent_ports: deque[int] = deque(maxlen=2000)
_ports_lock = threading.Lock()


def free_ports(count: int) -> list[int]:
    """Ports that are not in use, and that no recent call has returned."""
    ports: list[int] = []
    with _ports_lock:
        while len(ports) < count:
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", 0))
                port = probe.getsockname()[1]
            if port not in _recent_ports:
                _recent_ports.append(port)
                ports.append(port)
    return ports


class Process:
    """A subclass defines `arguments`. `folder` is the working directory, and has the log output of all runs."""

    ready_text = "chronik ready:"
    ready_timeout_s: float = READY_TIMEOUT_S
    stop_timeout_s: float = STOP_TIMEOUT_S
    clean_exits: tuple[int, ...] = (0,)
    # A wrapper of the command, for example to enter a namespace. It must replace itself with the command.
    prefix: Sequence[object] = ()

    def __init__(self, folder: Path, env: Mapping[str, str] | None = None) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.folder = folder
        self.env = dict(env or {})
        self.log_path = folder / "broker.log"
        self.log_start = 0
        self.process: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def arguments(self) -> Sequence[object]:
        raise NotImplementedError

    @property
    def launched(self) -> subprocess.Popen[bytes]:
        assert self.process is not None, f"{self.folder.name} was never started"
        return self.process

    @property
    def pid(self) -> int:
        return self.launched.pid

    def alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def launch(self) -> None:
        """Starts the process without waiting until it is ready."""
        words = [str(word) for word in (*WITH_PARENT, *self.prefix, *self.arguments())]
        with self.log_path.open("ab") as log:
            self.log_start = log.tell()
            self.process = subprocess.Popen(
                words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=os.environ | self.env, cwd=self.folder
            )

    def await_ready(self) -> None:
        def is_ready() -> bool:
            if (code := self.launched.poll()) is not None:
                raise NotStarted(f"{self.folder.name} exited with {code} during startup:\n{self.tail()}")
            return self.ready_text in self.log()

        try:
            await_state(f"the startup of {self.folder.name}", is_ready, self.ready_timeout_s)
        except Late as late:
            raise NotStarted(f"{late}:\n{self.tail()}") from None

    def start(self) -> float:
        """Starts the process and waits until it is ready. Returns the seconds that this took."""
        began = time.monotonic()
        self.launch()
        self.await_ready()
        return time.monotonic() - began

    def signal(self, number: int) -> None:
        self.launched.send_signal(number)

    def terminate(self) -> None:
        self.signal(SIGTERM)

    def kill(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def await_exit(self, timeout_s: float | None = None) -> int:
        """Returns the exit code."""
        timeout_s = self.stop_timeout_s if timeout_s is None else timeout_s
        try:
            return self.launched.wait(timeout_s)
        except subprocess.TimeoutExpired:
            self.kill()
            raise Failure(f"{self.folder.name} did not exit within {timeout_s} s:\n{self.tail()}") from None

    def await_clean_exit(self) -> None:
        if (code := self.await_exit()) not in self.clean_exits:
            raise Failure(f"{self.folder.name} stopped with exit code {code}:\n{self.tail()}")

    def stop(self) -> None:
        """Sends SIGTERM, and requires a clean exit."""
        self.terminate()
        self.await_clean_exit()

    def log(self) -> str:
        """The log output since the last start."""
        with self.log_path.open("rb") as log:
            log.seek(self.log_start)
            return log.read().decode(errors="replace")

    def whole_log(self) -> str:
        """The log output of all runs."""
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    def tail(self) -> str:
        return self.whole_log()[-TAIL_BYTES:]

    def panics(self) -> list[str]:
        return [line for line in self.whole_log().splitlines() if "panicked at" in line]

    def memory(self, field: str = "VmRSS") -> int:
        """Bytes of memory: `VmRSS` now, or `VmHWM` at the peak."""
        for line in Path(f"/proc/{self.pid}/status").read_text().splitlines():
            if line.startswith(f"{field}:"):
                return int(line.split()[1]) << 10
        raise Failure(f"{self.folder.name} has no {field}, so it has exited:\n{self.tail()}")

    def cpu_seconds(self) -> float:
        """The user and system time since the last start."""
        user, system = Path(f"/proc/{self.pid}/stat").read_text().rsplit(")", 1)[1].split()[11:13]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")
