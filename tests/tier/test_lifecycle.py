"""`doctor` judges the lifecycle rules of a bucket with versioning by what they do with the replication objects."""

import pytest
from harness import await_state
from harness.object_store import BUCKET, Proxy, Store
from harness.tier import TIMEOUT_S, TierCluster

FINDING = "lifecycle rule"
CURRENT = "<Expiration><Days>1</Days></Expiration>"


def old_versions(days):
    return f"<NoncurrentVersionExpiration><NoncurrentDays>{days}</NoncurrentDays></NoncurrentVersionExpiration>"


def rule(name, prefix, actions):
    return f"<Rule><ID>{name}</ID><Status>Enabled</Status><Filter><Prefix>{prefix}</Prefix></Filter>{actions}</Rule>"


class VersionedCluster(TierCluster):
    def __init__(self, folder, proxy):
        super().__init__(folder, 1, proxy.settings | {"remote.log.storage.url": f"s3://{BUCKET}/second"})
        self.proxy = proxy

    @property
    def prefix(self):
        return f"second/{self.id}/replication/"

    def doctor(self):
        return " ".join(self.run("doctor").split())

    def doctor_with(self, *rules):
        document = f"<LifecycleConfiguration>{''.join(rules)}</LifecycleConfiguration>"
        self.proxy.store.call("PUT", f"/{BUCKET}?lifecycle=", document.encode())
        return self.doctor()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("lifecycle")
    with Store(folder / "minio") as store, Proxy(store) as proxy, VersionedCluster(folder / "node", proxy) as cluster:
        cluster.run("topic", "create", "clicks", "-c", "cross.rack.replication=store")
        assert FINDING not in cluster.doctor()

        versioning = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
        store.call("PUT", f"/{BUCKET}?versioning=", versioning)

        # The node checks the rules only after it has listed its first catalog.
        await_state(
            "a warning with the prefix", lambda: f"s3://{BUCKET}/{cluster.prefix}" in cluster.doctor(), TIMEOUT_S
        )
        yield cluster


def test_second_cluster(cluster):
    first = rule("chronik-replication", "first/id/replication/", CURRENT + old_versions(1))
    assert "No rule removes the deleted objects" in cluster.doctor_with(first)
    assert FINDING not in cluster.doctor_with(first, rule("second", cluster.prefix, CURRENT + old_versions(1)))


def test_unsuitable_rules(cluster):
    for prefix, actions, cause in [
        (cluster.prefix, CURRENT, "No rule removes the deleted objects"),
        (cluster.prefix, CURRENT + old_versions(30), "keep the deleted objects there for 30 days"),
        (cluster.prefix, old_versions(1), "No rule removes the delete markers"),
        ("second/", CURRENT + old_versions(1), "deletes tiered records and backups"),
    ]:
        assert cause in cluster.doctor_with(rule("chronik-replication", prefix, actions))


def test_unreadable_rules(cluster):
    """The missing permission is no failure of the tier."""
    with cluster.proxy.failing("deny lifecycle"):
        assert "cannot be checked without s3:GetLifecycleConfiguration" in cluster.doctor()
        assert cluster.json("tier", "status")["causes"] == []
