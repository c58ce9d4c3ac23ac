"""Markdown tables of repeated measurements, and their places in the documentation."""

import re
import statistics

import rig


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


def write_blocks(path, blocks):
    """Replaces the text after each `<!-- table: NAME -->` in a page of the repository, up to `<!-- end -->`."""
    page = rig.ROOT / path

    def replaced(found):
        name = found[1]
        return f"<!-- table: {name} -->\n\n{blocks[name]}\n\n<!-- end -->" if name in blocks else found[0]

    page.write_text(re.sub(r"<!-- table: (\S+) -->\n.*?<!-- end -->", replaced, page.read_text(), flags=re.S))
