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
import time
import urllib.request

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests/clients"))
BUILT = ROOT / "target/dist/chronik"
# CHRONIK_BIN selects another program, with chronik-bench beside it.
SERVER = pathlib.Path(os.environ.get("CHRONIK_BIN", BUILT)).absolute()
BENCH = next((path for path in [SERVER.with_name("chronik-bench")] if path.exists()), BUILT.with_name("chronik-bench"))
TICKS = os.sysconf("SC_CLK_TCK")
STALL_US = 10_000
STARTED = []


def build():
    if SERVER != BUILT:
        return
    command = ["cargo", "build", "--quiet", "--profile", "dist", "--bin", "chronik", "--bin", "chronik-bench"]
    subprocess.run([*command, "-p", "chronik-server", "-p", "chronik-bench"], cwd=ROOT, check=True)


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


def written_bytes(pid):
    """Bytes that a process has written to disks, or to the page cache for a disk."""
    return int(re.search(r"^write_bytes: (\d+)", pathlib.Path(f"/proc/{pid}/io").read_text(), re.M)[1])


def steal_seconds():
    """CPU time that the host gave to other virtual machines."""
    return int(pathlib.Path("/proc/stat").read_text().split()[8]) / TICKS


class Broker:
    """A chronik-server process."""

    def __init__(self, directory, overrides=(), program=SERVER):
        self.dir, self.program = pathlib.Path(directory), program
        self.port, self.admin = free_port(), free_port()
        # Later overrides have precedence.
        self.overrides = [f"listeners=PLAINTEXT://127.0.0.1:{self.port}", f"admin.listener=127.0.0.1:{self.admin}", *overrides]
        self.admin_address = f"127.0.0.1:{self.admin}"
        self.process = None

    def launch(self):
        command = [str(self.program), "start", "--data-dir", str(self.dir / "data")]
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

    def pause(self):
        """The process responds to nothing and refuses no connection, like a host that has failed."""
        self.process.send_signal(signal.SIGSTOP)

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

    def threads_and_files(self):
        proc = pathlib.Path(f"/proc/{self.process.pid}")
        return len(list((proc / "task").iterdir())), len(list((proc / "fd").iterdir()))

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


def produce(port, producers, seconds, in_flight=1, size=1024):
    out = bench("produce", "--bootstrap", f"127.0.0.1:{port}", "--producers", producers, "--seconds", seconds, "--in-flight", in_flight, "--bytes", size)
    return number(out, r"([\d.,]+)/s"), number(out, r"p50 ([\d.,]+)")


def client(broker, *words):
    command = [SERVER, "-b", broker.address, "-f", "json", *map(str, words)]
    return subprocess.run(command, capture_output=True, check=True).stdout


def produce_at_rate(broker, topic, seconds, rate):
    """Returns the number of records and their p99 in ms. There is no warm-up, so that all records and their CPU time are counted."""
    result = json.loads(client(broker, "bench", "produce", topic, "--rate", rate, "--for", f"{seconds}s", "--warm-up", "0s"))
    return result["records"], result["latency_ms"]["p99"]


def floors(directory, seconds, nodes=None):
    """Limits of the machine, medians in µs: fdatasync, round trip; with `nodes` also a replicated append with a response after the leader's
    sync and after a quorum."""
    out = bench("floors", "--dir", directory, "--seconds", seconds, *(["--nodes", nodes] if nodes else []))
    return [float(value.replace(",", "")) for value in re.findall(r"p50 ([\d.,]+)", out)]


def await_quiet_disk(directory, attempts=8):
    """After gigabytes of writes, some disks stall all programs for several seconds."""
    os.sync()
    for _ in range(attempts):
        if number(bench("hand-overs", "--dir", directory, "--seconds", 2), r"p99\.9 ([\d.,]+)") < STALL_US:
            return


class Table:
    def __init__(self):
        self.rows = {}

    def add(self, what, goal, unit, value):
        row = self.rows.setdefault(what, {"goal": goal, "unit": unit, "values": []})
        row["values"].append(value)

    def print(self):
        print("\n| what | goal | median | minimum to maximum | count |\n|---|---|---|---|---|")
        for what, row in self.rows.items():
            values, unit = row["values"], row["unit"]
            shown = lambda v: f"{v:,.0f}" if abs(v) >= 100 else f"{v:.3g}"
            print(f"| {what} | {row['goal']} | {shown(statistics.median(values))} {unit} | {shown(min(values))} to {shown(max(values))} | {len(values)} |")


def end_all():
    """Kills all processes of this run that are still running."""
    for process in STARTED:
        if process.poll() is None:
            process.kill()
