"""Tests of the launcher, with a small suite in a temporary folder. `.ci/lint launcher` runs them."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

RUN = """
import sys
from pathlib import Path
from harness import launcher
launcher.main("", python=Path(sys.executable), jobs=1)
"""
CASES = """
import pytest

def test_rolling(tmp_path):
    (tmp_path / "evidence").touch()

@pytest.mark.not_quick
def test_rolling_secret(): pass

@pytest.mark.long
def test_wrong(tmp_path):
    (tmp_path / "evidence").touch()
    assert False

@pytest.mark.long
def test_parts(subtests, tmp_path):
    (tmp_path / "evidence").touch()
    for number in range(3):
        with subtests.test(str(number)):
            assert number

@pytest.fixture
def bad_teardown(tmp_path):
    (tmp_path / "evidence").touch()
    yield
    assert False

@pytest.mark.long
def test_teardown(bad_teardown): pass
"""


@pytest.fixture
def run(tmp_path):
    (tmp_path / "harness").symlink_to(Path(__file__).resolve().parent)
    (tmp_path / "run").write_text(RUN)
    (tmp_path / "test_cases.py").write_text(CASES)

    def run(*arguments):
        command = [sys.executable, tmp_path / "run", *arguments]
        variables = os.environ | {"TMPDIR": str(tmp_path)}
        done = subprocess.run(command, env=variables, check=False, capture_output=True, text=True)
        return done.returncode == 0, done.stdout.splitlines()

    return run


@pytest.mark.parametrize(
    "arguments, cases",
    [
        ("", ["rolling", "rolling_secret"]),
        ("--quick", ["rolling"]),
        ("--long", ["rolling", "rolling_secret", "wrong", "parts", "teardown"]),
        ("--test rolling", ["rolling"]),
        ("--test roll", ["rolling", "rolling_secret"]),
        ("--test rolling-secret --test wrong", ["rolling_secret", "wrong"]),
    ],
)
def test_selection(run, arguments, cases):
    succeeded, lines = run("--list", *arguments.split())

    assert succeeded
    assert [line.partition("::test_")[2] for line in lines if "::" in line] == cases


def test_an_unknown_name_selects_no_case(run):
    succeeded, lines = run("--list", "--test", "unknown")

    assert not succeeded
    assert [line for line in lines if "::" in line] == []


@pytest.mark.parametrize("jobs", ["1", "3"])
@pytest.mark.parametrize(
    "arguments, last_line",
    [
        ("", "2 passed, 0 failed"),
        ("--long", "4 passed, 3 failed"),
        ("--test parts", "2 passed, 1 failed"),
        ("--test teardown", "0 passed, 1 failed"),
        ("--test rolling --test unknown", "0 passed, 1 failed"),
    ],
)
def test_each_failure_counts_once(run, jobs, arguments, last_line):
    succeeded, lines = run("--jobs", jobs, *arguments.split())

    assert lines[-1] == last_line
    assert succeeded == last_line.endswith(" 0 failed")


@pytest.mark.parametrize("jobs", ["1", "3"])
def test_a_file_that_cannot_be_imported_fails_the_run(run, tmp_path, jobs):
    (tmp_path / "test_broken.py").write_text("import missing")

    succeeded, lines = run("--jobs", jobs)
    assert (succeeded, lines[-1]) == (False, "0 passed, 1 failed")


def test_a_run_that_skips_all_its_cases_fails(run, tmp_path):
    (tmp_path / "test_skipped.py").write_text("import pytest\ndef test_skipped(): pytest.skip()")

    assert run()[0]
    succeeded, lines = run("--test", "skipped")
    assert (succeeded, lines[-1]) == (False, "0 passed, 1 failed, 1 skipped")


def test_a_parallel_case_that_exits_has_failed(run, tmp_path):
    (tmp_path / "test_exit.py").write_text("import os\ndef test_exit(): os._exit(0)")

    succeeded, lines = run("--jobs", "3")
    assert (succeeded, lines[-1]) == (False, "2 passed, 1 failed")


@pytest.mark.parametrize("jobs", ["1", "3"])
@pytest.mark.parametrize("case", ["wrong", "parts", "teardown"])
def test_files_stay_only_after_a_failure(run, tmp_path, jobs, case):
    run("--jobs", jobs)
    assert list(tmp_path.glob("chronik-*")) == []

    run("--jobs", jobs, "--test", "rolling", "--test", case)
    assert [path.parent.name for path in tmp_path.glob("chronik-*/*0/evidence")] == [f"test_{case}0"]
