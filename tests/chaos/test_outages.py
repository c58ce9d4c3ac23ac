"""The cases of `outages.py`: all places name the cause of each row, and are clear afterwards."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import outage_places as places
import pytest
from harness import OPTIONS, Failure, await_state, releases
from harness.disks import Workspace
from outage_rows import ROWS, Outage, OutageCluster

TARGET_S = 15
DEADLINE_S = 60
POLL_S = 1


def await_all(checks: dict[str, Callable[[], object]], what: str) -> dict[str, float]:
    """The seconds after which each check holds."""
    began = time.monotonic()

    def wait(place: str) -> float:
        await_state(f"{place} {what}", checks[place], DEADLINE_S, POLL_S)
        return time.monotonic() - began

    with ThreadPoolExecutor(len(checks)) as pool:
        return dict(zip(checks, pool.map(wait, checks), strict=True))


def check_outage(outage: Outage) -> dict[str, float]:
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


def check_end(outage: Outage) -> None:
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


@pytest.fixture
def program(name: str) -> Path | None:
    """The build of a release needs the network, so this fixture comes before `private_network`."""
    return releases.program(releases.commits()[-1]) if ROWS[name].starts_with_previous_release else None


@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=[pytest.mark.long] if ROWS[name].starts_with_previous_release else []) for name in ROWS],
)
def test_outage(name: str, program: Path | None, private_network: None) -> None:
    row = ROWS[name]
    began = time.monotonic()
    with Workspace(name) as workspace, OutageCluster(workspace.dir, row.settings, program) as cluster:
        cluster.start()
        cluster.run("topic", "create", "orders", "-p", "3", "-r", "3")
        cluster.run("produce", "orders", "first")
        cluster.create_event_log("orders")
        cluster.run("cluster", "health", "--wait", f"{DEADLINE_S}s")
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
        print(f"{summary}; setup {ready - began:.0f} s, clear after {cleared - ended:.0f} s")
        if OPTIONS.long:
            assert max(times.values()) <= TARGET_S, summary
