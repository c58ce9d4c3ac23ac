"""The secret of the nodes: its creation, its rotation, and a Secret of the operator."""

import pytest
from control_plane import until
from load import in_use
from release import CHART

NEW = "n" * 32


def test_a_rotation_takes_two_complete_steps(release):
    release.upgrade()
    both = f"{NEW},{release.secret()}"

    with in_use(release):
        assert "NEW,OLD" in release.refusal(clusterSecret=NEW)
        # The Secret has both, but no pod has read it.
        release.submit(clusterSecret=both, repair=True)
        assert "NEW,OLD" in release.refusal(clusterSecret=NEW)

        for secret in (both, NEW):
            before = release.ready()
            release.upgrade(clusterSecret=secret)
            assert not before.items() & release.ready().items()

        release.restart(1)
    assert release.secret() == NEW


@pytest.mark.parametrize(
    ("mode", "first"), [("--server-side=false", ""), ("--server-side=false", NEW), ("--server-side", NEW)]
)
def test_rendering_without_the_cluster_keeps_the_secret(release, mode, first):
    def synchronize(setting):
        release.kubectl(
            "apply",
            mode,
            "--filename=-",
            input=release.helm("template", "kafka", CHART, "--no-hooks", "--set", setting),
        )
        release.settle()

    synchronize(f"replicaCount=1,clusterSecret={first}")
    secret = release.secret()

    synchronize("replicaCount=1,podLabels.team=a,jobs.podLabels.team=a")
    until("the job has ended", lambda: "already has" in release.log("secret"))
    assert release.secret() == secret


def test_an_existing_secret_must_match_the_running_nodes(release):
    release.upgrade()
    assert "no Secret own" in release.refusal(existingSecret="own")

    release.kubectl(
        "create", "secret", "generic", "own", f"--from-literal=secret={NEW}", f"--from-literal=same={release.secret()}"
    )
    assert "NEW,OLD" in release.refusal(existingSecret="own")

    with in_use(release):
        release.upgrade(existingSecret="own", existingSecretKey="same")


def test_an_existing_secret_is_neither_swapped_nor_dropped(release):
    old = "o" * 32
    for name, secret in {"old": old, "both": f"{NEW},{old}", "new": NEW}.items():
        release.kubectl("create", "secret", "generic", name, f"--from-literal=secret={secret}")
    release.upgrade(replicaCount=1, existingSecret="old")

    assert "NEW,OLD" in release.refusal(replicaCount=1, existingSecret="new")
    assert "existingSecret" in release.refusal(replicaCount=1)

    for name in ("both", "new"):
        release.upgrade(replicaCount=1, existingSecret=name)


def test_manifests_with_an_existing_secret_can_be_replaced(release):
    release.kubectl("create", "secret", "generic", "own", f"--from-literal=secret={NEW}")
    for verb in ("create", "replace"):
        manifests = release.helm(
            "template", "kafka", CHART, "--no-hooks", f"--set=replicaCount=1,existingSecret=own,podLabels.verb={verb}"
        )
        release.kubectl(verb, "--filename=-", input=manifests)
        release.settle()
