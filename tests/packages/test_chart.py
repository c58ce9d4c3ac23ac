"""The Helm chart without a cluster: what it renders, what it refuses, and packaging/helm/check."""

import fcntl
import json
import re
import shutil
import subprocess
import tomllib
from pathlib import Path

import pytest
import yaml
from chronik_stream.broker import Broker, find_program

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "packaging/helm/chronik"
SECRET = "s" * 32
DEFAULTS = yaml.safe_load((CHART / "values.yaml").read_text())


def run(*command, text=""):
    done = subprocess.run(command, input=text, cwd=ROOT, capture_output=True, text=True, check=False)
    if done.returncode:
        raise ValueError(done.stderr)
    return done.stdout


def render(values="", *options, chart=CHART):
    text = run("helm", "template", "kafka", chart, "--values=-", *options, text=values)
    return [manifest for manifest in yaml.load_all(text, yaml.CSafeLoader) if manifest]


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ("image: {repository: a/b, tag: '1@sha256:c'}", '"image": "a/b:1@sha256:c"'),
        ("image: {tag: 20261230}", '"image": "chronik:20261230"'),
        ("persistence: {size: 2Gi}", '"storage": "2Gi"'),
        ("journal: {enabled: true}", '"storage": "10Gi"'),
        ("journal: {enabled: true, size: }", '"storage": "10Gi"'),
        ("journal: {enabled: true, size: 5Gi}", '"storage": "5Gi"'),
        ("journal: {enabled: true, storageClass: fast}", '"storageClassName": "fast"'),
        ("journal: {enabled: true, storageClass: '-'}", '"storageClassName": ""'),
        ("{journal: {enabled: true}, properties: '#journal.dir=/a'}", '"KAFKA_JOURNAL_DIR"'),
        ("properties: journal.dir=/own", "journal.dir=/own"),
        ("nodeSelector: {disk: ssd}", '"nodeSelector": {"disk": "ssd"}'),
        ("imagePullSecrets: [{name: a}]", '"imagePullSecrets": [{"name": "a"}]'),
        ("podSecurityContext: {runAsUser: 7}", '"runAsUser": 7'),
        ("external: {type: NodePort}", '"nodePort": 31094'),
        ("{external: {type: LoadBalancer, domain: a.example}, protocol: SASL_SSL}", '"kafka-3.a.example"'),
        ("external: {type: LoadBalancer, domain: a.example, loadBalancerSourceRanges: [0.0.0.0/0]}", '"0.0.0.0/0"'),
        (
            "{external: {type: LoadBalancer, domain: a.example}, protocol: SSL, properties: ssl.client.auth=required}",
            '"kafka-3.a.example"',
        ),
        ("", '"value": "kafka.default,kafka.default.svc,kafka.default.svc.cluster.local,'),
        ("properties: http.allowed.hosts = a.example", '.svc.cluster.local,a.example"'),
        ("httpProxy: {enabled: true}", '"port": 8082'),
        ("httpProxy: {enabled: true}", '"containerPort": 8082'),
        ("{httpProxy: {enabled: true}, protocol: SASL_SSL}", "http.proxy.listener=https://:8082"),
        ("rackLabel: zone", '"serviceAccountName": "kafka"'),
        ("rackLabel: zone", "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"),
        ("{serviceMonitor: {enabled: true}, prometheusRule: {enabled: true}}", '"alert": "ChronikUnreachable"'),
        ("{serviceMonitor: {enabled: true, caSecret: ca}, protocol: SSL}", '"scheme": "https"'),
        ("{serviceMonitor: {enabled: true, caSecret: ca}, protocol: SSL}", '"serverName": "kafka.default.svc"'),
        (
            "{serviceMonitor: {enabled: true}, protocol: SSL, properties: 'admin.listener=http://:9644'}",
            '"scheme": "http"',
        ),
        ("{serviceMonitor: {enabled: true, loginSecret: me}, protocol: SASL_PLAINTEXT}", '"password", "name": "me"'),
        ("existingSecret: own", '{"key": "secret", "name": "own"}'),
        ("setup: {x-week: &week {retention.ms: 6.048e+08}, topics: [{name: a, config: *week}]}", "604800000"),
        (
            "setup: {x-unused: 1.0e+30, topics: [{name: a, config: {retention.ms: 9007199254740991}}]}",
            ":9007199254740991}",
        ),
        ("setup: {topics: [{name: a, config: {min.cleanable.dirty.ratio: 0.1}}]}", ":0.1}"),
        ("setup: {users: , topics: [{name: a, partitions: '3', replicas: -1, config: }]}", "setup.file"),
    ],
)
def test_a_value_has_its_effect(values, expected):
    assert expected in json.dumps(render(values))


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ("replicas: 4", "replicas"),
        ("replicaCount:", "replicaCount"),
        ("persistence: {sise: 1}", "sise"),
        ("storage: {size: 1Gi}", "persistence.size"),
        ("image: a/b:1", "image"),
        ("journal: {enable: true}", "enable"),
        ("journal: {moveBack: true}", "needs journal.enabled"),
        ('{journal: {enabled: true}, properties: "a=b\\n journal.dir = /a"}', "only one"),
        ("{journal: {enabled: true}, extraEnv: [{name: KAFKA_JOURNAL_DIR, value: /a}]}", "only one"),
        ("external: {type: LoadBalancer}", "external.domain"),
        ("external: {type: LoadBalancer, domain: a.example}", "loadBalancerSourceRanges"),
        ("{external: {type: LoadBalancer, domain: a.example}, protocol: SSL}", "loadBalancerSourceRanges"),
        ("setup: {topics: [{name: a, partitons: 1}]}", "partitons"),
        ("setup: {acls: [{user: a, operations: [read]}]}", "resource"),
        ("{serviceMonitor: {enabled: true}, protocol: SSL}", "caSecret"),
        ("{serviceMonitor: {enabled: true, caSecret: ca}, protocol: SASL_SSL}", "loginSecret"),
        ("{clusterSecret: a, existingSecret: b}", "either"),
        (f"clusterSecret: short,{SECRET}", "32 characters"),
    ],
)
def test_a_mistake_is_refused(values, reason):
    with pytest.raises(ValueError, match=reason):
        render(values)


@pytest.mark.parametrize("number", ["9223372036854775807", "9007199254740993", "-9007199254740993", "1.0e+30"])
@pytest.mark.parametrize(
    ("values", "path"),
    [
        (
            "setup: {topics: [{name: a}, {name: b, config: {retention.ms: NUMBER}}]}",
            "setup.topics[1].config.retention.ms",
        ),
        (
            "setup: {x-a: &a {producer_byte_rate: NUMBER}, quotas: [{entity: user/a, limits: *a}]}",
            "setup.quotas[0].limits.producer_byte_rate",
        ),
        ("setup: {groups: [{name: a, config: {b: [1, NUMBER]}}]}", "setup.groups[0].config.b[1]"),
        ("extraEnv: [{name: KAFKA_LOG_RETENTION_MS, value: NUMBER}]", "extraEnv[0].value"),
    ],
)
def test_a_number_that_helm_rounds_needs_quotes(values: str, path: str, number: str) -> None:
    with pytest.raises(ValueError, match=rf" {re.escape(path)} .* in quotes"):
        render(values.replace("NUMBER", number))

    assert number in json.dumps(render(values.replace("NUMBER", f"'{number}'")))


def test_a_large_number_on_the_command_line_needs_to_be_text() -> None:
    values = r"setup.topics[0].name=a,setup.topics[0].config.retention\.ms=9223372036854775807"
    with pytest.raises(ValueError, match="--set-string"):
        render("", "--set", values)

    assert "9223372036854775807" in json.dumps(render("", "--set-string", values))


def test_the_program_gets_each_digit_of_a_quoted_number(tmp_path: Path) -> None:
    config = {"retention.ms": "9223372036854775807", "retention.bytes": "9007199254740993"}
    manifests = render(json.dumps({"setup": {"topics": [{"name": "a", "config": config}]}}))
    [secret] = [manifest for manifest in manifests if manifest["metadata"]["name"] == "kafka-configuration"]
    setup = tmp_path / "setup.yaml"
    setup.write_text(secret["stringData"]["setup.yaml"])

    with Broker(config={"setup.file": setup}) as broker:
        described = run(
            find_program().with_name("chronik"),
            "-b",
            broker.bootstrap_servers,
            "config",
            "show",
            "topic/a",
            "--format",
            "json",
        )

    stored = {setting["key"]: setting["value"] for setting in json.loads(described)}
    assert config.items() <= stored.items()


def test_empty_values_are_the_defaults():
    needed = {"replicaCount", "protocol", "persistence", "resources", "podSecurityContext", "securityContext"}
    assert render(json.dumps(dict.fromkeys(DEFAULTS.keys() - needed))) == render()
    assert render("setup: {topics: , x-a: 1}") == render()


def test_a_tag_does_not_drop_the_registry_of_a_file():
    with pytest.raises(ValueError):
        render("image: registry.example/chronik:0.10.0", "--set", "image.tag=1")


def test_all_jobs_get_their_settings():
    manifests = render(
        "jobs: {annotations: {a: b}, podAnnotations: {c: d}, podLabels: {e: f}, resources: {limits: {cpu: 2}}}"
    )
    jobs = [manifest for manifest in manifests if manifest["kind"] == "Job"]
    assert len(jobs) == 5
    for job in jobs:
        pod = job["spec"]["template"]
        assert job["metadata"]["annotations"]["a"] == "b"
        assert pod["metadata"] == {"annotations": {"c": "d"}, "labels": {"e": "f"}}
        assert pod["spec"]["containers"][0]["resources"]["limits"] == {"cpu": 2, "memory": "1Gi"}


@pytest.mark.parametrize("values", ["existingSecret: own", f"clusterSecret: {SECRET}"])
def test_with_a_secret_nothing_needs_rights_or_an_account(values):
    manifests = render(values)
    assert not {manifest["kind"] for manifest in manifests} & {"Role", "RoleBinding", "ServiceAccount"}
    assert set(re.findall(r'"serviceAccountName": "(.*?)"', json.dumps(manifests))) == {"default"}


def test_another_name_reaches_all_objects():
    manifests = render(
        "{fullnameOverride: events, rackLabel: zone, external: {type: NodePort}, serviceMonitor: {enabled: true}}"
    )
    assert all("events" in manifest["metadata"]["name"] for manifest in manifests)
    assert "kafka-" not in json.dumps(manifests)


def test_the_schema_has_the_fields_of_the_program():
    source = (ROOT / "crates/operations/apply/src/file.rs").read_text()
    sections = json.loads((CHART / "values.schema.json").read_text())["definitions"]
    structs = dict(re.findall(r"pub (\w+): Option<Vec<(\w+)>", source))
    # The nodes apply the setup at their start, which leaves out connectors. So the chart refuses that section.
    del structs["connectors"]
    assert structs.keys() == sections.keys()

    for section, struct in structs.items():
        body = re.search(rf"struct {struct} {{(.*?)\n}}", source, re.DOTALL)[1]
        assert set(re.findall(r"pub (\w+):", body)) == sections[section]["items"]["properties"].keys()


def test_the_package_has_the_image_of_its_version(tmp_path):
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    run("packaging/helm/package", "registry.example/chronik", tmp_path)

    manifests = render(chart=tmp_path / f"chronik-{version}.tgz")
    assert set(re.findall(r'"image": "(.*?)"', json.dumps(manifests))) == {f"registry.example/chronik:{version}"}


def test_check_starts_the_values_of_the_last_release():
    commit = (ROOT / "tests/upgrade/releases.txt").read_text().split()[-1]
    values = run("git", "show", f"{commit}:packaging/helm/chronik/values.yaml")
    assert "3 nodes are ready" in run("packaging/helm/check", "--values", "-", text=values)


def test_check_needs_nothing_from_a_cluster():
    assert "4 nodes are ready" in run(
        "packaging/helm/check", "--set", "replicaCount=4,existingSecret=own,rackLabel=zone,fullnameOverride=a"
    )


def test_check_starts_nodes_with_a_journal_volume() -> None:
    assert "3 nodes are ready" in run("packaging/helm/check", "--set", "journal.enabled=true,rackLabel=zone")


def test_check_shows_why_a_node_has_ended(tmp_path):
    with pytest.raises(ValueError, match="num.partitions"):
        run("env", f"TMPDIR={tmp_path}", "packaging/helm/check", "--set", "properties=num.partitions=many")


def move_journal(root: Path, *, back: bool = False) -> None:
    """Runs the init container of the chart, with its volumes in `root`."""
    manifests = render(json.dumps({"journal": {"enabled": True, "moveBack": back}}))
    [nodes] = [manifest for manifest in manifests if manifest["kind"] == "StatefulSet"]
    [container] = nodes["spec"]["template"]["spec"]["initContainers"]
    variables = [f"{one['name']}={one['value'].replace('/var/lib', str(root))}" for one in container["env"]]
    run("env", *variables, *container["command"])


@pytest.fixture
def journal_paths(tmp_path: Path) -> tuple[Path, Path]:
    """A journal on the data volume, and its place on the empty journal volume."""
    source = tmp_path / "chronik/data/journal"
    source.mkdir(parents=True)
    (source / "1.journal").write_text("records")
    (tmp_path / "chronik-journal/lost+found").mkdir(parents=True)
    return source, tmp_path / "chronik-journal/journal"


@pytest.mark.parametrize("back", [False, True])
@pytest.mark.parametrize("interrupted", ["copying", "comparing", "removing"])
def test_an_interrupted_move_of_the_journal_continues_in_either_direction(
    tmp_path: Path, journal_paths: tuple[Path, Path], interrupted: str, back: bool
) -> None:
    source, target = journal_paths
    shutil.copytree(source, target)
    if incomplete := {"copying": target, "removing": source}.get(interrupted):
        (incomplete / "1.journal").write_text("rec")
        incomplete.rename(incomplete.with_suffix(".partial"))

    move_journal(tmp_path, back=back)

    [file] = tmp_path.glob("**/*.journal")
    assert file.parent == (source if back else target)
    assert file.read_text() == "records"


def test_the_journal_of_a_running_node_is_not_moved(tmp_path: Path, journal_paths: tuple[Path, Path]) -> None:
    source, target = journal_paths
    with (source.parent / ".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with pytest.raises(ValueError, match="still uses"):
            move_journal(tmp_path)

    assert not target.exists()


def test_two_different_journals_are_both_kept(tmp_path: Path, journal_paths: tuple[Path, Path]) -> None:
    _, target = journal_paths
    target.mkdir()
    (target / "1.journal").write_text("earlier records")

    with pytest.raises(ValueError, match="different journals"):
        move_journal(tmp_path)

    assert {file.read_text() for file in tmp_path.glob("**/*.journal")} == {"records", "earlier records"}
