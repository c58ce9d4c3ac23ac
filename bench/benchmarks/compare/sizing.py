"""The resources of a cluster, calculated from the costs that `bench/compare` has measured."""

import math
from statistics import median

from benchmarks import report
from benchmarks.compare.tables import Results

RATES_MB_PER_S = (10, 100, 1000)
REPLICAS = 3
READERS = 2
# The rest is for peaks, for a failed node, and for the refill of its replacement.
UTILIZATION = 0.5
SECONDS_PER_DAY = 86_400


def table(results: Results) -> str:
    write = median(results.values("replicated", "chronik", "java-24", "cpu_s_per_gb"))
    read = median(results.values("fast", "chronik", "readers", "cpu_s_per_gb"))
    volume = median(results.values("cloud", "chronik", "java-24", "mb_per_s"))
    # The need for 1 MB/s. Each of the three nodes has at least one.
    counts = {
        f"cores: {report.number(write)} s per GB written to three nodes, {report.number(read)} per GB read": (
            write + READERS * read
        )
        / 1000,
        f"cloud disks that each take {report.number(volume)} MB/s of records": REPLICAS / volume,
    }
    rows = [
        [text, *(str(max(REPLICAS, math.ceil(need * rate / UTILIZATION))) for rate in RATES_MB_PER_S)]
        for text, need in counts.items()
    ]
    amounts = {
        "sent by all nodes, Gbit/s": (REPLICAS - 1 + READERS) * 8 / 1000,
        "stored per day, TB": REPLICAS * SECONDS_PER_DAY / 1e6,
    }
    rows += [[text, *(report.number(need * rate) for rate in RATES_MB_PER_S)] for text, need in amounts.items()]
    return report.table(["calculated, for the whole cluster", *(f"{rate:,} MB/s" for rate in RATES_MB_PER_S)], rows)
