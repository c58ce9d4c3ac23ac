#!/usr/bin/env python3
"""The table of outages: in each, all tools name the cause, an alert fires, and all clear afterwards.

    outages.py [--full] [--only ROW] [--list] [--keep]

Each row has three nodes in a private network. Rows run side by side, with a generous deadline. With --full they run one at a time, each
place must name the cause within 15 s, and the rows that need the previous release run too.
"""

import argparse
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1] / "upgrade"))

from rig import Failure, SetupError, Workspace, await_state
from runner.suites import PYTHON, install_python

TARGET_S = 15
DEADLINE_S = 60
ROWS_AT_ONCE = 7
POLL_S = 1


def await_all(checks: dict[str, Callable[[], object]], what: str) -> dict[str, float]:
    """The seconds after which each check holds."""
    began = time.monotonic()

    def wait(place: str) -> float:
        await_state(f"{place} {what}", checks[place], DEADLINE_S, POLL_S)
        return time.monotonic() - began

    with ThreadPoolExecutor(len(checks)) as pool:
        return dict(zip(checks, pool.map(wait, checks), strict=True))


def check_outage(outage: "Outage") -> dict[str, float]:
    node, cause = outage.observer, outage.cause

    def in_health() -> bool:
        code, problems = places.health(node)
        named = [
            one
            for one in problems
            if cause in one["text"] and one["since_ms"] and bool(one["cause"]) == outage.is_consequence
        ]
        causes = [one["cause"] or one["id"] for one in named]
        found = [one for one in problems if one["kind"] == outage.kind and (one["cause"] or one["id"]) in causes]
        has_topic = outage.topic is None or any(f"topic/{outage.topic}" in problem["objects"] for problem in found)
        return bool(found) and has_topic and code == (0 if outage.is_healthy else 10)

    def in_events() -> bool:
        return (
            cause in places.run(node, "events").stdout if outage.has_event_log else places.shows(node, cause, "events")
        )

    checks = {
        "health": in_health,
        "doctor": lambda: places.shows(node, cause, "doctor"),
        "why": lambda: places.shows(node, cause, "why", "partition", "orders-0", "--for", "0s"),
        "console": lambda: any(cause in text for text in places.console(node)),
        "events": in_events,
        "log": lambda: cause in node.log(),
        "metric": lambda: places.metric(places.scrape(node), outage.kind),
    }
    return await_all(checks, f"names the cause ({cause})")


def check_end(outage: "Outage") -> None:
    node, cause = outage.observer, outage.cause

    def is_clear(*arguments: str) -> bool:
        done = places.run(node, *arguments)
        return done.returncode == 0 and cause not in done.stdout

    def in_events() -> bool:
        done = places.run(node, "events")
        return "Resolved: " in done.stdout.partition(cause)[2] and cause not in done.stderr

    checks = {
        "health": lambda: is_clear("cluster", "health"),
        "doctor": lambda: is_clear("doctor"),
        "why": lambda: is_clear("why", "partition", "orders-0", "--for", "0s"),
        "console": lambda: not any(cause in text for text in places.console(node)),
        "events": in_events,
        "log": lambda: "Resolved: " in node.log().partition(cause)[2],
        "metric": lambda: not places.metric(places.scrape(node), outage.kind),
    }
    await_all(checks, "is clear")


def run_row(name: str, options: argparse.Namespace) -> str:
    row = ROWS[name]
    began = time.monotonic()
    with Workspace(name, options.keep) as workspace:
        enter_private_network()
        with OutageCluster(workspace, row.settings) as cluster:
            row.prepare(cluster)
            cluster.start()
            cluster.chronik("topic", "create", "orders", "-p", "3", "-r", "3")
            cluster.chronik("produce", "orders", "first")
            cluster.create_event_log("orders")
            cluster.chronik("cluster", "health", "--wait", f"{DEADLINE_S}s")
            steps = row.steps(cluster)
            ready = time.monotonic()
            outage = next(steps)
            try:
                times = check_outage(outage)
                during = places.scrape(outage.observer)
                next(steps, None)
                ended = time.monotonic()
                check_end(outage)
                cleared = time.monotonic()
            except Failure as failure:
                raise Failure(f"{failure}\n{places.run(outage.observer, 'cluster', 'health').stdout}") from None
            places.check_alert(outage.alert, during, places.scrape(outage.observer), workspace.dir)
            places.check_metrics_page(outage.observer)
            summary = ", ".join(f"{place} {seconds:.0f} s" for place, seconds in times.items())
            if cluster.panics() or (options.full and max(times.values()) > TARGET_S):
                raise Failure(f"{summary}; panics: {cluster.panics()}")
            return f"{summary}; setup {ready - began:.0f} s, clear after {cleared - ended:.0f} s, in all {time.monotonic() - began:.0f} s"


def run_table(names: list[str], options: argparse.Namespace) -> int:
    def in_own_process(name: str) -> bool:
        flags = ["--full"] * options.full + ["--keep"] * options.keep
        done = subprocess.run(
            [sys.executable, "-B", __file__, "--row", name, *flags],
            check=False,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        print(f"{'FAILED' if done.returncode else 'passed'}  {name}: {done.stdout.strip()}", flush=True)
        return done.returncode == 0

    if shutil.which("promtool") is None:
        raise SetupError("needs promtool: `tests/install promtool`")
    if any(ROWS[name].only_full for name in names):
        import releases

        # The rows have no network for the build.
        releases.program(releases.commits()[-1])
    with ThreadPoolExecutor(1 if options.full else ROWS_AT_ONCE) as pool:
        results = list(pool.map(in_own_process, names))
    print(f"{sum(results)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1


def main() -> int:
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    parser.add_argument("--full", action="store_true")
    parser.add_argument("--only", action="append", metavar="ROW", choices=ROWS, help="only this row; may be repeated")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--keep", action="store_true", help="keep logs and data")
    parser.add_argument("--row", choices=ROWS, help=argparse.SUPPRESS)
    options = parser.parse_args()
    try:
        if options.list or options.row:
            print(run_row(options.row, options) if options.row else "\n".join(ROWS))
            return 0
        return run_table(
            options.only or [name for name, row in ROWS.items() if options.full or not row.only_full], options
        )
    except (Failure, SetupError) as failure:
        print(failure)
        return 1


if __name__ == "__main__":
    if Path(sys.prefix).resolve() != PYTHON.parent.parent.resolve():
        install_python()
        os.execv(PYTHON, [PYTHON, "-B", __file__, *sys.argv[1:]])
    import outage_places as places
    from hosts import enter_private_network
    from outage_rows import ROWS, Outage, OutageCluster

    sys.exit(main())
