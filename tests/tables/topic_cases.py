"""Fixtures for the cases of a file that share a node, each with its own topic: its records, queries of its table, and its problems."""

import re
import shlex
import struct

import pytest
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from harness import Failure, expect
from tables import TableCluster

# A printed command with one of these keys accepts a problem. The other commands cure it.
ACCEPTING = re.compile(r"table\.accepted\.columns|table\.error\.percent\.max")


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory, request):
    with TableCluster(tmp_path_factory.mktemp(request.path.stem)) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def readers(shared_cluster):
    return shared_cluster.readers()


@pytest.fixture
def topic(shared_cluster, readers, request):
    """It has the name of the case, and is not created yet."""
    return Topic(shared_cluster, readers, request.node.name.removeprefix("test_"))


def check_no_problem(cluster, readers):
    """Problems appear with a delay. The problem of a new table shows that the list is newer than all earlier commits."""
    marker = Topic(cluster, readers, "marker")
    marker.create()
    marker.add([{"value": "{"}] * 100)
    marker.await_problem("table_error_rows")

    health = cluster.report("cluster", "health")
    others = [
        problem for problem in health["details"] if problem["kind"].startswith("table_") and not marker.has(problem)
    ]
    expect("the problems of tables", [problem["text"] for problem in others], [])


class Topic:
    def __init__(self, cluster, readers, name):
        self.cluster = cluster
        self.readers = readers
        self.duckdb, self.pyiceberg = readers
        self.name = name

    def create(self, config=None, partitions=1):
        self.cluster.create(self.name, partitions, config)

    def alter(self, setting):
        self.cluster.run("topic", "alter", self.name, "-c", setting, "--yes")

    def register(self, kind, text, subject=None):
        """Returns the bytes that precede a value of this schema."""
        registry = SchemaRegistryClient({"url": self.cluster.nodes[0].registry_url})
        return struct.pack(">bi", 0, registry.register_schema(subject or f"{self.name}-value", Schema(text, kind)))

    def add(self, messages):
        self.cluster.write(self.name, messages)
        self.cluster.sync(self.name)

    def rebuild(self):
        self.cluster.run("table", "rebuild", self.name, "--yes")
        self.cluster.sync(self.name)

    def select(self, expressions):
        """The first row of a query in DuckDB."""
        return self.duckdb.connection.sql(f'SELECT {expressions} FROM c.topics."{self.name}"').fetchall()[0]

    def check_answer(self, expressions, *expected):
        expect(f"{expressions} of {self.name}", self.select(expressions), expected)

    def check_rows(self, expected, where=None):
        """Compares the columns of the first expected row, in the order of its first column. The table must have no error row."""
        names = list(expected[0])
        for reader in self.readers:
            rows = reader.rows(self.name, where)
            expect(f"the errors of {self.name}", [row["_kafka_error"] for row in rows if row["_kafka_error"]], [])

            found = [{name: row.get(name) for name in names} for row in rows]
            found.sort(key=lambda row: (row[names[0]] is None, row[names[0]]))
            expect(f"the rows of {self.name} in {reader.name}", found, expected)

    def columns(self):
        """The types of the columns of the value, by name."""
        fields = self.pyiceberg.load(self.name).schema().fields
        return {field.name: str(field.field_type) for field in fields if not field.name.startswith("_kafka_")}

    def rows_by_partition(self):
        """The number of rows for each value of the partition. Files without a partition count for `None`."""
        counts = {}
        for task in self.pyiceberg.load(self.name).scan().plan_files():
            value = task.file.partition[0] if len(task.file.partition) else None
            counts[value] = counts.get(value, 0) + task.file.record_count
        return counts

    def has(self, problem):
        return f"topic/{self.name}" in problem["objects"]

    def await_problem(self, kind, *naming):
        """Returns the warning when its text has all these words."""

        def find(health):
            for problem in filter(self.has, health["details"]):
                is_named = all(re.search(rf"\b{re.escape(word)}\b", problem["text"]) for word in naming)
                if problem["kind"] == kind and is_named and problem["text"] in health["problems"]:
                    return problem
            return None

        return self.cluster.await_output(
            f"the warning {kind} of {self.name} with {naming}", ["cluster", "health"], find
        )

    def await_no_problem(self):
        self.cluster.await_output(
            f"the end of the problems of {self.name}",
            ["cluster", "health"],
            lambda health: not any(map(self.has, health["details"])),
        )

    def cure(self, problem):
        self.follow(problem, accepts=False)

    def accept(self, problem):
        self.follow(problem, accepts=True)

    def follow(self, problem, accepts):
        """Runs the printed commands in their order, and waits for the end of the problem."""
        printed = f"{problem['text']} {problem['remedy']}"
        commands = [
            command for command in re.findall("`chronik (.*?)`", printed) if bool(ACCEPTING.search(command)) == accepts
        ]
        if not commands:
            raise Failure(f"no command {'accepts' if accepts else 'cures'} the problem: {printed}")

        for command in commands:
            self.cluster.run(*shlex.split(command), "--yes")
        self.cluster.sync(self.name)
        self.await_no_problem()
