"""The image in Compose files that were written for the images of Apache, Confluent and Bitnami."""

import os
import signal
import subprocess

import pytest
from harness.containers import TIMEOUT_S, until

SASL = {
    "KAFKA_CFG_LISTENERS": "CLIENT://:9092",
    "KAFKA_CFG_ADVERTISED_LISTENERS": "CLIENT://localhost:9092",
    "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CLIENT:SASL_PLAINTEXT",
}


def login(mechanism, user, password):
    return f"-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism={mechanism} -X sasl.username={user} -X sasl.password={password}"


@pytest.mark.parametrize("place", ["/var/lib/kafka/data", "/bitnami/kafka", "/tmp/kraft-combined-logs"])
def test_records_in_the_volume_of_another_image_survive_down_and_up(start, volume, place):
    first = start(volumes={place: volume}).healthy()
    first.run("chronik produce orders kept")
    assert first.stop() == 0
    assert "kept" in start(volumes={place: volume}).healthy().run("chronik consume orders --all")


def test_the_data_of_a_release_has_precedence(start, volume, tmp_path_factory):
    first = start(volumes={"/var/lib/chronik": volume}).healthy()
    first.run("chronik produce orders kept")
    first.stop()
    other = tmp_path_factory.mktemp("other")
    second = start(volumes={"/var/lib/chronik": volume, "/var/lib/kafka/data": other}).healthy()
    assert "kept" in second.run("chronik consume orders --all")
    assert "/var/lib/kafka/data is not used" in second.log() and not list(other.iterdir())


def test_a_setup_job_waits_for_the_broker_and_health_checks_pass(start):
    job = start(
        "kafka-topics.sh", "--bootstrap-server", "localhost:9092", "--create", "--if-not-exists", "--topic", "orders"
    )
    until(job.log, lambda: "Retrying" in job.log())
    assert "no node has started" in job.run("chronik healthcheck", 1)
    node = start().healthy()
    assert job.process.wait(TIMEOUT_S) == 0, job.log()
    node.run("nc -z localhost 9092 && cub kafka-ready -b localhost:9092 1 20 && curl -fs localhost:8081/subjects")
    node.run("cub kafka-ready 2 1 -b localhost:9092", 1)
    for tool in ("kafka-topics", "/opt/kafka/bin/kafka-topics.sh", "/opt/bitnami/kafka/bin/kafka-topics.sh"):
        assert "orders" in node.run(f"{tool} --bootstrap-server localhost:9092 --list")
    assert "chronik topic --help" in node.run("kafka-topics --zookeeper localhost:2181 --list", 1)


def test_a_node_that_waits_for_its_quorum_says_so(start):
    def voter(node):
        variables = {
            "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
            "KAFKA_NODE_ID": f"{node}",
            "KAFKA_PROCESS_ROLES": "broker,controller",
            "KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{node}9092,CONTROLLER://127.0.0.1:{node}9093",
            "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@127.0.0.1:19093,2@127.0.0.1:29093",
            "KAFKA_ADMIN_LISTENER": f"127.0.0.1:{node}9644",
        }
        return start(variables=variables)

    first = voter(1)
    until(first.log, lambda: "node 2 has not responded" in first.log())
    assert "waits for its quorum" in first.run("chronik healthcheck", 1)
    voter(2).healthy()
    first.healthy()


def test_an_entry_point_for_bitnami_writes_its_files(start):
    script = """echo num.partitions=7 >/opt/bitnami/kafka/config/server.properties
        echo 'KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="a"; };' >/opt/bitnami/kafka/config/kafka_jaas.conf
        exec /entrypoint.sh /run.sh"""
    node = start(
        "-ec", script, entrypoint="bash", variables=SASL | {"KAFKA_CFG_SASL_ENABLED_MECHANISMS": "PLAIN"}, user="1001:0"
    ).healthy()
    assert "7" in node.run(f"chronik config get broker/1 num.partitions {login('PLAIN', 'ann', 'a')}")


def test_testcontainers_for_rust_finds_its_line_on_standard_output(start):
    script = "/opt/kafka/testcontainers_start.sh"
    variables = {
        "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094",
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
        "KAFKA_BROKER_ID": "1",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
    }
    node = start(
        "-c",
        f"until [ -s {script} ]; do sleep 0.1; done; chmod 755 {script} && {script}",
        entrypoint="bash",
        variables=variables,
    )
    node.run(
        f"echo 'KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,BROKER://localhost:9093 /etc/kafka/docker/run' >/opt/kafka/s && mv /opt/kafka/s {script}"
    )
    until(node.log, lambda: "Kafka Server started" in node.output())
    node.healthy().run("chronik produce orders one")


def test_the_users_of_bitnami_log_in(start):
    jaas = "-Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf"
    node = start(
        variables=SASL | {"KAFKA_CLIENT_USERS": "ann,bob", "KAFKA_CLIENT_PASSWORDS": "a,b", "KAFKA_OPTS": jaas}
    ).healthy()
    for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
        node.run(f"chronik topic list {login(mechanism, 'bob', 'b')}")
        node.run(f"chronik topic list {login(mechanism, 'bob', 'a')}", 7)


def test_a_node_is_healthy_after_its_setup_file(start, volume):
    (volume / "setup.yaml").write_text("topics: [{name: orders, replicas: 2}]")
    options = {"volumes": {"/setup": volume}, "variables": {"KAFKA_SETUP_FILE": "/setup/setup.yaml"}}
    waiting = start(**options)
    until(waiting.log, lambda: "is applied; retrying" in waiting.log())
    assert "setup.file" in waiting.run("chronik healthcheck", 1)
    assert waiting.stop() == 0 and "Kafka Server started" not in waiting.log()
    (volume / "setup.yaml").write_text("topics: [{name: orders}]")
    assert "orders" in start(**options).healthy().run("chronik topic list")


@pytest.mark.parametrize(("memory_mb", "readers"), [(128, 24), (256, 24)])
def test_a_node_stays_within_its_memory(start, volume, memory_mb, readers):
    options = {"volumes": {"/var/lib/chronik": volume}, "memory_mb": memory_mb}
    node = start(**options).healthy()
    node.run("chronik topic create load -p 24")

    def clients(count, *arguments):
        command = [
            os.environ["CHRONIK_BIN"],
            "bench",
            *arguments,
            "load",
            "--for",
            "4s",
            "--warm-up",
            "0s",
            "--timeout",
            "60s",
        ]
        running = [subprocess.Popen(command, stdout=subprocess.DEVNULL) for _ in range(count)]
        assert [client.wait() for client in running] == [0] * count, node.log()

    clients(3, "produce")
    node.stop(signal.SIGKILL)
    node = start(**options).healthy()
    clients(readers, "consume")
    assert node.stop() == 0


@pytest.mark.parametrize("group", ["", "--group app"])
def test_the_console_consumer_outlasts_an_outage_and_finds_added_partitions(start, volume, tmp_path_factory, group):
    options = {"volumes": {"/var/lib/chronik": volume}}
    node = start(**options).healthy()
    node.run("chronik topic create orders -p 1 && chronik produce orders one")
    tool = tmp_path_factory.mktemp("tool") / "kafka-console-consumer"
    tool.symlink_to(os.environ["CHRONIK_BIN"])
    flags = f"--bootstrap-server localhost:9092 --topic orders --from-beginning --max-messages 2 --consumer-property request.timeout.ms=1000 {group}"
    with subprocess.Popen(
        [tool, *flags.split()], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as consumer:
        try:
            assert consumer.stdout.readline() == "one\n"
            node.stop()
            assert "Retrying" in consumer.stderr.readline()
            start(**options).healthy().run("chronik topic alter orders -p 2 -y && chronik produce orders two -p 1")
            assert consumer.communicate(timeout=TIMEOUT_S)[0] == "two\n"
        finally:
            consumer.kill()


def test_too_little_memory_is_refused(start):
    node = start(memory_mb=48)
    assert node.process.wait(TIMEOUT_S) == 3 and "needs 64 MiB" in node.log()


def test_a_small_disk_accepts_records_and_produce_says_when_it_is_full(start):
    node = start(before="mount -t tmpfs -o size=256m none root/var/lib/chronik").healthy()
    node.run("chronik produce orders one && chronik cluster health")
    node.run(
        "head -c 1G /dev/zero >other; truncate -s -20M other; until chronik cluster health | grep -q full; do sleep 0.1; done"
    )
    waiting = start("produce", "orders", "two", "--timeout", "1s")
    until(waiting.log, lambda: "Retrying" in waiting.log() and "KAFKA_STORAGE_ERROR" in waiting.log())
    node.run("rm other")
    assert waiting.process.wait(TIMEOUT_S) == 0


def test_any_user_works_and_a_foreign_mount_is_explained(start, tmp_path):
    node = start(user="12345:12345").healthy()
    node.run("chronik produce orders one")
    node.stop()
    tmp_path.chmod(0o755)
    options = {"user": "12345:12345", "volumes": {"/var/lib/kafka/data": tmp_path}}
    refused = start(**options)
    assert refused.process.wait(TIMEOUT_S) == 1
    assert all(text in refused.log() for text in ("user 12345:12345", "belongs to 0:0", "chown -R 12345:12345")), (
        refused.log()
    )
    subprocess.run(["chown", "-R", "12345:12345", tmp_path], check=True)
    start(**options).healthy()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_commands_end_as_the_first_process(start, number):
    node = start(variables={"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0"}).healthy()
    producer = start("produce", "orders")
    producer.process.stdin.write(b"one\n")
    producer.process.stdin.flush()
    node.run("until chronik consume orders --all | grep -q one; do sleep 0.1; done")
    readers = [
        start("consume", "orders"),
        start("consume", "orders", "--group", "billing", "--from", "start"),
        start(
            "kafka-console-consumer", "--bootstrap-server", "localhost:9092", "--topic", "orders", "--from-beginning"
        ),
    ]
    for reader in readers:
        until(reader.log, lambda reader=reader: "one" in reader.output())
        assert reader.stop(number) == 0
    assert producer.stop(number) == 128 + number
    assert "Empty" in node.run("chronik group describe billing")
