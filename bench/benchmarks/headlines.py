"""The table of the README, which repeats some rows of docs/performance.md."""

import re
import sys
from typing import NamedTuple

from harness import REPOSITORY

from benchmarks import report

PAGE = "docs/performance.md"


class Headline(NamedTuple):
    text: str
    # The name of a table of the page, and the first cells of one of its rows.
    table: str
    row: list[str]


HEADLINES = [
    Headline("three replicas: latency of a service, p99, ms", "shared", ["quiet: p99, ms"]),
    Headline("the same during an import at full speed", "shared", ["import: p99, ms"]),
    Headline("the same while a node is rebuilt", "shared", ["rebuild: p99, ms"]),
    Headline(
        "three replicas: seconds without writes after `kill -9` of a leader",
        "failover",
        ["a leader", "Java, one partition"],
    ),
    Headline("one node, fast disk: MB/s of Java to 24 partitions", "fast", ["Java, 24 partitions, MB/s"]),
    Headline("one node, cloud disk: MB/s of Java to 24 partitions", "cloud", ["Java, 24 partitions, MB/s"]),
    Headline("one node: memory after all loads, MiB", "fast", ["memory after all loads, MiB"]),
]


def block(page: str, table: str) -> str:
    return page.partition(f"<!-- table: {table} -->")[2].partition("<!-- end -->")[0]


def versions(page: str, system: str) -> str:
    """The releases of a system that the rows come from. Tables that were measured at different times can have several."""
    version = re.compile(rf"{system} (\d+\.\d+\.\d+)")
    common = version.findall(block(page, "machine"))

    found = set()
    for headline in HEADLINES:
        found.update(version.findall(block(page, headline.table)) or common)
    return f"{system} {' or '.join(sorted(found))}"


def figures(page: str, headline: Headline) -> list[str]:
    """The cells of both systems with their default settings."""
    lines = [line for line in block(page, headline.table).splitlines() if line.startswith("|")]
    rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in lines]

    for row in rows:
        if row[: len(headline.row)] == headline.row:
            return [row[rows[0].index(system)] for system in ("Chronik", "Kafka")]
    sys.exit(f"the table {headline.table} of {PAGE} lacks the row {headline.row}: measure it with --docs")


def write() -> None:
    page = (REPOSITORY / PAGE).read_text()
    rows = [[headline.text, *figures(page, headline)] for headline in HEADLINES]
    header = ["", f"{versions(page, 'Chronik')}, on disk", f"{versions(page, 'Kafka')}, page cache"]
    table = report.table(header, rows)
    report.write_blocks("README.md", {"comparison": table})
