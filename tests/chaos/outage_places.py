"""The places that show the problems of a cluster. Each function returns what its place shows at one node."""

import json
import re
import subprocess
from pathlib import Path

from harness import REPOSITORY, Failure, Node
from harness.paths import program_under_test

ALERTS = REPOSITORY / "packaging/prometheus/alerts.yml"
TIMEOUT_S = 30
# Longer than the delay of each alert. promtool evaluates once per hour, because each evaluation is slow.
OUTAGE_HOURS = 7


def run(node: Node, *arguments: str) -> subprocess.CompletedProcess[str]:
    """With a short timeout, because parts of some commands wait for failed nodes."""
    return node.attempt("--timeout", "5s", *arguments)


def shows(node: Node, sentence: str, *arguments: str) -> bool:
    """Whether the command prints the sentence. It is ended at that line, as a user stops reading."""
    with subprocess.Popen(
        [program_under_test(), "-b", node.bootstrap, "--timeout", "5s", *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        found = any(sentence in line for line in process.stdout or [])
        process.kill()
    return found


def health(node: Node) -> tuple[int, list[dict]]:
    """The exit code and the problems."""
    done = run(node, "cluster", "health", "-f", "json")
    return done.returncode, json.loads(done.stdout)["details"] if done.stdout else []


def get(node: Node, path: str) -> str:
    return node.http(path, timeout_s=TIMEOUT_S)


def console(node: Node) -> list[str]:
    return [problem["text"] for problem in json.loads(get(node, "/api/v1/overview"))["problems"]]


def scrape(node: Node) -> dict[str, float]:
    """The series of `chronik_problems`."""
    return {
        name: float(value)
        for name, value in re.findall(r"^(chronik_problems\{.*\}) (\S+)$", get(node, "/metrics"), re.MULTILINE)
    }


def check_metrics_page(node: Node) -> None:
    """promtool reads the page. Its only remarks are about two names that have been released, and so must stay."""
    done = subprocess.run(
        ["promtool", "check", "metrics"], input=get(node, "/metrics"), capture_output=True, text=True, check=False
    )
    remarks = [
        line
        for line in done.stderr.splitlines()
        if not line.startswith(("metadata_wal_write_latency_ms ", "metadata_replication_lag_ms "))
    ]
    if remarks:
        raise Failure(f"promtool objects to /metrics: {remarks}")


def metric(series: dict[str, float], kind: str) -> float:
    return sum(value for name, value in series.items() if f'kind="{kind}"' in name)


def check_alert(alert: str, during: dict[str, float], after: dict[str, float], folder: Path) -> None:
    """The alert fires while the scrape `during` lasts, and ends with the scrape `after`."""
    firing = f'count(ALERTS{{alertname="{alert}",alertstate="firing"}})'
    series = [
        {"series": name.replace("{", '{job="chronik",', 1), "values": f"{value:g}x{OUTAGE_HOURS} {after[name]:g}"}
        for name, value in during.items()
    ]
    checks = [
        {"expr": firing, "eval_time": f"{OUTAGE_HOURS}h", "exp_samples": [{"labels": "{}", "value": 1}]},
        {"expr": firing, "eval_time": f"{OUTAGE_HOURS + 1}h", "exp_samples": []},
    ]
    test = folder / "alerts-test.yml"
    tests = [{"interval": "1h", "input_series": series, "promql_expr_test": checks}]
    test.write_text(json.dumps({"rule_files": [str(ALERTS)], "evaluation_interval": "1h", "tests": tests}))
    done = subprocess.run(["promtool", "test", "rules", test], capture_output=True, text=True, check=False)
    if done.returncode:
        raise Failure(f"the alert {alert} does not fire and end:\n{done.stdout}{done.stderr}")
