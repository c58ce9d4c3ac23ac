"""Kafka's tools beyond the transcripts: warnings, refusals with their remedies, and changes while a tool runs."""

import pytest
from harness.containers import TIMEOUT_S, until

B = "--bootstrap-server :9092"
OPEN_ACCESS = {
    "KAFKA_AUTHORIZER_CLASS_NAME": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND": "true",
    "KAFKA_SUPER_USERS": "User:ANONYMOUS",
}


@pytest.fixture
def node(start):
    node = start(variables=OPEN_ACCESS | {"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0"}).healthy()
    node.run(f"kafka-topics {B} --create --topic orders && seq 3 | kafka-console-producer {B} --topic orders")
    node.run(f"kafka-consumer-groups {B} --reset-offsets --group app --topic orders --to-offset 1 --execute")
    return node


def offsets(node):
    return node.run(f"kafka-consumer-groups {B} --reset-offsets --group app --all-topics --to-current --export")


def test_a_refusal_has_a_remedy_and_changes_nothing(node):
    reset = f"kafka-consumer-groups {B} --reset-offsets --execute --group app"
    for command, remedy in {
        "kafka-acls --bootstrap-controller :9093 --list": "Name a broker",
        f"kafka-topics {B} --alter --topic orders --delete-config a": "Only kafka-configs",
        f"kafka-topics {B} --delete --topic 'o)|(x'": "unopened group",
        f"kafka-cluster unregister {B} --id 1": "chronik cluster remove",
        f"kafka-consumer-groups {B} --delete --group app --dry-run": "cannot be used with",
        f"kafka-consumer-groups {B} --delete-offsets --group app --topic orders --dry-run": "cannot be used with",
        f"{reset} --to-earliest": "--all-topics",
        f"{reset} --group new --topic orders --shift-by 1": "no offset to shift",
        f"{reset} --from-file <(echo orders,0,2; echo orders,x)": "line 2",
        f"{reset} --from-file <(echo orders,0,2; echo orders,5,2)": "orders-5 does not exist",
        f"kafka-configs {B} --alter --user ann --add-config 'SCRAM-SHA-256=[password=a],SCRAM-SHA-512=[a]'": "password=PASSWORD",
        f"kafka-console-producer {B} --topic orders --message-send-max-retries 0": "delivery.timeout.ms",
        f"kafka-console-producer {B} --topic orders --line-reader a.B": "--reader-property",
        f"kafka-console-consumer {B} --topic orders --formatter a.B": "chronik consume",
        f"kafka-console-consumer {B} --topic orders --value-deserializer a.B": "chronik consume --decode",
        "cub sr-ready localhost 8081 1 --ignore-cert": "SSL_CERT_FILE",
    }.items():
        assert remedy in node.run(command, 1), command
    assert offsets(node) == "orders,0,1\n"
    assert node.run(f"kafka-configs {B} --describe --user ann") == ""


def test_the_remedy_for_loggers_changes_the_log_level(node):
    remedy = node.run(f"kafka-configs {B} --alter --broker-logger 1 --add-config root=DEBUG", 1).split("`")[1]
    node.run(f"kafka-configs {B} {remedy}")
    until(node.log, lambda: node.run(f"kafka-topics {B} --list") and "DEBUG" in node.log())


def test_losses_and_requests_without_effect_are_on_standard_error(node):
    for command, warning in {
        "kafka-topics --create --topic or.ers --config preallocate=true": "preallocate has no effect",
        "kafka-topics --alter --topic or.ers --partitions 2": "selects: or.ers, orders",
        "kafka-configs --alter --topic orders --delete-config retention.mss": "retention.mss was not set",
        "kafka-configs --alter --user ann --delete-config producer_byte_rate": "was not set",
        "kafka-acls --add --deny-principal user:bob --topic orders": "matches no user",
        "kafka-acls --add --deny-principal User:bob --topic '*.pay'": "Warning: `deny User:bob",
        "kafka-acls --add --deny-principal User:bob --topic 'hr*'": "--resource-pattern-type prefixed",
        "kafka-acls --remove --force --deny-principal User:bob --topic orders": "Nothing is removed",
        "kafka-acls --remove --force --topic '*.pay' --operation Read": "all operations",
        "kafka-acls --remove --force --topic orders": "every user then has all access",
        "kafka-consumer-groups --reset-offsets --group ap --all-topics --to-earliest --execute": "has no offsets",
        "kafka-consumer-groups --reset-offsets --group app --all-topics --to-offset 9": "the nearest one is 3",
        "kafka-consumer-groups --delete --group app": "for 1 partition",
        "kafka-topics --delete --topic orders": "3 records",
    }.items():
        done = node.run(f"{command} {B}", None)
        print(command, done.stderr)
        assert done.returncode == 0 and warning in done.stderr, done


def test_an_export_without_an_active_group_fails_and_can_be_imported(start, node):
    groups = f"kafka-consumer-groups {B}"
    member = start("kafka-console-consumer", *f"{B} --topic orders --group live".split())
    until(member.log, lambda: "live" in node.run(f"{groups} --list --state stable,Unknown"))
    assert "'live' is inactive" in node.run(
        f"{groups} --reset-offsets --all-groups --all-topics --to-current --export >/tmp/offsets", 1
    )

    node.run(f"{groups} --reset-offsets --group app --all-topics --to-latest --execute")
    node.run(f"{groups} --reset-offsets --all-groups --from-file /tmp/offsets --execute")
    assert offsets(node) == "orders,0,1\n"


def test_a_rare_flag_does_not_make_a_short_name_ambiguous(node):
    node.run("kafka-topics --bootstrap :9092 --create --topic short --partition 2 --replica 1")
    assert "PartitionCount: 2" in node.run(f"kafka-topics {B} --desc --topic short")


def test_sync_sends_nothing_after_a_refused_record(node):
    node.run(f"kafka-topics {B} --create --topic small --config max.message.bytes=200")
    node.run(f"printf '%s\\n' first {'x' * 300} third | kafka-console-producer {B} --topic small --sync", 1)
    assert node.run("chronik consume small --all --format '%s\\n'") == "first\n"


def test_the_producer_finds_added_partitions(start, node):
    producer = start(
        "kafka-console-producer", *f"{B} --topic orders --metadata-expiry-ms 0 --property parse.key=true".split()
    )
    producer.process.stdin.write(b"key\tfirst\n")
    producer.process.stdin.flush()
    until(producer.log, lambda: "first" in node.run("chronik consume orders --all"))
    node.run(f"kafka-topics {B} --alter --topic orders --partitions 2")
    producer.process.communicate(b"".join(b"%d\tlater\n" % key for key in range(20)), TIMEOUT_S)
    assert "later" in node.run("chronik consume orders --all --partition 1")


@pytest.mark.parametrize("group", ["", "--group all"])
def test_include_follows_created_and_deleted_topics(start, node, group):
    consumer = start(
        "kafka-console-consumer", *f"{B} --include log-.* --from-beginning --max-messages 3 {group}".split()
    )
    until(consumer.log, lambda: "Waiting for a topic" in consumer.log())
    node.run("chronik produce log-a one")
    until(consumer.log, lambda: "one" in consumer.output())
    node.run("chronik produce log-b two")
    until(consumer.log, lambda: "two" in consumer.output())
    node.run(f"kafka-topics {B} --delete --topic log-a && chronik produce log-c three")
    assert consumer.process.wait(TIMEOUT_S) == 0, consumer.log()
    assert consumer.output() == "one\ntwo\nthree\n"


def test_sr_ready_waits_for_the_registry(start):
    job = start("cub", "sr-ready", "localhost", "8081", str(TIMEOUT_S))
    assert "is not ready" in job.run("cub sr-ready localhost 8081 1", 1)
    node = start().healthy()
    assert job.process.wait(TIMEOUT_S) == 0, job.log()
    node.run("cub sr-ready localhost 9644 1", 1)
