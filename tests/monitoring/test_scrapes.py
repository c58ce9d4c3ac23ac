"""The scrape job of docs/monitoring.md, and the alerts for a job that does not work."""

import json
import re
import shutil
import ssl
from urllib.request import HTTPSHandler, ProxyHandler, build_opener

import pytest
import yaml
from harness import REPOSITORY, Node, command

ALERTS = REPOSITORY / "packaging/prometheus/alerts.yml"
TIMEOUT_S = 60
HOURS = 26


def scraped(job, hours=HOURS):
    """The series of a job whose scrapes succeed for these hours, and then fail."""
    labels = f'job="{job}",instance="node:9644"'
    return {
        f"up{{{labels}}}": " ".join(["1"] * hours + ["0"] * (HOURS - hours)),
        f'chronik_problems{{{labels},kind="node_down"}}': " ".join(["0"] * hours),
    }


def failing(job, port):
    return {f'up{{job="{job}",instance="other:{port}"}}': f"0x{HOURS}"}


# The hourly samples, and the alerts with their jobs that fire in the given hours.
CASES = {
    "working": (scraped("chronik") | failing("postgres", 9187), {2: [], 25: []}),
    "one_target_fails": (scraped("chronik") | failing("chronik", 9644), {2: []}),
    "no_job": (failing("postgres", 9187), {2: [("ChronikNotScraped", "")]}),
    "only_cluster": (failing("chronik", 9644), {2: [("ChronikNotScraped", "chronik")]}),
    "second_cluster_by_port": (scraped("chronik") | failing("kafka", 9644), {2: [("ChronikNotScraped", "kafka")]}),
    "second_cluster_by_name": (scraped("a") | failing("chronik-b", 443), {2: [("ChronikNotScraped", "chronik-b")]}),
    "no_login": (
        scraped("chronik") | {'chronik_hidden_series{job="chronik",instance="node:9644"}': f"7x{HOURS}"},
        {2: [("ChronikSeriesHidden", "chronik")]},
    ),
    "long_outage": (
        scraped("chronik", hours=1),
        {3: [("ChronikUnreachable", "chronik")], HOURS: [("ChronikNotScraped", "chronik")]},
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_alerts(tmp_path, name):
    series, expected = CASES[name]
    checks = [
        {
            "expr": 'count by (alertname, job) (ALERTS{alertstate="firing"})',
            "eval_time": f"{hour}h",
            "exp_samples": [{"labels": labels_of(alert, job), "value": 1} for alert, job in alerts],
        }
        for hour, alerts in expected.items()
    ]
    inputs = [{"series": labels, "values": values} for labels, values in series.items()]
    tests = [{"interval": "1h", "input_series": inputs, "promql_expr_test": checks}]

    file = tmp_path / "test.yml"
    file.write_text(json.dumps({"rule_files": [str(ALERTS)], "evaluation_interval": "1h", "tests": tests}))
    command(["promtool", "test", "rules", file])


def labels_of(alert, job):
    return f'{{alertname="{alert}",job="{job}"}}' if job else f'{{alertname="{alert}"}}'


def test_job_of_the_manual_reads_a_listener_with_tls(tmp_path):
    """The production checklist gives the admin listener TLS."""
    (block,) = re.findall("```yaml\n(.*?)```", (REPOSITORY / "docs/monitoring.md").read_text(), re.DOTALL)
    (job,) = yaml.safe_load(block)["scrape_configs"]
    authority = tmp_path / job["tls_config"]["ca_file"]
    key_store = write_certificate(tmp_path, authority)

    shutil.copy(ALERTS, tmp_path)
    (tmp_path / "prometheus.yml").write_text(block)
    command(["promtool", "check", "config", tmp_path / "prometheus.yml"])

    node = Node(tmp_path / "node")
    node.settings = {
        "admin.listener": f"https://{node.admin_address}",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": key_store,
    }
    client = build_opener(ProxyHandler({}), HTTPSHandler(context=ssl.create_default_context(cafile=authority)))
    with node:
        node.start()
        with client.open(f"{job['scheme']}://{node.admin_address}/metrics", timeout=TIMEOUT_S) as response:
            assert b'chronik_problems{kind="node_down"' in response.read()


def write_certificate(folder, public):
    """A self-signed certificate in `public`. Returns a key store with it."""
    key = folder / "key.pem"
    names = ["-subj", "/CN=node", "-addext", "subjectAltName=IP:127.0.0.1"]
    command(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", public, *names])

    key_store = folder / "node.pem"
    key_store.touch(0o600)
    key_store.write_text(key.read_text() + public.read_text())
    return key_store
