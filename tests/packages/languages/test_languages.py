"""The packages for Java, Go and Node.js: their tests in each language, and the behavior that they have in common."""

import json
import os
import re
import signal
import subprocess
import tomllib
from contextlib import contextmanager

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient, OffsetSpec
from libraries import NODE_MODULES, PACKAGING

TIMEOUT_S = 60
TIMEOUT_MS = "60000"
MAVEN_TEST = ["mvn", "surefire:test", "-DargLine=-XX:+UseSerialGC -XX:TieredStopAtLevel=1"]


@pytest.fixture(params=["java", "go", "node"])
def application(request):
    return request.getfixturevalue(request.param)


@contextmanager
def holding(application):
    """Yields a process and the address of its broker, after a client has found its topic with one partition."""
    arguments = [*application.hold, "orders", TIMEOUT_MS]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(arguments, cwd=application.folder, **pipes, text=True, start_new_session=True) as process:
        address = process.stdout.readline().strip()
        assert address
        topics = AdminClient({"bootstrap.servers": address}).list_topics(timeout=TIMEOUT_S).topics
        assert len(topics["orders"].partitions) == 1
        yield process, address


@pytest.fixture
def real_cluster(java, monkeypatch):
    """The address of a broker that stands for the cluster of an application. No test may use this broker."""
    with holding(java) as (_, address):
        monkeypatch.setenv("REAL_CLUSTER", address)
        admin = AdminClient({"bootstrap.servers": address})
        topics = set(admin.list_topics(timeout=TIMEOUT_S).topics)
        yield address

        (end,) = admin.list_offsets({TopicPartition("orders", 0): OffsetSpec.latest()}).values()
        assert end.result(TIMEOUT_S).offset == 0
        assert admin.list_consumer_groups().result(TIMEOUT_S).valid == []
        assert set(admin.list_topics(timeout=TIMEOUT_S).topics) == topics


def test_the_packages_have_the_version_of_the_program():
    version = tomllib.loads((PACKAGING.parent / "Cargo.toml").read_text())["workspace"]["package"]["version"]

    assert re.search("<version>(.*)</version>", (PACKAGING / "java/pom.xml").read_text())[1] == version
    assert json.loads((PACKAGING / "node/package.json").read_text())["version"] == version
    assert tomllib.loads((PACKAGING / "python/pyproject.toml").read_text())["project"]["version"] == version
    assert f"<version>{version}</version>" in (PACKAGING.parent / "docs/testing.md").read_text()


def test_java_with_junit_5(java, junit5):
    assert re.search(r"\b10 tests successful", java.run(*junit5, "plain.BrokerTest"))


def test_java_with_spring_boot_and_junit_6(java):
    assert "Tests run: 16, Failures: 0, Errors: 0" in java.run(*MAVEN_TEST, "-Dsurefire.runOrder=alphabetical")


def test_java_explains_failures(java):
    output = java.run(*MAVEN_TEST, "-Dtest=Failing*", fails=True)

    assert "Log of the broker" in output and "storage opened" in output
    assert "needs @Chronik(shared = true)" in output
    assert "all Spring tests share one broker" in output


def test_spring_replaces_the_addresses_of_the_application(java, real_cluster):
    classes = "Replaced*,!Replaced$Variables"
    assert "Tests run: 9, Failures: 0, Errors: 0" in java.run(*MAVEN_TEST, f"-Dtest={classes}")


def test_spring_replaces_variables_and_system_properties(java, real_cluster, monkeypatch):
    monkeypatch.setenv("SPRING_KAFKA_PRODUCER_BOOTSTRAP_SERVERS", real_cluster)
    monkeypatch.setenv("SPRING_KAFKA_CONSUMER_BOOTSTRAPSERVERS_0", real_cluster)
    monkeypatch.setenv("SPRING_KAFKA_STREAMS_PROPERTIES_SCHEMA_REGISTRY_URL", f"http://{real_cluster}")
    monkeypatch.setenv("SPRING_APPLICATION_JSON", json.dumps({"spring.kafka.bootstrap-servers": real_cluster}))
    system_property = f"-Dspring.kafka.admin.properties.bootstrap.servers={real_cluster}"

    java.run(*MAVEN_TEST, "-Dtest=Replaced$Variables", system_property)


def test_spring_replaces_the_addresses_for_a_broker_of_the_test(java, real_cluster):
    java.run(*MAVEN_TEST, "-Dtest=Replaced$OwnBroker")


def test_spring_explains_a_disabled_registry(java, real_cluster):
    assert "remove schema.registry.listener=" in java.run(*MAVEN_TEST, "-Dtest=NoRegistry")


def test_spring_refuses_fixed_addresses(java, real_cluster):
    output = java.run(*MAVEN_TEST, "-Dtest=Refused*", "-Dsurefire.runOrder=alphabetical", fails=True)

    assert "Tests run: 5, Failures: 0, Errors: 4" in output
    for bean in ["fixedAdmin", "fixedTemplate", "internalKafkaListenerEndpointRegistry"]:
        assert f"{bean} has bootstrap.servers={real_cluster}" in output
    assert f"fixedRegistry has schema.registry.url=http://{real_cluster}" in output
    assert "Use the property spring.kafka.bootstrap-servers" in output


def test_spring_replaces_the_brokers_of_binders(java, real_cluster):
    java.run(*MAVEN_TEST, "-Pcloud-stream", "-Dtest=Binders")


def test_spring_refuses_a_variable_that_a_binder_would_read(java, real_cluster, monkeypatch):
    monkeypatch.setenv("SPRING_CLOUD_STREAM_KAFKA_BINDER_BROKERS", real_cluster)
    output = java.run(*MAVEN_TEST, "-Pcloud-stream", "-Dtest=Binders", fails=True)

    assert f"SPRING_CLOUD_STREAM_KAFKA_BINDER_BROKERS={real_cluster}" in output and "Unset it" in output


def test_go(go):
    assert "--- PASS: TestTheBrokerOfTestMain" in go.run("./tests", "-test.v")


def test_go_explains_failures(go):
    output = go.run("env", "RUN_FAILING=1", "./tests", "-test.run=Failing", fails=True)

    assert "Log of the broker" in output and "storage opened" in output
    assert "the broker did not start" in output and "num.partitions" in output


@pytest.mark.parametrize(
    "runner",
    [
        ["node", "--test", "node.test.mjs"],
        [NODE_MODULES / ".bin/vitest", "run", "--testTimeout=60000", "vitest.test.mjs"],
        [NODE_MODULES / ".bin/jest", "--testTimeout=60000", "jest.test.js"],
    ],
    ids=["builtin", "vitest", "jest"],
)
def test_node(node, runner):
    node.run(*runner)


@pytest.mark.parametrize("kill", [os.kill, os.killpg])
def test_nothing_remains_of_a_killed_test(application, data, kill):
    with holding(application) as (process, _):
        assert list(data.glob("chronik-dev-*"))
        kill(process.pid, signal.SIGKILL)


def test_a_broker_that_is_not_stopped_does_not_delay_the_exit(application):
    with holding(application) as (process, _):
        process.stdin.close()
        assert process.wait(TIMEOUT_S) == 0


def test_variables_of_the_application_do_not_reach_the_broker(application, monkeypatch):
    monkeypatch.setenv("KAFKA_NUM_PARTITIONS", "7")
    monkeypatch.setenv("CHRONIK_TIMEOUT", "invalid")
    with holding(application):
        pass


def test_the_program_is_found_in_path(application, tmp_path, monkeypatch):
    (tmp_path / "chronik").symlink_to(os.environ["CHRONIK_BIN"])
    monkeypatch.delenv("CHRONIK_BIN")
    monkeypatch.setenv("PATH", f"{tmp_path / 'missing'}:{tmp_path}")
    with holding(application):
        pass


@pytest.mark.parametrize(
    ("topic", "timeout_ms", "reason"), [("a b", TIMEOUT_MS, "topic a b"), ("orders", "0", "needs a higher timeout")]
)
def test_a_failed_start_has_its_reason(application, data, topic, timeout_ms, reason):
    assert reason in application.run(*application.hold, topic, timeout_ms, fails=True)
    assert list(data.glob("chronik*")) == []


@pytest.mark.parametrize(
    ("program", "reason"),
    [
        ("", "not in PATH; install it, or set CHRONIK_BIN"),
        ("missing", "CHRONIK_BIN=missing is not an executable file; correct or unset"),
        ("/bin/false", "status 1"),
    ],
)
def test_a_missing_or_wrong_program_has_its_reason(application, tmp_path, monkeypatch, program, reason):
    monkeypatch.setenv("CHRONIK_BIN", program)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert reason in application.run(*application.hold, "orders", TIMEOUT_MS, fails=True)
