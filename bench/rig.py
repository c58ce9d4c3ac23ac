"""Shared code of the benchmarks: broker processes, chronik-bench, tables of medians."""

import json
import os
import pathlib
import re
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests/clients"))
BUILT = ROOT / "target/release/chronik"
# CHRONIK_BIN selects another program, with chronik-bench beside it.
SERVER = pathlib.Path(os.environ.get("CHRONIK_BIN", BUILT)).absolute()
BENCH = next((path for path in [SERVER.with_name("chronik-bench")] if path.exists()), BUILT.with_name("chronik-bench"))
TICKS = os.sysconf("SC_CLK_TCK")
STALL_MS = 20
STARTED = []


def build(with_bench=True):
    if SERVER != BUILT:
        return
    command = ["cargo", "build", "--quiet", "--release", "--bin", "chronik", "-p", "chronik-server", "-p", "chronik-shared-features"]
    subprocess.run([*command, *["--bin", "chronik-bench", "-p", "chronik-bench"] * with_bench], cwd=ROOT, check=True)


def free_port():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


def resident_mb(pid, field="VmRSS"):
    text = pathlib.Path(f"/proc/{pid}/status").read_text()
    return int(re.search(rf"{field}:\s+(\d+)", text)[1]) / 1024


def cpu_seconds(pid):
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / TICKS


def steal_seconds():
    """CPU time that the host gave to other virtual machines."""
    return int(pathlib.Path("/proc/stat").read_text().split()[8]) / TICKS


class Broker:
    """A chronik-server process."""

    def __init__(self, directory, overrides=()):
        self.dir = pathlib.Path(directory)
        self.port, self.admin = free_port(), free_port()
        # Later overrides have precedence.
        self.overrides = [f"listeners=PLAINTEXT://127.0.0.1:{self.port}", f"admin.listener=127.0.0.1:{self.admin}", *overrides]
        self.admin_address = f"127.0.0.1:{self.admin}"
        self.process = None

    def launch(self):
        command = [str(SERVER), "start", "--data-dir", str(self.dir / "data")]
        for override in self.overrides:
            command += ["--override", override]
        log = open(self.dir / "broker.log", "ab")
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True)
        STARTED.append(self.process)

    def await_ready(self):
        line = self.process.stdout.readline()
        if not line.startswith("chronik ready"):
            sys.exit(f"the broker did not become ready: {line!r}; see {self.dir / 'broker.log'}")

    def start(self):
        """Returns the start time in seconds."""
        begin = time.monotonic()
        self.launch()
        self.await_ready()
        return time.monotonic() - begin

    @property
    def address(self):
        return f"127.0.0.1:{self.port}"

    def kill(self):
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def terminate(self):
        self.process.send_signal(signal.SIGTERM)

    def await_clean_exit(self):
        self.process.wait(60)

    def stop(self):
        self.terminate()
        self.await_clean_exit()

    def rss(self, field="VmRSS"):
        return resident_mb(self.process.pid, field)

    def cpu_seconds(self):
        return cpu_seconds(self.process.pid)

    def metric(self, name):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.admin}/metrics", timeout=10) as response:
            text = response.read().decode()
        return float(re.search(rf"^{re.escape(name)}(?:_total)? (\S+)$", text, re.M)[1])


def bench(*arguments):
    done = subprocess.run([str(BENCH), *map(str, arguments)], capture_output=True, text=True)
    if done.returncode:
        sys.exit(f"chronik-bench {' '.join(map(str, arguments))}: {done.stderr}{done.stdout}")
    return done.stdout


def number(text, pattern):
    found = re.search(pattern, text)
    if not found:
        sys.exit(f"no {pattern!r} in {text!r}")
    return float(found[1].replace(",", ""))


def client(broker, *words):
    command = [SERVER, "-b", broker.address, "-f", "json", *map(str, words)]
    return subprocess.run(command, capture_output=True, check=True).stdout


def sync_times_ms(directory, seconds):
    """The sorted durations of writes of 4 KiB with fdatasync."""
    times, end = [], time.monotonic() + seconds
    with tempfile.TemporaryFile(dir=directory) as file:
        while (begin := time.monotonic()) < end:
            os.pwrite(file.fileno(), bytes(4096), 0)
            os.fdatasync(file)
            times.append(1000 * (time.monotonic() - begin))
    return sorted(times)


def await_quiet_disk(directory, attempts=8):
    """After gigabytes of writes, some disks stall all programs for several seconds."""
    os.sync()
    for _ in range(attempts):
        if sync_times_ms(directory, 2)[-1] < STALL_MS:
            return


class Table:
    def __init__(self):
        self.rows = {}

    def add(self, what, unit, value):
        row = self.rows.setdefault(what, {"unit": unit, "values": []})
        row["values"].append(value)

    def print(self):
        print("\n| what | median | minimum to maximum | count |\n|---|---|---|---|")
        for what, row in self.rows.items():
            values, unit = row["values"], row["unit"]
            shown = lambda v: f"{v:,.0f}" if abs(v) >= 100 else f"{v:.3g}"
            print(f"| {what} | {shown(statistics.median(values))} {unit} | {shown(min(values))} to {shown(max(values))} | {len(values)} |")


def end_all():
    """Kills all processes of this run that are still running."""
    for process in STARTED:
        if process.poll() is None:
            process.kill()
