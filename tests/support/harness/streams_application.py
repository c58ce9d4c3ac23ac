"""An application of Kafka Streams with exactly_once_v2, its faults, and the check of its output.

Two instances count words and join two topics in a window (Streams.java). Each update of a count is written,
so the output of a word must be 1, 2, 3, … without a gap or a repetition, and each pair of the join must appear exactly once.
"""

import time
from collections import Counter, defaultdict

from . import clients, programs
from .errors import Failure, Late
from .paths import CACHE, TESTS
from .waiting import await_state

INPUTS, OUTPUTS, PARTITIONS = ("lines", "left", "right"), ("counts", "joined"), 2
WORDS = [f"word{number}" for number in range(20)]
LINES_PER_ROUND, WORDS_PER_LINE, KEYS_PER_ROUND = 100, 5, 50
# Includes the start of an instance, its rebalance and the restore of its state.
ROUND_TIMEOUT_S = 120
# The exit code of a static member whose killed predecessor is still in the streams group.
TOO_EARLY = 3


def install():
    programs.compile_java("streams", [TESTS / "support/harness/Streams.java"])


class Application:
    def __init__(self, environment, name, protocol):
        self.broker, self.random, self.long, self.kill_node = environment.broker, environment.random, environment.long, environment.kill_node
        self.folder, self.name, self.protocol, self.instances = environment.dir, name, protocol, []

    def instance(self, name):
        arguments = self.broker.bootstrap, name, self.folder / f"state-{name}", len(self.broker.brokers), self.name, self.protocol
        command = programs.java("Streams", *arguments, heap="256m", class_path=[CACHE / "streams/classes"])
        return programs.Program(self.folder / name, command)

    def open(self):
        clients.create_topics(self.broker.bootstrap, [f"{self.name}.{topic}" for topic in (*INPUTS, *OUTPUTS)], PARTITIONS)
        self.output = Output(self.broker.bootstrap, f"{self.name}.")
        self.launch()

    def launch(self):
        self.instances = [self.instance(name) for name in ("a", "b")]
        for instance in self.instances:
            instance.launch()

    def kill(self):
        for instance in self.instances:
            instance.kill()

    def plan(self):
        faults = [self.kill_instance, self.kill_node]
        if not self.long:
            return faults
        first, second = (self.random.choices([*faults, *faults, self.restart_instance], k=20) for _ in range(2))
        return [*first, self.change_protocol, *second, self.change_protocol]

    def round(self, fault):
        """Writes input, disturbs its processing, and waits until the output is complete."""
        before = self.output.received
        self.output.write(self.random)
        self.await_output("the first output of the round", lambda: self.output.received > before)
        began = time.monotonic()
        print(f"  {self.protocol}: {fault()}", end="", flush=True)
        self.await_output("the whole output", self.output.is_complete)
        print(f": {self.output.received} results, complete after {time.monotonic() - began:.1f} s", flush=True)

    def await_output(self, what, condition):
        def reached():
            self.output.read()
            for instance in self.instances:
                if instance.process.poll() == TOO_EARLY:
                    instance.launch()
                instance.check_alive()
            return condition()
        try:
            await_state(what, reached, ROUND_TIMEOUT_S)
        except Late as late:
            raise Failure(f"{late}: {self.output.missing()}") from None

    def kill_instance(self):
        instance = self.random.choice(self.instances)
        instance.kill()
        instance.launch()
        return f"killed instance {instance.folder.name}"

    def restart_instance(self):
        instance = self.random.choice(self.instances)
        # Any exit code is possible, because the instance can still be starting.
        instance.terminate()
        instance.await_exit()
        instance.launch()
        return f"restarted instance {instance.folder.name}"

    def change_protocol(self):
        self.kill()
        self.await_empty_group()
        self.protocol = "classic" if self.protocol == "streams" else "streams"
        self.launch()
        return f"killed all instances and started them with the protocol {self.protocol}"

    def await_empty_group(self):
        """Only an empty group accepts an offset from a client that is not a member."""
        await_state("an empty group", lambda: clients.can_commit(self.broker.bootstrap, self.name, f"{self.name}.counts"), ROUND_TIMEOUT_S, 0.2)


class Output:
    """The expected results, and those that a read_committed consumer receives."""

    def __init__(self, bootstrap, prefix):
        self.words = Counter()              # expected
        self.counts = defaultdict(int)      # the last count of each word
        self.keys, self.joined = 0, {}      # joined: value to position
        self.received = 0
        self.bootstrap, self.prefix = bootstrap, prefix
        self.reader = clients.Reader(bootstrap, [prefix + topic for topic in OUTPUTS], PARTITIONS)

    def write(self, random):
        lines = [random.choices(WORDS, k=WORDS_PER_LINE) for _ in range(LINES_PER_ROUND)]
        for line in lines:
            self.words.update(line)
        keys = range(self.keys, self.keys + KEYS_PER_ROUND)
        self.keys = keys.stop
        clients.write(self.bootstrap, [
            *((self.prefix + "lines", " ".join(line)) for line in lines),
            *((self.prefix + side, f"key{key} {side}") for key in keys for side in ("left", "right")),
        ])

    def read(self):
        for message in self.reader.read():
            self.received += 1
            position = f"{message.topic()}-{message.partition()}@{message.offset()}"
            check = self.check_count if message.topic() == self.prefix + "counts" else self.check_pair
            check(position, message.key().decode(), message.value().decode())

    def check_count(self, position, word, count):
        if int(count) != self.counts[word] + 1 or int(count) > self.words[word]:
            raise Failure(f"{position}: {word} has the count {count} after {self.counts[word]}, and {self.words[word]} were written")
        self.counts[word] = int(count)

    def check_pair(self, position, key, pair):
        if pair != f"{key} left+{key} right":
            raise Failure(f"{position}: {key} has the pair {pair!r}")
        if pair in self.joined:
            raise Failure(f"{key} was joined twice: at {self.joined[pair]} and {position}")
        self.joined[pair] = position

    def is_complete(self):
        return self.counts == self.words and len(self.joined) == self.keys

    def missing(self):
        short = [f"{word} {self.counts[word]} of {count}" for word, count in self.words.items() if self.counts[word] != count]
        return f"counts: {', '.join(short) or 'complete'}; {len(self.joined)} of {self.keys} pairs"
