"""Upgrades and rollbacks that meet an unfinished rollout or a pod that is down."""

import time
from concurrent.futures import ThreadPoolExecutor

from control_plane import until
from load import in_use
from pod import now

IMPATIENT = {"waitSeconds": 1}
SCHEDULING_S = 3


def test_changes_in_a_row_end_one_pod_at_a_time(release, machine):
    release.upgrade()
    created_at = {}

    def fits(pod):
        age = time.monotonic() - created_at.setdefault(pod["metadata"]["uid"], time.monotonic())
        return "job-name" in pod["metadata"]["labels"] or age > SCHEDULING_S

    def change():
        release.submit(podLabels={"version": "a"})
        release.submit(podLabels={"version": "b"})
        assert "kafka-1" in release.kubectl("get", "pods", "--selector=version=a")

        release.helm("rollback", "kafka")
        assert "kafka-1" in release.kubectl("get", "pods", "--selector=version=b")

    def has_ended():
        assert len(release.ready()) >= 2
        return changes.done()

    machine.fits = fits
    with ThreadPoolExecutor() as pool:
        changes = pool.submit(change)
        until("the end of the changes", has_ended)
        changes.result()


def test_a_rollback_undoes_values_that_have_stopped_the_second_pod(release, machine):
    release.upgrade(jobs=IMPATIENT)
    machine.fits = lambda pod: pod["metadata"]["name"] != "kafka-2" or "size" not in pod["metadata"]["labels"]

    with in_use(release):
        release.submit(podLabels={"size": "large"})
        until("pod 2 is down", lambda: release.ready().keys() == {1, 3})

        release.helm("rollback", "kafka")
        release.settle()
        release.upgrade()


def test_an_upgrade_that_ends_no_pod_passes_while_one_is_down(release, machine):
    release.upgrade()
    machine.fits = lambda pod: pod["metadata"]["name"] != "kafka-1"
    release.kubectl("delete", "pod", "kafka-1", "--wait=false")
    others = release.ready()

    release.submit(jobs=IMPATIENT)
    release.submit(jobs=IMPATIENT, replicaCount=4)
    release.kubectl("delete", "statefulset", "kafka", "--cascade=orphan")
    release.submit(jobs=IMPATIENT, replicaCount=4, persistence={"size": "50Gi"})

    machine.fits = lambda _: True
    release.settle()
    assert release.ready().items() >= others.items()


def test_nodes_that_have_served_are_not_replaced_all_at_once(release, machine):
    release.upgrade()
    first = release.ready()[1]
    ready_at = now()
    until("a later timestamp", lambda: now() > ready_at)
    machine.probes_pass = False
    until("no pod is ready", lambda: not release.ready())

    release.submit(podLabels={"version": "a"})
    pod = release.api.get(f"{release.objects}/pods/kafka-1")["metadata"]
    assert pod["uid"] == first and "deletionTimestamp" not in pod


def test_after_a_rollback_to_a_repair_the_status_has_the_way_on(release):
    release.upgrade(replicaCount=1)
    release.submit(replicaCount=1, podLabels={"version": "a"}, repair=True)
    release.upgrade(replicaCount=1, podLabels={"version": "a"})

    release.helm("rollback", "kafka")
    assert "name an earlier revision" in release.helm("status", "kafka")

    release.helm("rollback", "kafka", "1")
    release.settle()
    assert not release.kubectl("get", "pods", "--selector=version")


def test_an_upgrade_waits_for_replicas_although_all_pods_are_ready(release):
    release.upgrade(jobs=IMPATIENT)
    release.chronik("topic", "create", "growing", "-p", "1", "-r", "1")
    release.chronik("bench", "produce", "growing", "--size", "100kB", "--rate", "100", "--for", "1s", "--warm-up", "0s")

    with ThreadPoolExecutor() as pool:
        copy = pool.submit(release.chronik, "topic", "alter", "growing", "-r", "3", "--throttle", "1kB", "--yes")
        try:
            until("the copy begins", lambda: "growing" in release.chronik("partition", "list", "--under-replicated"))
            assert "would have no leader" in release.refusal(jobs=IMPATIENT, podLabels={"version": "a"})
        finally:
            release.chronik(
                "config",
                "unset",
                "topic/growing",
                "leader.replication.throttled.replicas",
                "follower.replication.throttled.replicas",
            )
        copy.result()

    release.upgrade(podLabels={"version": "a"})
