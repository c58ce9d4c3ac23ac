"""The pytest plugin of all suites: selection of cases, common fixtures, and the last line."""

import random
import shutil
from collections import Counter
from collections.abc import Generator
from pathlib import Path

import pytest

from .options import OPTIONS

HAS_FAILED = pytest.StashKey[bool]()


def normalized(name: str) -> str:
    return name.removeprefix("test_").replace("-", "_")


def names_of(item: pytest.Item) -> set[str]:
    """For `test_bank.py::test_transfers[java]`: that ID, `bank`, `transfers`, `java` and `transfers[java]`."""
    function, _, parameters = item.name.partition("[")
    names = [item.nodeid, item.path.stem, function, parameters.removesuffix("]"), item.name]
    return {normalized(name) for name in names}


def named(items: list[pytest.Item], name: str) -> list[pytest.Item]:
    wanted = normalized(name)
    exact = [item for item in items if wanted in names_of(item)]
    found = exact or [item for item in items if wanted in normalized(item.nodeid)]
    if not found:
        raise pytest.UsageError(f"no case has {name!r} in its name; --list --long prints the cases")
    return found


def has_selected_length(item: pytest.Item) -> bool:
    if item.get_closest_marker("long"):
        return OPTIONS.long
    return not (OPTIONS.quick and item.get_closest_marker("not_quick"))


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    # Later hooks also run after an unknown name. They must not list or prepare all cases.
    collected = items.copy()
    items.clear()

    if OPTIONS.test:
        selected = {item for name in OPTIONS.test for item in named(collected, name)}
    else:
        selected = set(filter(has_selected_length, collected))

    config.hook.pytest_deselected(items=[item for item in collected if item not in selected])
    items.extend(item for item in collected if item in selected)


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """A case or a fixture with the argument `target` runs once for each `--target`."""
    if "target" in metafunc.fixturenames and OPTIONS.target:
        metafunc.parametrize("target", OPTIONS.target, scope="session")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Function) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Deletes the `tmp_path` of a case that has passed. pytest would also do so after a failed fixture or subtest."""
    report = yield
    if report.failed:
        item.stash[HAS_FAILED] = True

    folder = item.funcargs.get("tmp_path")
    if report.when == "teardown" and isinstance(folder, Path) and not (OPTIONS.keep or HAS_FAILED in item.stash):
        shutil.rmtree(folder, ignore_errors=True)
    return report


@pytest.fixture
def rng(request: pytest.FixtureRequest) -> random.Random:
    """Random choices that depend only on `--seed` and on the name of the case."""
    return random.Random(f"{OPTIONS.seed} {request.node.name}")


class Results:
    """Counts each case once. A case with subtests counts by these, and itself only if it fails outside them."""

    def __init__(self) -> None:
        self.cases: dict[str, str] = {}
        self.subtests: dict[str, list[str]] = {}

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if isinstance(report, pytest.SubtestReport):
            self.subtests.setdefault(report.nodeid, []).append(report.outcome)
        elif report.when == "call" or not report.passed:
            self.cases[report.nodeid] = report.outcome

    def counts(self) -> Counter[str]:
        counts: Counter[str] = Counter()
        for case, outcome in self.cases.items():
            subtests = self.subtests.get(case, [])
            counts.update(subtests)
            if not subtests or (outcome == "failed" and outcome not in subtests):
                counts[outcome] += 1
        return counts

    def are_all_skipped(self) -> bool:
        return self.counts().keys() == {"skipped"}

    def summary(self, has_failed: bool) -> str:
        counts = self.counts()

        # A run can fail without a failed case: by an error in an import, or by an interruption.
        failed = max(counts["failed"], int(has_failed))
        skipped = f", {counts['skipped']} skipped" if counts["skipped"] else ""
        return f"{counts['passed']} passed, {failed} failed{skipped}"
