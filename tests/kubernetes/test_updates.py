"""Installations, upgrades and rollbacks, also with pods that are down and with mistakes in the values."""

import shutil

import pytest
from control_plane import run, until
from harness import releases
from load import in_use
from machine import Machine
from release import CHART, ROOT, VERSION, Release

REPOSITORY = "registry.example:5000/chronik"


def test_a_pending_pod_stops_an_upgrade_but_not_its_repair(release, machine):
    release.upgrade()
    smaller = {"requests": {"cpu": "100m"}}

    with in_use(release) as load:
        machine.fits = lambda pod: (
            pod["metadata"]["name"] != "kafka-1"
            or pod["spec"]["containers"][0]["resources"]["requests"]["cpu"] == "100m"
        )
        release.kubectl("delete", "pod", "kafka-1", "--wait=false")
        others = release.ready()
        reason = release.refusal(resources=smaller, jobs={"waitSeconds": 1})
        assert "kafka-1" in reason and "repair=true" in reason
        load.progresses()

        assert "repair=false" in release.submit(resources=smaller, repair=True)
        release.kubectl("delete", "pod", "kafka-1", "--wait=false")
        until("pod 1 is ready", lambda: 1 in release.ready())
        assert release.ready().items() >= others.items()

        release.upgrade(resources=smaller)


@pytest.mark.parametrize(
    "mistake", [{"properties": "num.partitions=many"}, {"image": {"tag": "missing"}}], ids=["key", "image"]
)
def test_corrected_first_values_make_all_pods_ready(release, mistake):
    release.submit(**mistake)
    until(
        "the pods exist", lambda: all(release.api.has(f"{release.objects}/pods/kafka-{number}") for number in (1, 2, 3))
    )

    release.upgrade()
    release.chronik("produce", "orders", "first")


def test_a_rollback_ends_only_the_pod_that_a_mistake_has_stopped(release):
    release.upgrade(jobs={"waitSeconds": 1})

    with in_use(release):
        release.submit(properties="num.partitions=many")
        until("pod 3 fails", lambda: "many" in release.log(3))
        others = release.ready()

        release.helm("rollback", "kafka", "--wait")
        release.settle()
        assert len(others) == 2 and release.ready().items() >= others.items()


def test_jobs_run_under_a_quota(release):
    release.kubectl(
        "create", "quota", "limits", "--hard=limits.cpu=4,limits.memory=8Gi,requests.cpu=4,requests.memory=8Gi"
    )
    until(
        "the quota is in force",
        lambda: release.api.get(f"{release.objects}/resourcequotas/limits")["status"].get("used"),
    )
    values = {"replicaCount": 1, "resources": {"limits": {"cpu": 1}}}

    release.upgrade("--wait-for-jobs", **values)
    release.upgrade("--wait-for-jobs", **values, rackLabel="topology.kubernetes.io/zone", external={"type": "NodePort"})
    assert "north" in release.chronik("config", "get", "broker/1", "broker.rack")


@pytest.mark.parametrize("reuse", ["--reset-then-reuse-values", "--reuse-values"])
def test_the_last_chart_upgrades_and_does_not_lose_its_registry(release, tmp_path, reuse):
    run("sh", "-ec", f'git archive {releases.commits()[-1]}:packaging/helm/chronik | tar -xC "$0"', tmp_path, cwd=ROOT)
    release.upgrade(chart=tmp_path, image=f"{REPOSITORY}:{VERSION}")
    secret = release.secret()
    release.kubectl("create", "rolebinding", "editor", "--clusterrole=edit", "--user=editor")

    with in_use(release):
        upgrade = ["upgrade", "kafka", CHART, reuse, "--kube-as-user=editor", "--set", f"image.tag={VERSION}"]
        with pytest.raises(ChildProcessError, match=f"image.repository={REPOSITORY}"):
            release.helm(*upgrade)

        release.helm(*upgrade, "--set", f"image.repository={REPOSITORY}")
        release.settle()
    assert release.secret() == secret


def test_two_subcharts_are_two_clusters_and_keep_their_names(release, tmp_path):
    shutil.copytree(CHART, tmp_path / "charts/chronik")
    dependencies = [{"name": "chronik", "version": VERSION, "alias": alias} for alias in ("a", "b")]
    (tmp_path / "Chart.yaml").write_text(f"apiVersion: v2\nname: shop\nversion: 1.0.0\ndependencies: {dependencies}")
    values = {alias: {"fullnameOverride": alias, "replicaCount": 1, "properties": None} for alias in ("a", "b")}

    release.submit(chart=tmp_path, **values)
    for alias in values:
        cluster = Release(release.api, release.folder, alias)
        cluster.settle()
        cluster.chronik("produce", "orders", alias)
        assert cluster.chronik("consume", "orders", "--all", "-f", "%s").strip() == alias

    values["a"]["fullnameOverride"] = "c"
    with pytest.raises(ChildProcessError, match="fullnameOverride=a"):
        release.submit(chart=tmp_path, **values)


def test_a_larger_volume_needs_no_restart(release):
    release.upgrade(replicaCount=1)
    pods = release.ready()
    larger = {"replicaCount": 1, "persistence": {"size": "50Gi"}}
    with pytest.raises(ChildProcessError, match="Forbidden"):
        release.submit(**larger)

    release.kubectl("delete", "statefulset", "kafka", "--cascade=orphan")
    release.upgrade(**larger)
    assert release.ready() == pods


def test_the_role_edit_and_the_pull_secret_of_the_default_account_are_enough(release, machine):
    release.kubectl("create", "rolebinding", "editor", "--clusterrole=edit", "--user=editor")
    release.kubectl("patch", "serviceaccount", "default", '--patch={"imagePullSecrets": [{"name": "registry"}]}')
    machine.fits = lambda pod: "imagePullSecrets" in pod["spec"]
    editor = "--kube-as-user=editor"

    release.submit(editor, replicaCount=4, properties="num.partitions=many")
    release.upgrade(editor, replicaCount=4)
    with in_use(release):
        release.upgrade(editor)
    release.helm("uninstall", "kafka", editor)


def test_first_values_that_no_upgrade_corrects_have_a_remedy(release, machine):
    machine.fits = lambda pod: "job-name" in pod["metadata"]["labels"]
    release.submit(persistence={"storageClass": "gp33"})
    until("the pods exist", lambda: release.api.has(f"{release.objects}/pods/kafka-3"))

    assert "helm uninstall" in release.refusal(replicaCount=1, persistence={"storageClass": "gp33"})
    reason = release.refusal(persistence={"storageClass": "gp3"})
    release.follow(reason, "helm uninstall")
    release.follow(reason, "kubectl")

    machine.fits = lambda _: True
    release.upgrade(replicaCount=1, persistence={"storageClass": "gp3"})
    assert release.kubectl("get", "pvc", "--output=jsonpath={..storageClassName}") == "gp3"


def test_the_hooks_pass_before_an_installation_as_argo_cd_runs_them(release):
    manifests = release.helm("template", "kafka", CHART, "--show-only=templates/job*")
    release.kubectl("apply", "--filename=-", input=manifests)
    release.kubectl("wait", "--for=condition=complete", "--timeout=2m", "job/kafka-drain", "job/kafka-remove")


def test_a_running_cluster_gets_a_journal_volume_and_gives_it_back(release: Release) -> None:
    def journals() -> set[str]:
        return {file.relative_to(release.folder).parts[0] for file in release.folder.glob("*/**/*.journal")}

    release.upgrade()
    with in_use(release) as load:
        # No other node could replace the records of this topic.
        release.chronik("topic", "create", "single", "--partitions", "3", "--replicas", "1")
        for partition in "012":
            release.chronik("produce", "single", "--partition", partition, partition)

        release.follow(release.refusal(journal={"enabled": True}), "kubectl")
        pods = release.ready()
        release.submit(journal={"enabled": True})
        until("Kubernetes has failed to add the volume", lambda: "FailedUpdate" in release.kubectl("get", "events"))
        load.progresses()
        assert release.ready() == pods

        for number in (1, 2, 3):
            release.kubectl("delete", "pod", f"kafka-{number}", "--wait=false")
            until("the new pod is ready", lambda number=number: number in release.ready())
            load.progresses()
        release.settle()
        assert journals() == {f"journal-kafka-{number}" for number in (1, 2, 3)}

        assert "journal.moveBack=true" in release.refusal()
        release.upgrade(journal={"enabled": True, "moveBack": True})
        assert journals() == {f"data-kafka-{number}" for number in (1, 2, 3)}

        release.follow(release.refusal(), "kubectl")
        release.upgrade()
        assert sorted(release.chronik("consume", "single", "--all").split()) == ["0", "1", "2"]


def test_a_journal_volume_that_never_arrives_has_a_remedy(release: Release, machine: Machine) -> None:
    release.upgrade(replicaCount=1)
    release.chronik("produce", "orders", "first")
    machine.fits = lambda pod: all(volume["name"] != "journal" for volume in pod["spec"]["volumes"])
    release.kubectl("delete", "statefulset", "kafka", "--cascade=orphan")
    release.submit(replicaCount=1, journal={"enabled": True, "storageClass": "gp33"})
    release.kubectl("delete", "pod", "kafka-1", "--wait=false")
    until("the pod is pending", lambda: "Pending" in release.kubectl("get", "pods"))
    assert "journal volumes cannot change" in release.refusal(replicaCount=1, journal={"enabled": True})

    release.kubectl("delete", "statefulset", "kafka", "--cascade=orphan")
    release.kubectl("delete", "pod", "kafka-1")
    release.kubectl("delete", "pvc", "journal-kafka-1")
    release.upgrade(replicaCount=1)
    assert release.chronik("consume", "orders", "--all").split() == ["first"]
