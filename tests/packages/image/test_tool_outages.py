"""Kafka's tools while a broker is down: they use the other brokers, and a partial result is no success."""

from harness.containers import TIMEOUT_S, until

B = "--bootstrap-server 127.0.0.1:19092"
CONSUMER = f"kafka-console-consumer {B}"
PRODUCER = f"kafka-console-producer {B} --command-property delivery.timeout.ms=2000"
GROUPS = f"kafka-consumer-groups {B}"
TOPICS = f"kafka-topics {B}"


def start_node(start, volume, number):
    folder = volume / str(number)
    folder.mkdir(exist_ok=True)
    folder.chmod(0o777)
    variables = {
        "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
        "KAFKA_NODE_ID": f"{number}",
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{number}9092,CONTROLLER://127.0.0.1:{number}9093",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@127.0.0.1:19093,2@127.0.0.1:29093,3@127.0.0.1:39093",
        "KAFKA_ADMIN_LISTENER": f"127.0.0.1:{number}9644",
        "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "3",
        "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
        "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
    }
    return start(variables=variables, volumes={"/var/lib/chronik": folder})


def partial(node, command, reason):
    """The sorted lines of a result that is reported as incomplete."""
    done = node.run(command, None)
    assert done.returncode == 1 and reason in done.stderr, done
    return sorted(done.stdout.splitlines())


def check_consumer(node, group):
    # The group has committed offsets, so its consumer needs no leader to find them.
    for selection in ("--topic orders", "--include 'ord.*'", f"--topic orders --group {group}"):
        command = f"{CONSUMER} {selection} --from-beginning --timeout-ms 2000"
        assert partial(node, command, "orders-1 could not be read") == ["old-0", "old-2"]
    assert (
        partial(node, f"{CONSUMER} --topic orders --partition 1 --timeout-ms 500", "orders-1 could not be read") == []
    )
    node.run(f"{CONSUMER} --topic orders --from-beginning --max-messages 2")


def check_producer(node):
    # These records fill enough batches to reach each partition in turn.
    node.run(f"seq 50000 | {PRODUCER} --topic events")
    assert len(set(node.run(f"{CONSUMER} --topic events --from-beginning --max-messages 50000").split())) == 50000

    # A key keeps its partition.
    assert "events-1" in node.run(
        f"printf '%s\\tx\\n' $(seq 20) | {PRODUCER} --topic events --property parse.key=true", 1
    )


def check_all_groups(node, available):
    reset = f"{GROUPS} --all-groups --reset-offsets --topic orders:0 --to-earliest"
    assert partial(node, f"{reset} --export", "coordinator is down") == [f"{group},orders,0,0" for group in available]
    for command in (f"{reset} --execute", f"{GROUPS} --all-groups --describe", f"{GROUPS} --all-groups --delete"):
        assert partial(node, command, "coordinator is down")


def test_the_tools_with_a_broker_down(start, volume):
    nodes = [start_node(start, volume, number) for number in (1, 2, 3)]
    node, _, third = [one.healthy() for one in nodes]
    for topic in ("orders", "events"):
        node.run(f"{TOPICS} --create --topic {topic} --replica-assignment 1,3,2")
    for partition in range(3):
        node.run(f"chronik produce -b 127.0.0.1:19092 orders --partition {partition} old-{partition}")
    node.run(f"{GROUPS} --reset-offsets --group a --group b --group c --topic orders --to-earliest --execute")

    third.stop()
    until(node.log, lambda: "orders" in node.run(f"{TOPICS} --describe --unavailable-partitions"))
    available = partial(node, f"{GROUPS} --list", "coordinator is down")
    [missing] = {"a", "b", "c"} - set(available)
    uncoordinated = start(*f"{CONSUMER} --topic orders --group {missing} --timeout-ms 500".split())
    from_start = start(*f"{CONSUMER} --topic orders --from-beginning --max-messages 3".split())
    from_end = start(*f"{CONSUMER} --topic orders --max-messages 1".split())

    check_consumer(node, available[0])
    check_producer(node)
    check_all_groups(node, available)
    for action in (
        "--describe --broker 3",
        "--describe --broker-logger 3",
        "--alter --broker 3 --add-config log.level=debug",
    ):
        assert "broker 3 is down" in node.run(f"kafka-configs {B} {action}", 1)
    assert uncoordinated.process.wait(TIMEOUT_S) == 1 and "records can be missing" in uncoordinated.log()
    until(from_start.log, lambda: len(from_start.output().split()) == 2)
    until(from_end.log, lambda: "Waiting for a leader of orders-1" in from_end.log())

    # Each waiting consumer starts the returned partition at its own position.
    start_node(start, volume, 3).healthy()
    assert from_start.process.wait(TIMEOUT_S) == 0, from_start.log()
    assert sorted(from_start.output().split()) == ["old-0", "old-1", "old-2"]

    def produce_and_read():
        node.run("chronik produce -b 127.0.0.1:19092 orders --partition 1 new")
        return from_end.output()

    assert until(from_end.log, produce_and_read) == "new\n"
    assert node.run(f"{GROUPS} --list").split() == [missing]
