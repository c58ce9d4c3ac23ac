"""Markdown tables of repeated measurements, and their places in the documentation."""

import re
import statistics

from harness import REPOSITORY


def spread(values):
    """Median, minimum and maximum."""
    return statistics.median(values), min(values), max(values)


def number(value):
    """A number with at least two digits that matter."""
    if abs(value) >= 100:
        return f"{value:,.0f}"
    return f"{value:.1f}" if abs(value) >= 10 else f"{value:.2f}"


def cell(values):
    """The median with its range, as text."""
    if not values:
        return "–"
    median, low, high = map(number, spread(values))
    return median if low == high else f"{median} ({low} to {high})"


def table(header, rows):
    lines = [header, ["---"] * len(header), *rows]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


class Table:
    def __init__(self):
        self.rows = {}

    def add(self, what, unit, value):
        row = self.rows.setdefault(what, {"unit": unit, "values": []})
        row["values"].append(value)

    def print(self):
        print("\n| what | median | minimum to maximum | count |\n|---|---|---|---|")
        for what, row in self.rows.items():
            values, unit = row["values"], row["unit"]
            shown = lambda v: f"{v:,.0f}" if abs(v) >= 100 else f"{v:.3g}"
            print(f"| {what} | {shown(statistics.median(values))} {unit} | {shown(min(values))} to {shown(max(values))} | {len(values)} |")


def write_blocks(path, blocks):
    """Replaces the text after each `<!-- table: NAME -->` in a page of the repository, up to `<!-- end -->`."""
    page = REPOSITORY / path

    def replaced(found):
        name = found[1]
        return f"<!-- table: {name} -->\n\n{blocks[name]}\n\n<!-- end -->" if name in blocks else found[0]

    page.write_text(re.sub(r"<!-- table: (\S+) -->\n.*?<!-- end -->", replaced, page.read_text(), flags=re.S))
