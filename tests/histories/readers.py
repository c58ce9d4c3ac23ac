"""Every client of tests/clients as a reader of many logs.

A reader is a program with the arguments `ISOLATION TOPIC:FROM:END…`. It prints topic, offset, key and value of each record, separated
by tabs, and exits when it has reached all ends. Null is printed as empty.
"""

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

from batches import Record
from comparison import expect
from contents import Contents
from harness import CACHE, Cluster, Failure, paths
from harness.installation import JAVA, PYTHON
from partition import TIMEOUT_S, Isolation


@dataclass
class Client:
    name: str
    command: list[str | Path]
    # Such a client must reach the end offset. The others stop at the last record.
    has_position: bool = False
    # Whether it omits markers and aborted records.
    knows_transactions: bool = True


CLIENTS = [
    Client("java", [*JAVA, "chronik.Ranges"], has_position=True),
    *(
        Client(name, [PYTHON, "-B", paths.CLIENTS / "python/ranges.py", name], has_position=True)
        for name in ("confluent-kafka", "kafka-python", "aiokafka")
    ),
    Client("kcat", [paths.CLIENTS / "kcat/ranges.sh"], has_position=True),
    Client("kafkajs", ["node", paths.CLIENTS / "node/ranges.js"]),
    Client("franz-go", [CACHE / "go/ranges", "franz"]),
    Client("sarama", [CACHE / "go/ranges", "sarama"]),
    Client("kafka-go", [CACHE / "go/ranges", "kafkago"], knows_transactions=False),
]


@dataclass
class Reading:
    isolation: Isolation
    from_middle: bool

    def __str__(self) -> str:
        return f"{self.isolation.name} from the {'middle' if self.from_middle else 'start'}"

    def offsets(self, contents: Contents) -> range:
        start = contents.bounds.start
        end = contents.bounds.end_for(self.isolation)
        return range((start + end) // 2 if self.from_middle else start, end)


def line(topic: str, record: Record) -> str:
    # Only markers have binary content.
    texts = ["" if not part or part[0] == 0 else part.decode() for part in (record.key, record.value)]
    return "\t".join([topic, str(record.offset), *texts])


def shortened(text: str, each: int = 300) -> str:
    """Both ends of a long text: some clients name the failure first, some last."""
    return text if len(text) <= 2 * each else f"{text[:each]}\n…\n{text[-each:]}"


def check(client: Client, reading: Reading, cluster: Cluster, logs: dict[str, Contents]) -> None:
    """The client must deliver exactly the records of `logs`."""
    ranges = []
    expected = {}
    for topic, contents in logs.items():
        offsets = reading.offsets(contents)
        visible = contents.records[reading.isolation] if client.knows_transactions else contents.with_markers()
        records = [record for record in visible if record.offset in offsets]
        expected[topic] = [line(topic, record) for record in records]
        if client.has_position:
            ranges.append(f"{topic}:{offsets.start}:{offsets.stop}")
        elif records:
            ranges.append(f"{topic}:{offsets.start}:{records[-1].offset + 1}")
    if not ranges:
        return

    environment = {**os.environ, "BOOTSTRAP": cluster.bootstrap, "NODE_PATH": str(CACHE / "node/node_modules")}
    command = ["timeout", "--verbose", str(TIMEOUT_S), *client.command, reading.isolation.name.lower(), *ranges]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, errors="replace", check=False)

    faults = [f"exit code {done.returncode}: {shortened(done.stderr)}"] if done.returncode else []
    printed = done.stdout.splitlines()
    for topic, lines in expected.items():
        try:
            expect(topic, [text for text in printed if text.startswith(f"{topic}\t")], lines)
        except Failure as failure:
            faults.append(str(failure))
    if faults:
        raise Failure("\n".join(faults[:4]))
