"""The table of counts at the end of the suite, which docs/kafka-features.md quotes."""

from collections import Counter, defaultdict

import outcomes

COLUMNS = (outcomes.PASSED, *outcomes.KINDS, outcomes.UNEXPLAINED)
TITLE_WIDTH = 26
COLUMN_WIDTH = 14


def pytest_terminal_summary(terminalreporter):
    # The cases run in other processes, so their reports carry the runs.
    reports = terminalreporter.getreports("passed") + terminalreporter.getreports("failed")
    runs = [run for report in reports for name, run in report.user_properties if name == "run"]
    if not runs:
        return

    by_part = defaultdict(Counter)
    by_layout = defaultdict(Counter)
    for part, layout, outcome in runs:
        by_part[part][outcome] += 1
        by_layout[f"layout: {layout}"][outcome] += 1
    total = sum(by_part.values(), Counter())

    terminalreporter.section("runs of Kafka's tests")
    terminalreporter.line(row("", ["runs", *COLUMNS]))
    for title, counts in [("all", total), *sorted(by_part.items()), *sorted(by_layout.items())]:
        terminalreporter.line(row(title, [counts.total(), *(counts[column] for column in COLUMNS)]))


def row(title, cells):
    return title.ljust(TITLE_WIDTH) + "".join(str(cell).rjust(COLUMN_WIDTH) for cell in cells)
