"""The requirements of the benchmarks with limited disks, and the conditions that are published with their figures."""

import argparse
import datetime
import os
import platform
import re
import shutil
import signal
import tempfile
from collections.abc import Collection
from pathlib import Path
from typing import Any

from harness import command

from benchmarks import loaded_cluster, programs
from benchmarks.clients import real_clients
from benchmarks.limited import memory_limit
from benchmarks.limited.cloud_disk import THROTTLE, mounted

Conditions = dict[str, Any]


def prepare(parser: argparse.ArgumentParser) -> Conditions:
    """Checks the machine, builds Chronik, and installs Kafka and the clients."""
    if os.geteuid():
        parser.error("the disks are loop devices: run this as root")
    if not THROTTLE.exists() or not memory_limit.GROUPS.exists():
        parser.error(f"the limits need cgroups version 1 in {THROTTLE} and {memory_limit.GROUPS}")
    if not shutil.which("mkfs.xfs"):
        parser.error("mkfs.xfs is missing: install xfsprogs")

    # The disks are removed when their contexts end.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    loaded_cluster.prepare(tempfile.gettempdir(), with_bench=False)
    return conditions(real_clients.install())


def of_chronik() -> Conditions:
    """The machine, the day and the program."""
    cpu = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    return {
        "date": datetime.date.today().isoformat(),
        "cpu": cpu[1] if cpu else platform.machine(),
        "cores": os.cpu_count(),
        "memory_gb": round(os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / (1 << 30)),
        "chronik": command([programs.SERVER, "--version"]).split()[1],
        "is_built": programs.SERVER == programs.BUILT,
    }


def conditions(librdkafka: str) -> Conditions:
    with mounted() as volume:
        syncs = sorted(volume.sync_times_ms())
    return of_chronik() | {
        "sync_ms": syncs[len(syncs) // 2],
        "kafka": loaded_cluster.kafka_version(),
        "java": command(["java", "--version"]).split()[1],
        "librdkafka": librdkafka,
    }


def describe(of: Conditions, systems: Collection[str], client: str = "") -> str:
    """`client` takes the place of the version of librdkafka."""
    build = "`cargo build --release`" if of["is_built"] else "from `CHRONIK_BIN`"
    versions = []
    if "chronik" in systems:
        versions.append(f"Chronik {of['chronik']} ({build})")
    if "kafka" in systems:
        versions.append(f"Apache Kafka {of['kafka']} on Java {of['java']}")

    measured = ", ".join(versions)
    client = client or f"librdkafka {of['librdkafka']}"
    return f"{of['cpu']}, {of['cores']} cores, {of['memory_gb']} GB; {of['date']}. {measured}, {client}."
