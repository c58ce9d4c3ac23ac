#!/usr/bin/env python3
"""The interruption of writes while a node is half dead or silent, for the Java producer and librdkafka.

Needs root: the nodes have network namespaces and filesystems of their own, as in tests/chaos/half_dead.py.
"""

import argparse
import os
import statistics
import time
from collections import defaultdict

from benchmarks import programs
from benchmarks.clients import real_clients
from harness import installation, launcher

# `half_faults` needs librdkafka.
launcher.enter(installation.CLIENTS_PYTHON)

from harness import half_faults, hosts
from harness.disks import Workspace

SILENT = "silent-machine"
FAULTS = {**half_faults.FAULTS, SILENT: half_faults.SILENT_MACHINE}
PARTITIONS = 6
RATE = 20
BEFORE_FAULT_S = 3
# The producers then wait for all their records, however long that takes.
AFTER_FAULT_S = 20
# By default, Java writes to one partition at a time, and could miss the affected ones.
SPREAD = {"java": ["partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner"], "librdkafka": []}
SHORT_TIMEOUTS = {
    "java": [
        "request.timeout.ms=5000",
        "socket.connection.setup.timeout.ms=2000",
        "socket.connection.setup.timeout.max.ms=2000",
    ],
    "librdkafka": ["socket.timeout.ms=5000", "socket.connection.setup.timeout.ms=2000", "enable.idempotence=true"],
}


def measure(name: str) -> dict[tuple[str, str], float]:
    """The longest latency in seconds, by row and client. The fault remains until all records are acknowledged."""
    fault, rows = FAULTS[name], {name: SPREAD}
    if name == SILENT:
        rows[f"{name}, short timeouts"] = {client: SPREAD[client] + SHORT_TIMEOUTS[client] for client in SPREAD}
    with (
        Workspace(name) as workspace,
        half_faults.HalfDeadCluster(workspace.dir, fault.has_second_disk) as cluster,
    ):
        cluster.start()
        cluster.await_health()
        cluster.run("topic", "create", "records", "-p", str(PARTITIONS))
        fault.prepare(cluster)
        held, release = os.pipe()
        producers = {
            (row, client): real_clients.Producer(
                client, cluster.bootstrap, "records", RATE, BEFORE_FAULT_S + AFTER_FAULT_S, settings, held
            )
            for row, clients in rows.items()
            for client, settings in clients.items()
        }
        cluster.spread_leaders("records")
        os.close(held)
        os.close(release)
        time.sleep(BEFORE_FAULT_S)
        began = time.time()
        fault.strike(cluster)
        # The records in flight belong to the interruption.
        return {
            key: max(latency for planned, latency in producer.samples() if planned + latency / 1000 > began) / 1000
            for key, producer in producers.items()
        }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--only", action="append", metavar="FAULT", choices=FAULTS, help=f"may be repeated: {', '.join(FAULTS)}"
    )
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    programs.build(with_bench=False)
    real_clients.install()
    results: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    for number in range(1, options.rounds + 1):
        for name in options.only or FAULTS:
            hosts.enter_private_network()
            for (row, client), seconds in measure(name).items():
                print(f"round {number}, {row}, {client}: {seconds:.1f} s", flush=True)
                results[row][client].append(seconds)
    print(f"\n| seconds without writes | {' | '.join(real_clients.NAMES.values())} |\n|---|---|---|")
    for row, clients in results.items():
        cells = (
            f"{statistics.median(values):.1f} ({min(values):.1f} to {max(values):.1f})" for values in clients.values()
        )
        print(f"| {row} | {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
