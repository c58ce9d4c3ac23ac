"""Entry point of each `run` script: parses the flags, installs, enters the virtual environment, and runs pytest."""

import argparse
import os
import shutil
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NoReturn

from .errors import SetupError
from .installation import CLIENTS_PYTHON, Python, command
from .options import OPTIONS, parse
from .paths import TESTS

# Marks a process that `enter_namespaces` has started.
ISOLATED = "HARNESS_ISOLATED"


def enter(python: Python | Path) -> None:
    """Executes this script again with another interpreter, unless it already runs with that one."""
    interpreter = python.install() if isinstance(python, Python) else python
    if Path(sys.prefix).resolve() != interpreter.parent.parent.resolve():
        os.execv(interpreter, [str(interpreter), *sys.argv])


def is_isolated() -> bool:
    return ISOLATED in os.environ


def enter_namespaces(*options: str) -> None:
    """Executes this script again with private mounts, in a network that has only the loopback interface.

    `options` are further arguments of `unshare`.
    """
    if is_isolated():
        return

    unshare = ["unshare", "--net", "--mount", *options]
    command([*unshare, "true"])

    # Without a second address, glibc resolves no IPv4 address for librdkafka (`AI_ADDRCONFIG`).
    script = 'ip link set lo up && ip address add 127.0.0.2/8 dev lo && exec "$@"'
    words = [*unshare, "sh", "-c", script, "sh", sys.executable, *sys.argv]
    os.execvpe(words[0], words, os.environ | {ISOLATED: "1"})


def prepare_variables() -> None:
    # The working directory changes.
    for name in ("CHRONIK_BIN", "CLIENTS_CACHE"):
        if name in os.environ:
            os.environ[name] = os.path.abspath(os.environ[name])

    # Requests of the tests go to this machine only.
    for name in list(os.environ):
        if name.lower().endswith("_proxy"):
            del os.environ[name]


def run_pytest(suite: Path, arguments: Sequence[str]) -> int:
    # These exist only in the virtual environment.
    import pytest

    from . import plugin
    from .parallel import Parallel

    prepare_variables()
    os.chdir(suite)
    folder = Path(tempfile.mkdtemp(prefix=f"chronik-{suite.name}-"))
    common = [
        f"--config-file={TESTS / 'support/harness/pytest.ini'}",
        f"--rootdir={suite}",
        f"--confcutdir={suite}",
        f"--basetemp={folder}",
    ]
    if OPTIONS.list:
        common += ["--collect-only", "--quiet", "--override-ini=verbosity_test_cases=-1"]
    else:
        print(f"seed {OPTIONS.seed}", flush=True)

    results = plugin.Results()
    parallel = [Parallel(OPTIONS.jobs)] if OPTIONS.jobs > 1 else []
    code = pytest.main([*common, *arguments], plugins=[plugin, results, *parallel])
    if not code and results.are_all_skipped():
        print("error: all selected cases were skipped")
        code = pytest.ExitCode.NO_TESTS_COLLECTED

    if (OPTIONS.keep or code) and any(folder.iterdir()):
        print(f"kept: {folder}")
    else:
        shutil.rmtree(folder, ignore_errors=True)
    if not OPTIONS.list:
        print(results.summary(has_failed=bool(code)), flush=True)
    return code


def main(
    description: str | None,
    *,
    python: Python | Path | Callable[[], Python | Path] = CLIENTS_PYTHON,
    install: Callable[[], object] | None = None,
    add_options: Callable[[argparse.ArgumentParser], object] | None = None,
    targets: Sequence[str] = (),
    isolate: bool = False,
    unshare_options: Sequence[str] = (),
    jobs: int | None = None,
    timeout_s: int | None = None,
    paths: Sequence[str] | Callable[[], Sequence[str]] = (".",),
    pytest_arguments: Sequence[str] = (),
) -> NoReturn:
    """Runs the cases in the folder of the calling script. The functions among the arguments can read `OPTIONS`.

    `python` has pytest and the libraries of the cases, and `install` installs everything else.
    `targets` is the default of `--target`; without it, the suite has no such flag.
    `isolate` runs the cases without a route to other machines, in the further namespaces of `unshare_options`.
    `jobs` is the default of `--jobs`, for suites whose cases mostly wait and share nothing.
    `timeout_s` limits each case, and needs pytest-timeout.
    `paths` are the files and folders with the cases.
    """
    others = parse(description, targets, jobs, add_options)
    try:
        enter(python() if callable(python) else python)
        if install and not OPTIONS.list:
            install()
        if OPTIONS.install_only:
            sys.exit()
        if isolate and not OPTIONS.list:
            enter_namespaces(*unshare_options)
    except SetupError as error:
        sys.exit(f"error: {error}")

    arguments = [f"--override-ini=testpaths={' '.join(paths() if callable(paths) else paths)}"]
    if timeout_s:
        arguments += [f"--timeout={timeout_s}", "--timeout-method=signal"]
    sys.exit(run_pytest(Path(sys.argv[0]).resolve().parent, [*arguments, *pytest_arguments, *others]))
