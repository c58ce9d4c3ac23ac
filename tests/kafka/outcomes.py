"""The results of the runs, the reasons of those that do not pass, and the comparison of both."""

from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
KINDS = ("internals", "documented", "undocumented", "fault")
PASSED = "passed"
UNEXPLAINED = "no reason"
ALL_RUNS = "*"


@dataclass(frozen=True)
class PlannedClass:
    """A line of plan.txt, with the part and the release of its section."""

    part: str
    release: str
    full_name: str
    methods: str = r"\w+"

    @property
    def name(self):
        return self.full_name.rpartition(".")[2]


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

    @property
    def layout(self):
        return self.name.rpartition("-")[0] or "built by the test"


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
    """Each class, by its simple name."""
    plan = {}
    section = []
    for line in lines_of(HERE / "plan.txt"):
        if line.startswith("["):
            section = line.strip("[]").split()
            continue

        test_class = PlannedClass(*section, *line.split())
        assert test_class.name not in plan, f"two classes of plan.txt are named {test_class.name}"
        plan[test_class.name] = test_class
    return plan


def read_reasons():
    return [Reason(*line.split("\t")) for line in lines_of(HERE / "reasons.tsv")]


def read_runs(folder):
    return [Run(file.stem, *line.split("\t")) for file in sorted(folder.glob("*.tsv")) for line in lines_of(file)]


def outcome_of(run, reasons):
    if run.has_passed:
        return PASSED
    return next((reason.kind for reason in reasons if reason.covers(run)), UNEXPLAINED)


def mismatches(runs, reasons):
    """Describes each new failure and each stale reason of one class."""
    found = []
    for run in runs:
        if outcome_of(run, reasons) == UNEXPLAINED:
            found.append(f"new failure: {run.method} {run.name}: {run.failure}")

    for reason in reasons:
        covered = [run for run in runs if reason.covers(run)]
        if not covered:
            found.append(f"stale reason: {reason.method} {reason.run} does not exist")
        found += [f"stale reason: {run.method} {run.name} passes" for run in covered if run.has_passed]
    return found
