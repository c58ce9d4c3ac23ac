"""The selection of `run --quick`. It does not change the suites that are not named here."""

from fnmatch import fnmatchcase

import pytest

# Nearly each test of these suites starts JVMs or a cluster. A pattern matches the name and the parameters of a test.
ONLY = {
    "tools": [
        "test_console_producer_and_consumer",
        "test_a_segment_of_every_codec*zstd*",
        "test_committed_offsets_in_kafkas_schema",
        "test_broker_api_versions",
    ],
    "security": [
        "test_client_produces_and_consumes*SCRAM-SHA-512*",
        "test_client_produces_and_consumes*java-OAUTHBEARER*",
        "test_client_produces_and_consumes*kcat-certificate*",
        "test_wrong_password_is_rejected*kcat*",
        "test_expired_certificate_is_rejected*franz-go*",
        "test_configuration_of_kafka_serves_clients*SASL_SSL-combined*",
        "test_librdkafka_connects_with_tls*",
        "test_records_pass_through_secured_listeners*",
        "test_forged_and_foreign_tokens_are_rejected",
        "test_rights_are_granted_and_revoked",
        "test_consumers_need_rights_for_topic_and_group",
        "test_logins_denials_and_changes_are_recorded",
    ],
}
# kafka-python computes the checksums of these megabytes in Python.
EXCEPT = {
    "python": [
        "test_a_record_larger_than_the_fetch_size_still_arrives*kafka-python*",
        "test_a_batch_at_the_limit_*kafka-python-default-limit*",
    ],
}


def matching(items: list[pytest.Item], patterns: list[str]) -> set[pytest.Item]:
    found: set[pytest.Item] = set()
    for pattern in patterns:
        matches = {item for item in items if fnmatchcase(item.name, pattern)}
        # A renamed test must not leave the quick run unnoticed.
        if not matches:
            raise pytest.UsageError(f"no test matches {pattern}; correct tests/clients/quick.py")
        found |= matches
    return found


def omitted(items: list[pytest.Item]) -> set[pytest.Item]:
    found: set[pytest.Item] = set()
    for suite in {item.path.parent.name for item in items}:
        cases = [item for item in items if item.path.parent.name == suite]
        found |= set(cases) - matching(cases, ONLY.get(suite, ["*"]))
        found |= matching(cases, EXCEPT.get(suite, []))
    return found
