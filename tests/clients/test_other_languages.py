"""The suites of Java, Node.js and Go. Each runs with the test runner of its language, and its tests become subtests."""

import subprocess

import pytest
import results
import suites
from harness import CACHE, OPTIONS
from harness.installation import JAVA, JAVA_CLASSES
from harness.paths import CLIENTS

TIMEOUT_S = 900


def execute(arguments, folder):
    return subprocess.run(
        [str(word) for word in arguments],
        cwd=CLIENTS / folder,
        check=False,
        text=True,
        errors="replace",
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )


def run_java(pattern, reports):
    launcher = [*JAVA, "org.junit.platform.console.ConsoleLauncher", "execute", "--scan-classpath", JAVA_CLASSES]
    options = ["--config=junit.jupiter.execution.timeout.default=60s", "--disable-banner", "--details=summary"]
    selection = [f"--include-methodname=.*{pattern}.*"] if pattern else []

    done = execute([*launcher, *options, f"--reports-dir={reports}", *selection], "java")
    return done, results.from_junit(reports)


def run_node(pattern, reports):
    options = ["--test-concurrency=1", "--test-reporter=junit", f"--test-reporter-destination={reports / 'node.xml'}"]
    selection = [f"--test-name-pattern={pattern}"] if pattern else []
    files = sorted((CLIENTS / "node").glob("*.test.js"))

    done = execute(["node", "--test", *options, *selection, *files], "node")
    return done, results.from_junit(reports)


def run_go(package, pattern):
    program = [CACHE / f"go/{package}.test", "-test.v=test2json", f"-test.timeout={TIMEOUT_S}s"]
    selection = [f"-test.run={pattern}"] if pattern else []

    done = execute(["go", "tool", "test2json", "-t", "-p", package, *program, *selection], f"go/{package}")
    return done, results.from_go_json(done.stdout)


def selections():
    """After `--suite`, each `--test` is a pattern for the runner. It is a part of the ID, so that it selects the case."""
    names = [name for name in suites.selected() if name in suites.OTHER_LANGUAGES]
    if OPTIONS.suite and OPTIONS.test:
        return [pytest.param(name, pattern, id=f"{name}-{pattern}") for name in names for pattern in OPTIONS.test]
    return [pytest.param(name, None, id=name) for name in names]


# The runner of Go reports its own timeout with the stacks of its tests.
@pytest.mark.timeout(TIMEOUT_S + 30)
@pytest.mark.parametrize("suite, pattern", selections())
def test_suite(suite, pattern, subtests, tmp_path):
    match suite:
        case "java":
            done, cases = run_java(pattern, tmp_path)
        case "node":
            done, cases = run_node(pattern, tmp_path)
        case _:
            done, cases = run_go(suite, pattern)

    for case in cases:
        with subtests.test(case.name):
            if case.outcome == results.FAILED:
                pytest.fail(case.detail, pytrace=False)
            if case.outcome == results.SKIPPED:
                pytest.skip(case.detail)

    assert cases, f"the runner has found no test:\n{done.stdout[-6000:]}"
    has_failed_test = any(case.outcome == results.FAILED for case in cases)
    assert done.returncode == 0 or has_failed_test, f"the runner has failed:\n{done.stdout[-6000:]}"
