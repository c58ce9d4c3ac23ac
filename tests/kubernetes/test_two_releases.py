"""Pods of the last release beside those of this one, with TLS and logins. Their HTTP listeners differ in their TLS."""

import pytest
from control_plane import run, until
from harness import releases
from load import in_use
from release import ROOT

LAST_RELEASE = releases.commits()[-1]
FILES = "/etc/chronik/files"
LOGIN = {
    "security.protocol": "SASL_SSL",
    "sasl.mechanism": "SCRAM-SHA-512",
    "sasl.username": "admin",
    "sasl.password": "change-me",
}
PROPERTIES = f"""
ssl.keystore.type=PEM
ssl.keystore.location={FILES}/node.pem
sasl.enabled.mechanisms=SCRAM-SHA-512
bootstrap.scram.credentials=SCRAM-SHA-512=[name=admin,password=change-me]
"""
VALUES = {
    "protocol": "SASL_SSL",
    "properties": PROPERTIES,
    "filesSecret": "files",
    "adminProperties": "admin.properties",
}
CERTIFICATES = """
new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc'
$new -subj /CN=authority -keyout ca.key -out ca.pem
$new -subj /CN=kafka -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext "subjectAltName=$0" \
  -keyout node.key -out node.crt
cat node.key node.crt >node.pem
"""


def runs_last_release(pod):
    return pod["spec"]["containers"][0]["image"].endswith(LAST_RELEASE)


@pytest.fixture
def closed(release, machine, tmp_path):
    """The release at revision 1, with the chart and the program of the last release."""
    names = f"DNS:kafka.{release.namespace}.svc,DNS:*.kafka-nodes.{release.namespace}.svc"
    run("sh", "-ec", CERTIFICATES, names, cwd=tmp_path)
    admin = LOGIN | {"ssl.ca.location": f"{FILES}/ca.pem"}
    (tmp_path / "admin.properties").write_text("".join(f"{key}={value}\n" for key, value in admin.items()))
    files = [f"--from-file={tmp_path / name}" for name in ("ca.pem", "node.pem", "admin.properties")]
    release.kubectl("create", "secret", "generic", "files", *files)
    release.client = LOGIN | {"ssl.ca.location": str(tmp_path / "ca.pem")}

    chart = tmp_path / "chart"
    chart.mkdir()
    run("sh", "-ec", f'git archive {LAST_RELEASE}:packaging/helm/chronik | tar -xC "$0"', chart, cwd=ROOT)
    machine.images[f"chronik:{LAST_RELEASE}"] = releases.program(LAST_RELEASE)
    release.upgrade(chart=chart, image={"repository": "chronik", "tag": LAST_RELEASE}, **VALUES)
    return release


def test_a_rollout_that_has_stopped_halfway_blocks_an_upgrade_and_is_rolled_back(closed, machine):
    with in_use(closed) as load:
        before = closed.ready()
        machine.fits = lambda pod: pod["metadata"]["name"] != "kafka-2" or runs_last_release(pod)
        closed.submit(**VALUES)
        until("pod 3 is replaced, and pod 2 is down", lambda: closed.ready().keys() == {1, 3})
        assert closed.ready()[1] == before[1]
        assert closed.ready()[3] != before[3]
        load.progresses()

        # The job must find pod 3 ready, although its listener has TLS. Otherwise it would let Kubernetes end that pod.
        assert "Not ready: kafka-2." in closed.refusal(**VALUES, podLabels={"team": "a"}, jobs={"waitSeconds": 1})

        closed.helm("rollback", "kafka", "1", "--wait")
        closed.settle()
        assert closed.ready()[1] == before[1]


def test_the_jobs_of_both_charts_see_pods_with_tls(closed, machine):
    with in_use(closed) as load:
        closed.upgrade(**VALUES)
        assert closed.log("drain").count("can stop") == 3

        closed.upgrade(**VALUES, podLabels={"team": "a"})
        assert closed.log("drain").count("can stop") == 3
        load.progresses()

        closed.helm("rollback", "kafka", "1", "--wait")
        closed.settle()
