"""One load of all clients, during which each node is stopped once and killed once. The tests check what they saw."""

import json
import signal
from collections import Counter
from contextlib import ExitStack

import pytest
from harness import await_state, free_ports
from programs import CLIENTS, EXAMPLE, HERE, Program
from proxy_cluster import TIMEOUT_S, Record

TOPIC = "parcels"
POLL_S = 0.2
# The records that each kind of client must get to show that it works.
PROGRESS_RECORDS = 20


class Load:
    """The running clients. All of them use the balancer."""

    def __init__(self, cluster, stack):
        self.cluster = cluster
        self.stack = stack
        url = cluster.url

        # The topic is empty, so a stream from its end must also have all records.
        self.streams = {
            start: self.launch(f"stream-{start}", CLIENTS / "stream.cjs", f"{url}/topics/{TOPIC}/events?from={start}")
            for start in ("start", "end")
        }
        wait("the start of the streams", lambda: all(stream.events("start") for stream in self.streams.values()))

        self.groups = {
            group: [self.launch(f"{group}-{name}", CLIENTS / "consumer.py", url, TOPIC, group, name) for name in names]
            for group, names in {"alone": ["a"], "pair": ["a", "b"]}.items()
        }
        self.workers = [self.launch(f"worker-{name}", CLIENTS / "worker.mjs", url, TOPIC, "packers") for name in "ab"]
        self.page = self.open_page()
        self.submitted = 0
        self.producer = self.launch("producer", CLIENTS / "producer.py", url, TOPIC)

    def launch(self, name, script, *arguments, **variables):
        return self.stack.enter_context(Program(self.cluster.folder / name, script, *arguments, **variables))

    def open_page(self):
        port = str(free_ports(1)[0])
        self.launch("example-worker", EXAMPLE / "worker.mjs", PROXY_URL=self.cluster.url)
        server = self.launch("example-server", EXAMPLE / "server.mjs", PROXY_URL=self.cluster.url, PORT=port)
        wait("the server of the page", lambda: "The page is at" in server.log())

        page = self.launch("page", CLIENTS / "page.mjs", f"http://127.0.0.1:{port}")
        wait("the page", lambda: page.events("shown"))
        return page

    def shown(self):
        return self.page.events("shown")[-1]

    def submit_in_page(self):
        """Waits until the page shows the end of the job."""
        name = f"<img src=x>{self.submitted}."
        self.submitted += 1
        self.page.process.send_signal(signal.SIGUSR2)
        wait(lambda: f"the job {name} in {self.shown()}", lambda: name in str(self.shown()))

    def counts(self):
        """The records that each kind of client has handled."""
        return {
            "producer": len(self.ids("acknowledged")),
            "workers": len(events(self.workers, "accept")),
            **{f"group {group}": len(events(members, "record")) for group, members in self.groups.items()},
            **{f"stream from {start}": len(stream.events("message")) for start, stream in self.streams.items()},
        }

    def await_progress(self):
        before = self.counts()

        def stalled():
            return [name for name, count in self.counts().items() if count < before[name] + PROGRESS_RECORDS]

        wait(lambda: f"progress of {stalled()}", lambda: not stalled())

    def ids(self, outcome):
        return {id for batch in self.producer.events(outcome) for id in batch["ids"]}


def wait(what, condition):
    return await_state(what, condition, TIMEOUT_S, POLL_S)


def await_none(what, missing):
    """Waits until `missing()` is empty."""
    wait(lambda: f"{len(missing())} {what}, such as {sorted(missing())[:10]}", lambda: not missing())


def events(programs, kind):
    return [event for program in programs for event in program.events(kind)]


def as_records(reports):
    return [Record(report["partition"], report["offset"], report["value"]) for report in reports]


def ids_of(records):
    return {record.value["id"] for record in records}


@pytest.fixture(scope="module")
def load(cluster):
    """The clients after the restarts. Only the producer has ended."""
    cluster.run("apply", HERE / "setup.yaml")
    cluster.run("apply", EXAMPLE / "setup.yaml")

    with ExitStack() as stack:
        load = Load(cluster, stack)
        load.await_progress()
        load.submit_in_page()

        for end in (cluster.stop, cluster.kill):
            for node in cluster.nodes:
                end(node)
                load.await_progress()

                node.start()
                cluster.await_health()
                load.await_progress()
                load.submit_in_page()

        load.producer.stop()
        yield load


@pytest.fixture(scope="module")
def stored(cluster, load):
    return cluster.records(TOPIC)


def test_each_acknowledged_record_exists_once(load, stored):
    assert load.ids("acknowledged") - ids_of(stored) == set()
    assert ids_of(stored) - load.ids("acknowledged") - load.ids("failed") == set()
    assert len(ids_of(stored)) == len(stored)


@pytest.mark.parametrize("start", ["start", "end"])
def test_a_stream_misses_and_repeats_nothing(load, stored, start):
    stream = load.streams[start]
    await_none("records are not in the stream", lambda: ids_of(stored) - ids_of(as_records(stream.events("message"))))

    # The sort keeps the sequence within each partition.
    assert sorted(as_records(stream.events("message")), key=lambda record: record.partition) == stored
    assert stream.events("gap") == stream.events("binary") == []
    assert len(stream.events("start")) > 2


@pytest.mark.parametrize("group", ["alone", "pair"])
def test_consumers_that_create_their_instances_again_miss_nothing(load, stored, group):
    members = load.groups[group]
    await_none("records are not consumed", lambda: ids_of(stored) - ids_of(as_records(events(members, "record"))))

    consumed = {(record.partition, record.offset): record for record in as_records(events(members, "record"))}
    assert sorted(consumed.values()) == stored
    assert all(len(member.events("created")) > 2 for member in members)


def test_kafka_clients_see_the_commits_of_an_instance(cluster, stored):
    # Not of the pair: the library also commits its old offsets of partitions that have moved to the other member.
    ends = {record.partition: record.offset + 1 for record in stored}

    def committed():
        return cluster.committed("alone", TOPIC, ends)

    wait(lambda: f"the offsets {ends} in place of {committed()}", lambda: committed() == ends)


def test_each_job_is_accepted_or_a_dead_letter(cluster, load, stored):
    def accepted(result):
        return [event["id"] for event in events(load.workers, "accept") if event["result"] == result]

    def dead_letters():
        return ids_of(cluster.records(f"dlq.{TOPIC}"))

    # A worker cannot know whether an acceptance without an answer is stored.
    def open_jobs():
        return ids_of(stored) - {*accepted("confirmed"), *accepted("unknown")} - dead_letters()

    await_none("jobs have not ended", open_jobs)

    hopeless = {id for id in ids_of(stored) if id % 10 == 0 or id % 100 == 1}
    assert dead_letters() & set(accepted("confirmed")) == set()
    assert [id for id, count in Counter(accepted("confirmed")).items() if count > 1] == []

    assert dead_letters() == hopeless
    assert any(id % 10 == 2 for id in accepted("confirmed"))


@pytest.mark.parametrize(
    ("section", "topic"), [("thumbnails", "example.thumbnails"), ("deadLetters", "dlq.example.images")]
)
def test_the_page_shows_each_record_once_as_text(cluster, load, section, topic):
    def expected():
        newest_first = reversed(cluster.records(topic))
        return [f"{offset}: {json.dumps(value, separators=(',', ':'))}" for _, offset, value in newest_first]

    wait(lambda: f"the rows {expected()} in {load.shown()}", lambda: load.shown()[section] == expected())

    # Half of the jobs end in each section. A job that is delivered again during a restart can have two rows.
    assert len(load.shown()[section]) >= load.submitted // 2
    assert load.shown()["images"] == 0
