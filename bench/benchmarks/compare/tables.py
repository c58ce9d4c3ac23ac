"""The tables of `bench/compare`."""

from typing import Any, NamedTuple

from benchmarks.compare.failover import PRODUCERS
from benchmarks.compare.plan import SETUPS, TARGETS
from benchmarks.figures import Row
from benchmarks.limited.machine import describe
from benchmarks.report import cell, number, table


class SeparateTable(NamedTuple):
    """A table that can be measured alone. It then states its own conditions."""

    setup: str
    rows: list[Row]

    def needs(self, setup: str, load: str) -> bool:
        return setup == self.setup and any(row.load == load for row in self.rows)


LATENCY = Row("latency at 1,000 records/s, p50, ms", "latency", "p50_ms")
JAVA = Row("Java, 24 partitions, MB/s", "java-24")
MANY = Row("librdkafka, 2,000 partitions, MB/s", "librdkafka-2000")
BURST = Row("burst of 2 s: Java, 24 partitions, MB/s", "java-24", "burst_mb_per_s")
LARGE = Row("large batches, MB/s", "large")
KEYED = Row("Java, 3,000 records/s with keys, 600 partitions, p99, ms", "java-keyed", "p99_ms")
# Each result has the figures of its node, and this load is the last.
MEMORY = Row("memory after all loads, MiB", "topics", "loaded_mb")
COMMON = [
    LATENCY,
    Row("latency at 1,000 records/s, p99, ms", "latency", "p99_ms"),
    Row("from producer to consumer, p50, ms", "end-to-end", "p50_ms"),
    Row("from producer to consumer, p99, ms", "end-to-end", "p99_ms"),
    Row("transactions per second, four clients", "transactions", "per_s"),
    Row("offset commits per second, four clients", "commits", "per_s"),
    Row("Java, 1 partition, MB/s", "java-1"),
    Row("Java, 1 partition, write operations per GB", "java-1", "operations_per_gb"),
    JAVA,
    Row("Java, 24 partitions, bytes written per byte", "java-24", "bytes_per_byte"),
    Row("Java, 24 partitions, CPU seconds per GB", "java-24", "cpu_s_per_gb"),
    Row("librdkafka, 6 partitions, MB/s", "librdkafka-6"),
    MANY,
    Row("librdkafka, 2,000 partitions, write operations per GB", "librdkafka-2000", "operations_per_gb"),
]
ROWS = {
    "fast": [
        *COMMON,
        Row("Java, 24 partitions, TLS, MB/s", "tls"),
        Row("Java, 24 partitions, TLS, CPU seconds per GB", "tls", "cpu_s_per_gb"),
        LARGE,
        Row("large batches, CPU seconds per GB", "large", "cpu_s_per_gb"),
        Row("topics created per second", "topics", "per_s"),
        Row("memory after the start, MiB", "topics", "idle_mb"),
        MEMORY,
        Row("start until ready, s", "topics", "ready_s"),
    ],
    "cloud": [
        *COMMON,
        Row("Java, 24 partitions, JSON, MB/s", "java-json"),
        Row("Java, 24 partitions, JSON, bytes written per byte", "java-json", "bytes_per_byte"),
        Row("without the cap: Java, 24 partitions, MB/s", "java-24", "acknowledged_mb_per_s"),
        Row("without the cap: librdkafka, 6 partitions, MB/s", "librdkafka-6", "acknowledged_mb_per_s"),
        Row("without the cap: librdkafka, 2,000 partitions, MB/s", "librdkafka-2000", "acknowledged_mb_per_s"),
        BURST,
        Row("burst of 2 s: librdkafka, 6 partitions, MB/s", "librdkafka-6", "burst_mb_per_s"),
    ],
    "saturated": [
        Row("1 producer, 12 partitions, MB/s", "keys-1-12", "acknowledged_mb_per_s"),
        Row("1 producer, 12 partitions, bytes written per byte", "keys-1-12", "steady_bytes_per_byte"),
        Row("8 producers, 12 partitions, MB/s", "keys-8-12", "acknowledged_mb_per_s"),
        Row("8 producers, 12 partitions, bytes written per byte", "keys-8-12", "steady_bytes_per_byte"),
        Row("8 producers, 100 partitions, MB/s", "keys-8-100", "acknowledged_mb_per_s"),
        Row("8 producers, 100 partitions, bytes written per byte", "keys-8-100", "steady_bytes_per_byte"),
    ],
    "small": [
        Row("Java, 3,000 records/s with keys, 600 partitions, p50, ms", "java-keyed", "p50_ms"),
        KEYED,
        Row("p99 without the first 36 s of the new topic, ms", "java-keyed", "later_p99_ms"),
        Row("longest latency, ms", "java-keyed", "max_ms"),
        Row("write operations per GB", "java-keyed", "operations_per_gb"),
    ],
}
READERS = [
    Row("MB/s together", "readers"),
    Row("CPU seconds", "readers", "cpu_s"),
    Row("TLS, MB/s together", "readers-tls"),
    Row("TLS, CPU seconds", "readers-tls", "cpu_s"),
]
SEPARATE_TABLES = {
    "readers": SeparateTable("fast", READERS),
    "cloud": SeparateTable("cloud", ROWS["cloud"]),
    "saturated": SeparateTable("saturated", ROWS["saturated"]),
    "small": SeparateTable("small", ROWS["small"]),
}
KILLS = {"kill-leader": "a leader", "kill-controller": "a leader and controller"}


def titles(setup: str) -> list[str]:
    return [TARGETS[target].title for target in SETUPS[setup].targets]


class Results:
    """The results of all rounds."""

    def __init__(self, data: dict[str, Any]) -> None:
        self.conditions, self.results = data["conditions"], data["results"]

    def values(self, setup: str, target: str, load: str, figure: str) -> list[float]:
        wanted = {"setup": setup, "target": target, "load": load}
        return [result[figure] for result in self.results if wanted.items() <= result.items()]

    def cells(self, setup: str, row: Row, targets: tuple[str, ...] = ()) -> list[str]:
        return [cell(self.values(setup, target, row.load, row.figure)) for target in targets or SETUPS[setup].targets]

    def machine(self, measured: list[dict[str, Any]]) -> str:
        of = self.conditions
        systems = {TARGETS[result["target"]].system for result in measured}
        return (
            f"{describe(of, systems)}\n"
            f"A sync of the fast disk takes {number(of['sync_ms'])} ms. Rounds: {1 + max(result['round'] for result in measured)}. "
            f"Steal was at most {number(max(result['steal_percent'] for result in measured))} % in {len(measured)} measurements; "
            f"{sum(result['discarded'] for result in measured)} others were discarded."
        )

    def tables(self) -> dict[str, str]:
        """By the name of their place in the documentation."""
        tables = {"machine": self.machine(self.results)}
        for setup, rows in ROWS.items():
            tables[setup] = table(["", *titles(setup)], [[row.text, *self.cells(setup, row)] for row in rows])

        readers = [[row.text, *self.cells("fast", row)] for row in READERS]
        tables["readers"] = table(["six readers of the same 1 GB", *titles("fast")], readers)

        disks = [self.cells(setup, Row("", "sustained"))[0] for setup in ("one-disk", "two-disks")]
        tables["disks"] = table(["", "one disk", "two disks"], [["Chronik, MB/s", *disks]])

        kills = [
            [what, name, *self.cells("failover", Row("", load, client))]
            for load, what in KILLS.items()
            for client, name in PRODUCERS.items()
        ]
        tables["failover"] = table(["seconds without writes after `kill -9` of", "client", *titles("failover")], kills)
        return tables

    def separate_table(self, name: str) -> str:
        """One table with its own conditions."""
        separate = SEPARATE_TABLES[name]
        measured = [result for result in self.results if separate.needs(result["setup"], result["load"])]
        if not measured:
            return self.tables()[name]
        return f"{self.tables()[name]}\n\n{self.machine(measured)}"
