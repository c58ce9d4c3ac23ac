"""The results of the runs, the reasons of those that do not pass, and the comparison of both."""

from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
KINDS = ("internals", "documented", "undocumented", "fault")
ALL_RUNS = "*"


@dataclass(frozen=True)
class Run:
    """One execution of a test method, with one layout and one set of parameters."""

    method: str
    name: str
    status: str
    notes: str
    failure: str

    @property
    def has_passed(self):
        return self.status == "SUCCESSFUL"


@dataclass(frozen=True)
class Reason:
    """A line of reasons.tsv."""

    test_class: str
    method: str
    run: str
    kind: str
    text: str

    def covers(self, run):
        return self.method == run.method and self.run in (ALL_RUNS, run.name)


def lines_of(path):
    return [line for line in path.read_text().splitlines() if line and not line.startswith("#")]


def read_plan():
    """The full name of each class, by its simple name."""
    classes = lines_of(HERE / "plan.txt")
    plan = {name.rpartition(".")[2]: name for name in classes}
    assert len(plan) == len(classes), "two classes of plan.txt have the same simple name"
    return plan


def read_reasons():
    return [Reason(*line.split("\t")) for line in lines_of(HERE / "reasons.tsv")]


def read_runs(folder):
    return [Run(file.stem, *line.split("\t")) for file in sorted(folder.glob("*.tsv")) for line in lines_of(file)]


def mismatches(runs, reasons):
    """Describes each new failure and each stale reason of one class."""
    found = []
    for run in runs:
        if not run.has_passed and not any(reason.covers(run) for reason in reasons):
            found.append(f"new failure: {run.method} {run.name}: {run.failure}")

    for reason in reasons:
        covered = [run for run in runs if reason.covers(run)]
        if not covered:
            found.append(f"stale reason: {reason.method} {reason.run} does not exist")
        found += [f"stale reason: {run.method} {run.name} passes" for run in covered if run.has_passed]
    return found
