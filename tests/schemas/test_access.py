"""Logins, rights and the audit log of the registry."""

import json
import ssl

import pytest
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialDeletion,
    UserScramCredentialUpsertion,
)
from harness import await_state
from registry_cluster import GUEST, STORES, TIMEOUT_S, fixed, versions


def await_code(registry, expected, *request):
    """Users and rights reach the nodes a moment after the change."""
    await_state(f"{expected} for {request}", lambda: registry.code(*request) == expected, TIMEOUT_S)


def grant(cluster, user, operation, topic):
    entry = AclBinding(
        ResourceType.TOPIC, topic, ResourcePatternType.LITERAL, f"User:{user}", "*", operation, AclPermissionType.ALLOW
    )
    cluster.administrator.create_acls([entry])[entry].result(TIMEOUT_S)


def await_audit(cluster, event, principal, text):
    def is_recorded():
        if "__chronik_audit" not in cluster.administrator.list_topics(timeout=TIMEOUT_S).topics:
            return False
        events = map(json.loads, cluster.run("consume", "__chronik_audit", "--all", "-f", "%s\n").splitlines())
        return any((one["event"], one["principal"]) == (event, principal) and text in one["action"] for one in events)

    await_state(f"{event} of {text} in the audit log", is_recorded, TIMEOUT_S, every_s=0.3)


@pytest.mark.parametrize("user", ["guest", "service", "alice"])
def test_each_kind_of_login_has_the_rights_of_its_user(cluster, provider, user):
    login = {
        "guest": {"login": GUEST},
        "service": {"token": provider.token(user)},
        "alice": {"login": None, "certificate": STORES / "alice.pem"},
    }
    registry, subject = cluster.registry(1, **login[user]), f"of-{user}-value"
    hidden = cluster.registry().register("hidden-value", fixed("hidden"))["id"]
    assert registry.code("POST", versions(subject), fixed(user)) == 40301
    grant(cluster, user, AclOperation.WRITE, f"of-{user}")
    await_code(registry, 200, "POST", versions(subject), fixed(user))
    assert registry.ok("GET", "/subjects") == [subject]
    for request in [
        ("GET", f"/schemas/ids/{hidden}"),
        ("DELETE", f"/subjects/{subject}"),
        ("PUT", "/config", {"compatibility": "NONE"}),
    ]:
        assert registry.code(*request) in (40301, 40403), request


def test_wrong_logins_are_rejected(cluster, provider):
    wrong = [
        {"login": None},
        {"login": "admin:wrong"},
        {"login": "unknown:admin-secret"},
        {"login": "guest:"},
        {"login": "admin"},
        {"token": provider.token("admin", lifetime_s=-3600)},
        {"token": provider.token("admin", aud="other")},
        {"token": provider.token("admin", header={"alg": "none"})},
        {"login": "admin:wrong", "certificate": STORES / "alice.pem"},
    ]
    assert cluster.registry().code("GET", "/subjects") == 200
    for login in wrong:
        assert cluster.registry(**login).code("GET", "/subjects") == 40101, login
    assert cluster.registry(login=None).code("GET", "/no/such/route") == 40101
    with pytest.raises((ssl.SSLError, ConnectionError)):
        cluster.registry(login=None, certificate=STORES / "expired.pem").code("GET", "/subjects")


def test_a_password_is_valid_until_it_changes(cluster):
    def change(alteration):
        cluster.administrator.alter_user_scram_credentials([alteration])["ann"].result(TIMEOUT_S)

    mechanism = ScramMechanism.SCRAM_SHA_256
    old, new = (cluster.registry(2, login=f"ann:{password}") for password in ("first", "zwei:ä"))
    change(UserScramCredentialUpsertion("ann", ScramCredentialInfo(mechanism, 8192), b"first"))
    await_code(old, 200, "GET", "/subjects")
    change(UserScramCredentialUpsertion("ann", ScramCredentialInfo(mechanism, 4096), "zwei:ä".encode()))
    # The old password comes first, because a login with the new one replaces the entry of the cache.
    await_code(old, 40101, "GET", "/subjects")
    assert new.code("GET", "/subjects") == 200
    change(UserScramCredentialDeletion("ann", mechanism))
    await_code(new, 40101, "GET", "/subjects")


def test_the_audit_log_has_logins_denials_and_changes(cluster):
    assert cluster.registry(login="mallory:guess").code("GET", "/subjects") == 40101
    assert cluster.registry(login=GUEST).code("POST", versions("audited-value"), fixed("audited")) == 40301
    cluster.registry().register("audited-value", fixed("audited"))
    await_audit(cluster, "change", "User:admin", "audited-value")
    await_audit(cluster, "denied", "User:guest", "audited")
    await_audit(cluster, "failed_login", "", "mallory")
    await_audit(cluster, "login", "User:guest", "HTTP Basic")


def test_foreign_web_pages_are_rejected_without_logins(single):
    def code(method, **headers):
        registry = single.registry()
        registry.headers = headers
        return registry.code(method, "/config", {"compatibility": "FULL"} if method == "PUT" else None)

    assert code("GET", Host="evil.example") == code("PUT", Origin="http://evil.example") == 40301
    assert single.registry().ok("GET", "/config")["compatibilityLevel"] == "BACKWARD"
    assert code("GET", Host="localhost") == code("PUT", Origin=single.nodes[0].registry_url) == 200
