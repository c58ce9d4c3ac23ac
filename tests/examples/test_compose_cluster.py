"""The cluster in Compose: a first run, a second on the same volumes, and a client of the host while one node is down."""

import os
import re
import shlex
import signal
import subprocess
import sys
from pathlib import Path

import engine
from example import TIMEOUT_S, Example, expect_text
from harness import await_state
from harness.containers import storage

EXIT_INCOMPLETE = 9


def test_compose_cluster(tmp_path: Path) -> None:
    example = Example("compose-cluster", tmp_path, programs=tmp_path)
    copy = example.continue_in_copy()

    with storage(tmp_path / "store") as store:
        write_docker(tmp_path / "docker", store)
        expect_text(normalized(example.run()), normalized(example.documented))
        expect_text(normalized(example.run()), normalized(example.documented.replace("offset 0", "offset 1")))

        with engine.Project(copy, store) as project:
            project.up(["node1", "node2", "node3"])
            project.containers["node2"].stop(signal.SIGKILL)

            orders = await_state("a leader for each partition", lambda: read_from_host(copy), 60, every_s=0.5)
            expect_text(orders, '{"id": 1, "amount": 950}\n' * 2)


def write_docker(path: Path, store: Path) -> None:
    variables = [
        f"CHRONIK_BIN={os.environ['CHRONIK_BIN']}",
        f"ENGINE_STORE={store}",
    ]
    program = shlex.join([*variables, sys.executable, "-B", str(Path(__file__).with_name("docker.py"))])
    path.write_text(f'#!/bin/sh\nexec env {program} "$@"\n')
    path.chmod(0o755)


def read_from_host(copy: Path) -> str | None:
    """Runs the commands of the README that follow `docker compose up`. Returns None while a partition has no leader."""
    readme = (copy / "README.md").read_text()
    script = re.search(r"^docker compose up .*?\n(.*?)```", readme, re.DOTALL | re.MULTILINE)[1]

    programs = Path(os.environ["CHRONIK_BIN"]).parent
    environment = {"PATH": f"{programs}:{os.environ['PATH']}", "HOME": str(copy)}
    result = subprocess.run(
        ["bash", "-ec", script],
        cwd=copy,
        env=environment,
        stdout=subprocess.PIPE,
        text=True,
        timeout=TIMEOUT_S,
        check=False,
    )
    if result.returncode == EXIT_INCOMPLETE:
        return None

    result.check_returncode()
    return result.stdout


def normalized(output: str) -> str:
    """The number of partitions grows with the internal topics."""
    return re.sub(r"\d+ partitions", "N partitions", output)
