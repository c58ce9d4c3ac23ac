"""The load of `bench/services` on new nodes. The Go program in `clients` has its producers and consumers."""

import json
import subprocess
import sys
from contextlib import nullcontext
from pathlib import Path

from harness import CACHE, command
from harness.installation import need, once
from harness.process import WITH_PARENT

from benchmarks import profiler
from benchmarks.figures import Figures, percentiles
from benchmarks.limited.cloud_disk import Disk
from benchmarks.limited.cluster import Layout, LimitedCluster, started

SOURCES = Path(__file__).resolve().with_name("clients")
PROGRAM = CACHE / "bench-services/clients"
LAYOUT = Layout(nodes=3, disks=3, has_small_jvm=True)
DISK = Disk(sync_delay_ms=2)
TOPICS = [f"service-{number}" for number in range(20)]
PARTITIONS = 6
WARM_UP_S = {"chronik": 5, "kafka": 25}
MEASURED_S = 20


def install() -> str:
    """Builds the clients. Returns the name and the version of their library."""
    need("go", "Go 1.27 or newer")
    build = ["go", "build", "-buildvcs=false", "-o", str(PROGRAM), "."]
    once(PROGRAM.parent.name, list(SOURCES.iterdir()), lambda: command(build, cwd=SOURCES))

    words = (SOURCES / "go.mod").read_text().split()
    return f"franz-go {words[words.index('github.com/twmb/franz-go') + 1].removeprefix('v')}"


def measure(system: str, settings: dict[str, str], profile: Path | None) -> Figures:
    with started(system, LAYOUT, DISK, {"min.insync.replicas": "2"} | settings) as nodes:
        for topic in TOPICS:
            nodes.create_topic(topic, PARTITIONS)
        nodes.await_preferred_leaders()

        options = [f"-bootstrap={nodes.bootstrap}", f"-warm-up={WARM_UP_S[system]}s", f"-for={MEASURED_S}s"]
        with subprocess.Popen([*WITH_PARENT, PROGRAM, *options, *TOPICS], stdout=subprocess.PIPE, text=True) as clients:
            try:
                return observe(nodes, clients, profile)
            finally:
                clients.kill()


def observe(nodes: LimitedCluster, clients: subprocess.Popen[str], profile: Path | None) -> Figures:
    def next_line() -> str:
        assert clients.stdout
        return clients.stdout.readline() or sys.exit(f"the clients have failed on {nodes.system}")

    # The clients print a line at the start and at the end of the measured period.
    next_line()
    switches_before = nodes.context_switches()
    cpu_before = nodes.cpu_seconds()
    idle_before, total_before = machine_ticks()
    with profiler.recording(nodes.nodes[:1], profile) if profile else nullcontext():
        next_line()
        cpu_s = nodes.cpu_seconds() - cpu_before
        switches = nodes.switches_since(switches_before)
        idle, total = machine_ticks()

    latencies = json.loads(next_line())
    records = len(latencies["acknowledged_ms"])
    figures = {
        "records_per_s": records / MEASURED_S,
        "cpu_us": 1e6 * cpu_s / records,
        "switches": switches / records,
        "busy_percent": 100 - 100 * (idle - idle_before) / (total - total_before),
    }
    for event in ("acknowledged", "consumed"):
        figures |= {f"{event}_{key}": value for key, value in percentiles(latencies[f"{event}_ms"]).items()}
    return figures


def machine_ticks() -> tuple[int, int]:
    """The idle and the total time of all cores."""
    user, nice, system, idle, io_wait, *others = map(int, Path("/proc/stat").read_text().split()[1:9])
    return idle + io_wait, user + nice + system + idle + io_wait + sum(others)
