"""Samples of the call stacks of nodes, including their time in the kernel. Needs root and `perf`."""

import argparse
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

from harness import Node

# Has the controller perf_event, unless version 1 has mounted that.
GROUPS = Path("/sys/fs/cgroup/unified")
GROUPS_VERSION_1 = Path("/sys/fs/cgroup/perf_event")
# No multiple of the kernel's tick.
SAMPLE_PERIOD_NS = 2_003_000
SAMPLE_PERIOD_S = SAMPLE_PERIOD_NS / 1e9
# The program has no frame pointers, so each sample copies the stack.
STACK_BYTES = 32768


class Sample(NamedTuple):
    thread: str
    # The innermost function is the first.
    functions: list[str]

    def is_in(self, name: str) -> bool:
        return any(name in function for function in self.functions)


def check_machine(parser: argparse.ArgumentParser) -> None:
    if not shutil.which("perf"):
        parser.error("perf is missing: install linux-perf")
    if not GROUPS.exists() and not GROUPS_VERSION_1.exists():
        parser.error(f"the profile needs cgroups in {GROUPS} or {GROUPS_VERSION_1}")


@contextmanager
def recording(nodes: Sequence[Node], path: Path) -> Iterator[None]:
    """Writes a profile of the time within the context to `path`."""
    with ExitStack() as stack:
        # Each core has one timer for a control group. With a timer for each thread, short threads would get no samples.
        scope = ["--all-cpus", "--event=cpu-clock", f"--cgroup={join_new_group(stack, nodes)}"]
        sampling = [f"--count={SAMPLE_PERIOD_NS}", f"--call-graph=dwarf,{STACK_BYTES}", "--mmap-pages=32M"]
        output = [f"--output={path}", "--quiet", "--no-buildid", "--no-buildid-cache", "--no-bpf-event"]
        # perf reads commands from its input, and confirms them on its output.
        control = ["--delay=-1", "--control=fd:0,1"]
        perf = stack.enter_context(
            subprocess.Popen(
                ["perf", "record", *scope, *sampling, *output, *control],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                text=True,
            )
        )
        stack.callback(perf.terminate)
        assert perf.stdout

        print("enable", file=perf.stdin, flush=True)
        if "ack" not in perf.stdout.readline():
            sys.exit("perf record did not start")
        yield
        print("stop", file=perf.stdin, flush=True)
        if perf.wait():
            sys.exit(f"perf record has failed with exit code {perf.returncode}")


def join_new_group(stack: ExitStack, nodes: Sequence[Node]) -> Path:
    """Moves the nodes to a new control group until `stack` ends. Returns its name for `perf`."""
    root, controller = (GROUPS_VERSION_1, "perf_event") if GROUPS_VERSION_1.exists() else (GROUPS, "")
    memberships = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    own = root / next(path for _, name, path in memberships if name == controller).lstrip("/")
    group = Path(tempfile.mkdtemp(prefix="chronik-profile-", dir=own))

    def remove() -> None:
        for pid in (group / "cgroup.procs").read_text().split():
            (own / "cgroup.procs").write_text(pid)
        group.rmdir()

    stack.callback(remove)
    for node in nodes:
        (group / "cgroup.procs").write_text(str(node.pid))
    return group.relative_to(root)


def read(path: Path) -> list[Sample]:
    script = ["perf", "script", f"--input={path}", "--fields=comm,ip,sym", "--no-inline", "--max-stack=256"]
    output = subprocess.run(script, check=True, stdout=subprocess.PIPE, text=True).stdout

    # A sample is a line with the name of its thread, and a line with an address and a function for each frame.
    blocks = (block.strip().splitlines() for block in output.split("\n\n") if block.strip())
    return [Sample(thread.strip(), [frame.strip().partition(" ")[2] for frame in frames]) for thread, *frames in blocks]
