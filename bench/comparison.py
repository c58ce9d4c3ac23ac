"""Results of `bench/compare`: tables, charts and the report."""

import math
from dataclasses import dataclass

import charts
import rig
from delay import DELAYS_MS, IN_FLIGHT
from failover import PRODUCERS
from load import PERCENTILES
from real_clients import NAMES as CLIENTS
from report import cell, number, spread, table, write_blocks

NAMES = {"chronik": "Chronik", "kafka": "Kafka"}
COLORS = {"chronik": "blue", "kafka": "orange"}
NODE_TITLES = {1: "One node", 3: "Three nodes"}
# Start of the chart, relative to the failure.
FAILOVER_FROM_S = -2
FAILOVERS = {"failover": "a partition leader", "controller_failover": "a leader that is also the controller"}


def is_quiet(load_average, steal_percent):
    return load_average <= 0.5 and steal_percent <= 5


@dataclass(frozen=True)
class Target:
    """A topic of a system whose records are on disk before the acknowledgement, or only in the page cache."""

    system: str
    is_synced: bool
    is_default: bool
    # Topic configuration.
    settings: tuple = ()

    @property
    def key(self):
        return f"{self.system}-{'disk' if self.is_synced else 'cache'}"

    @property
    def label(self):
        return f"{NAMES[self.system]}, {'on disk' if self.is_synced else 'page cache'}"

    def series(self, points=()):
        return charts.Series(self.label, COLORS[self.system], self.is_synced, list(points))


TARGETS = [
    Target("chronik", is_synced=True, is_default=True),
    Target("kafka", is_synced=True, is_default=False, settings=(("flush.messages", 1),)),
    Target("chronik", is_synced=False, is_default=False, settings=(("write.caching", "true"),)),
    Target("kafka", is_synced=False, is_default=True),
]


@dataclass(frozen=True)
class Row:
    """A row of the tables. Without `is_per_target`, a system has one value for both of its topics."""

    text: str
    part: str
    get: callable
    is_per_target: bool = True
    is_in_readme: bool = False


def percentile(wanted):
    return lambda result: result["percentiles"][PERCENTILES.index(wanted)]


def p99_by_chain(result):
    return percentile(99)(result) / result["chain_p99_ms"]


def field(name):
    return lambda result: result[name]


ROWS = [
    Row("latency at {rate} records/s, p50, ms", "latency", percentile(50), is_in_readme=True),
    Row("the same, p99, ms", "latency", percentile(99), is_in_readme=True),
    Row("the same, p99.9, ms", "latency", percentile(99.9)),
    Row("p99 as a multiple of the p99 of the chain of threads", "latency", p99_by_chain),
    Row("CPU per record at {rate} records/s, µs", "latency", field("cpu_us")),
    Row("records written per second, as many as possible", "throughput", field("records_per_second"), is_in_readme=True),
    Row("CPU per record meanwhile, µs", "throughput", field("cpu_us")),
    Row("bytes written to disk per produced byte", "throughput", field("written")),
    Row("resident memory after this load, MB", "throughput", field("memory_mb"), is_in_readme=True),
    Row("`kafka-producer-perf-test`, records/s", "client_throughput", field("java"), is_in_readme=True),
    Row("librdkafka, records/s", "client_throughput", field("librdkafka"), is_in_readme=True),
    *(
        Row(f"{name}: latency at {{rate}} records/s, p{rank}, ms", "client_latency", field(f"{client}_p{rank}"))
        for client, name in CLIENTS.items() for rank in (50, 99)
    ),
    Row("records read per second", "consume", field("records_per_second"), is_per_target=False),
    Row("large topic: bytes written to disk per produced byte", "volume", field("written"), is_per_target=False),
    Row("large topic: resident memory after writing, MB", "volume", field("memory_mb"), is_per_target=False),
    Row("large topic: records read per second", "volume", field("records_per_second"), is_per_target=False),
    Row("large topic: CPU per record read, µs", "volume", field("cpu_us"), is_per_target=False),
    Row("transaction with one record, p50, ms", "transactions", field("p50_ms"), is_per_target=False),
    Row("transactions per second, 100 producers", "transactions", field("per_second"), is_per_target=False),
    Row("resident memory before the load, MB", "idle", field("memory_mb"), is_per_target=False),
    Row("start on empty directories until ready, s", "idle", field("ready_s"), is_per_target=False),
]


class Results:
    """The results of all rounds."""

    def __init__(self, data):
        self.data = data
        self.nodes = sorted({run["nodes"] for run in data["runs"] if any(row.part in run for row in ROWS)})

    def values(self, nodes, part, system, get, key=None):
        """The values of all rounds. `key` selects a target of the system."""
        runs = [run for run in self.data["runs"] if run["nodes"] == nodes and run["system"] == system and part in run]
        return [get(run[part][key] if key else run[part]) for run in runs]

    def target_values(self, nodes, part, target, get):
        return self.values(nodes, part, target.system, get, target.key)

    def has(self, part):
        return any(part in run for run in self.data["runs"])

    def steal(self):
        return [one["steal_percent"] for run in self.data["runs"] for part in ("latency", "throughput") for one in run.get(part, {}).values()]

    def conditions(self):
        data, steal = self.data["machine"], max(self.steal(), default=0)
        text = f"{data['cores']} × {data['cpu']}, {data['memory_gb']} GB, {data['filesystem']}; Apache Kafka {data['kafka']}."
        if is_quiet(data["load"], steal):
            return f"{text} The machine was quiet."
        return f"{text} **The machine was not quiet:** load average {data['load']:.1f} at the start, and up to {steal:.0f} % of the CPU time withheld by the host."

    def cluster_tables(self):
        """The tables of failovers and delays, by name."""
        def cells(part, get):
            return [cell(self.values(3, part, system, get)) for system in NAMES]

        tables = {}
        if self.has("controller_failover"):
            rows = [[what, name, *cells(part, field(client))] for part, what in FAILOVERS.items() for client, name in PRODUCERS.items()]
            tables["failovers"] = table(["three nodes: seconds without writes after `kill -9` of", "client", *NAMES.values()], rows)
        if self.has("delay"):
            rows, longest = [], DELAYS_MS[-1]
            for count in map(str, IN_FLIGHT):
                rows += [[count, f"p50 with {ms} ms, ms", *cells("delay", lambda one: one[str(ms)][count])] for ms in DELAYS_MS]
                rows.append([count, f"the last in round trips of {2 * longest} ms", *cells("delay", lambda one: one[str(longest)][count] / (2 * longest))])
            tables["delay"] = table(["requests in flight", "delay in each direction", *(target.label for target in TARGETS if target.is_default)], rows)
        return tables

    def machine_table(self):
        data = self.data["machine"]
        latencies = [result for run in self.data["runs"] for result in run.get("latency", {}).values()]
        chain = [
            [f"chain of eight threads and one fdatasync at 1,000/s, {name}", f"{cell([one[f'chain_{name}_ms'] for one in latencies])} ms"]
            for name in ("p50", "p99") if latencies
        ]
        return table(["", ""], [
            ["machine", f"{data['cores']} × {data['cpu']}, {data['memory_gb']} GB, Linux {data['kernel']}"],
            ["file system", data["filesystem"]],
            ["versions", f"Chronik {data['chronik']}, {data.get('build', 'profile `dist`')}; Apache Kafka {data['kafka']}, Java {data['java']}"],
            ["clients", f"Java {data['kafka']}, librdkafka {data.get('librdkafka', 'not used')}"],
            ["date, rounds", f"{data['date']}, {self.data['rounds']}"],
            ["write of 4 KiB with fdatasync, p50", f"{number(data['sync_us'])} µs"],
            ["round trip of 1 KiB on the loopback network, p50", f"{number(data['round_trip_us'])} µs"],
            *chain,
            ["load average before the start", number(data["load"])],
            ["CPU time withheld by the host (steal)", f"{cell(self.steal())} %"],
        ])

    def table(self, nodes, rows=ROWS):
        def cells(row):
            for target in TARGETS:
                if row.is_per_target:
                    yield cell(self.target_values(nodes, row.part, target, row.get))
                else:
                    yield cell(self.values(nodes, row.part, target.system, row.get)) if target.is_default else ""

        present = [row for row in rows if self.values(nodes, row.part, "chronik", lambda _: None)]
        rate = f"{self.data['rate']:,}"
        return table(["", *(target.label for target in TARGETS)], [[row.text.format(rate=rate), *cells(row)] for row in present])

    def charts(self):
        """Title and SVG text of each chart, by name."""
        figures = {}
        if self.has("latency"):
            ranks = [100 / (100 - one) for one in PERCENTILES]
            axis = charts.Axis("percentile of the records", [(2, "50"), (10, "90"), (100, "99"), (1000, "99.9")], is_log=True)
            title = "Latency by percentile"
            figures["latency"] = title, self.latency_chart(title, axis, "percentiles", ranks)
            seconds = min(self.target_values(self.nodes[0], "latency", TARGETS[0], lambda one: len(one["p99_by_second"])))
            axis = charts.Axis("second of the measurement", [(at, str(at + 1)) for at in range(seconds)])
            title = "99th percentile of the latency in each second"
            figures["latency-over-time"] = title, self.latency_chart(title, axis, "p99_by_second", range(seconds))
        if self.has("throughput"):
            title = "Throughput, CPU, memory and disk writes"
            figures["resources"] = title, self.resource_chart(title)
        if self.has("failover"):
            title = "Latency around the failure of a partition leader"
            figures["failover"] = title, self.failover_chart(title)
        return figures

    def latency_chart(self, title, axis, key, positions):
        series = {nodes: [] for nodes in self.nodes}
        for nodes in self.nodes:
            for target in TARGETS:
                rounds = self.target_values(nodes, "latency", target, field(key))
                series[nodes].append(target.series((x, *spread(values)) for x, values in zip(positions, zip(*rounds))))
        values = [value for some in series.values() for one in some for point in one.points for value in point[1:]]
        y = charts.log_axis("latency, ms", min(values), max(values))
        return charts.lines(title, [charts.Lines(NODE_TITLES[nodes], axis, y, series[nodes]) for nodes in self.nodes])

    def resource_chart(self, title):
        columns = {
            "records written per second": "records_per_second", "CPU per record, µs": "cpu_us",
            "resident memory, MB": "memory_mb", "disk writes per byte": "written",
        }

        def column(nodes, text, key):
            rows = [(target.series(), *spread(self.target_values(nodes, "throughput", target, field(key)))) for target in TARGETS]
            return charts.Bars(text, rows)

        return charts.bars(title, [(NODE_TITLES[nodes], [column(nodes, *one) for one in columns.items()]) for nodes in self.nodes])

    def failover_chart(self, title):
        series = []
        for system, name in NAMES.items():
            rounds = [{time: latency for time, latency in one} for one in self.values(3, "failover", system, field("slowest"))]
            times = sorted(time for time in set.intersection(*map(set, rounds)) if time >= FAILOVER_FROM_S)
            points = [(time, *spread([one[time] / 1000 for one in rounds])) for time in times]
            series.append(charts.Series(name, COLORS[system], True, points))
        points = [point for one in series for point in one.points]
        ticks = [(second, str(second)) for second in range(FAILOVER_FROM_S, math.ceil(max(point[0] for point in points)) + 1)]
        x = charts.Axis("planned time of a record, in seconds after kill -9", ticks)
        y = charts.linear_axis("latency, s", max(point[3] for point in points))
        return charts.lines(title, [charts.Lines("Three nodes", x, y, series)])

    def write_report(self, directory):
        images = write_charts(self.charts(), directory, "")
        sections = ["# Chronik and Apache Kafka", self.conditions(), self.machine_table()]
        for nodes in self.nodes:
            sections += [f"## {NODE_TITLES[nodes]}", self.table(nodes)]
        sections += self.cluster_tables().values()
        sections += ["Medians of the rounds, with minimum and maximum. `docs/performance.md` explains the measurements.", *images.values()]
        (directory / "report.md").write_text("\n\n".join(sections) + "\n")

    def write_docs(self):
        """Writes the tables and charts of README.md and docs/performance.md."""
        figures = self.charts()
        images = write_charts(figures, rig.ROOT / "docs/performance", "performance/")
        tables = {f"nodes-{nodes}": self.table(nodes) for nodes in self.nodes} | self.cluster_tables()
        write_blocks("docs/performance.md", {"machine": self.conditions() + "\n\n" + self.machine_table()} | tables | images)
        short = self.table(min(self.nodes, default=1), [row for row in ROWS if row.is_in_readme])
        write_blocks("README.md", {"comparison": self.conditions() + "\n\n" + short} | self.cluster_tables())


def write_charts(figures, directory, prefix):
    """Writes the charts. Returns their Markdown images."""
    directory.mkdir(parents=True, exist_ok=True)
    for name, (_, svg) in figures.items():
        (directory / f"{name}.svg").write_text(svg)
    return {name: image(name, figures, prefix) for name in figures}


def image(name, figures, prefix):
    return f"![{figures[name][0]}]({prefix}{name}.svg)"
