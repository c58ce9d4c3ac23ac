"""Execution of test cases, each in its own temporary folder."""

import shutil
import tempfile
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from runner.common import Failure

Case = Callable[[Path], None]


def passes(name: str, case: Case, keep: bool) -> bool:
    folder, began, fault = Path(tempfile.mkdtemp(prefix="chronik-upgrade-")), time.monotonic(), ""
    try:
        case(folder)
    except Failure as failure:
        fault = f": {failure}"
    except Exception:  # noqa: BLE001 (the other cases still run)
        fault = f": {traceback.format_exc()}"
    kept = f"\nkept: {folder}" if keep or fault else ""
    print(f"{'FAILED' if fault else 'passed'} {name} ({time.monotonic() - began:.0f} s){fault}{kept}", flush=True)
    if not kept:
        shutil.rmtree(folder)
    return not fault


def run_cases(cases: dict[str, Case], concurrency: int, keep: bool = False) -> int:
    """Returns the exit code."""
    with ThreadPoolExecutor(concurrency) as threads:
        results = list(threads.map(lambda name: passes(name, cases[name], keep), cases))
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return int(not all(results))
