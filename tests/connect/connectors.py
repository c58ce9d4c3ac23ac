"""A sink or a source with a topic and a file of the same name. Its states come from a worker, and not from Chronik."""

import json

from connect_cluster import PASSWORD, wait_for
from workers import SINK, SOURCE


class Connector:
    """It does not exist before `create`, or before a test creates it from `config`."""

    def __init__(self, cluster, name, config):
        self.cluster = cluster
        self.name = name
        self.config = config
        self.path = f"/connectors/{name}"
        self.api = f"/connect/main{self.path}"
        cluster.chronik("topic", "create", name, "-p", 1)

    def create(self, state="RUNNING"):
        """Returns when its task has this state."""
        self.cluster.rest("PUT", f"{self.path}/config", self.config)
        self.await_states("RUNNING", state)
        return self

    def stored(self):
        """Its keys except the name, or None if it does not exist."""
        config = self.cluster.rest("GET", f"{self.path}/config")
        return config and {key: value for key, value in config.items() if key != "name"}

    def parts(self):
        """The status of the connector, and then that of its task."""
        status = self.cluster.rest("GET", f"{self.path}/status")
        return [status["connector"], *status["tasks"]] if status else []

    def states(self):
        return [part["state"] for part in self.parts()]

    def await_states(self, *states):
        wait_for(lambda: f"{self.name} is {self.states()} and not {states}", lambda: self.states() == list(states))

    def offsets(self):
        return [one["offset"] for one in self.cluster.rest("GET", f"{self.path}/offsets")["offsets"]]

    def await_offset(self, offset):
        wait_for(lambda: f"{self.name} is at {self.offsets()} and not {offset}", lambda: self.offsets() == [offset])

    def command(self, verb, *arguments, **options):
        return self.cluster.chronik("connector", verb, self.name, *arguments, **options)


class Sink(Connector):
    """Its task fails while `folder` is missing."""

    def __init__(self, cluster, name, keys=None):
        self.folder = cluster.folder / name
        self.folder.mkdir()
        self.file = self.folder / "output"
        config = {"connector.class": SINK, "topics": name, "file": str(self.file), "door.code": PASSWORD}
        super().__init__(cluster, name, config | (keys or {}))

    def create_failed(self):
        self.folder.rmdir()
        return self.create("FAILED")

    def flat_json(self, keys=None):
        return json.dumps({"name": self.name, **self.config, **(keys or {})})

    def produce(self, *values):
        self.cluster.chronik("produce", self.name, stdin="".join(f"{value}\n" for value in values))

    def await_commit(self, offset):
        self.await_offset({"kafka_offset": offset})

    def written(self, count):
        """All lines of its file, when it has at least this many."""
        wait_for(f"{count} lines of {self.name}", lambda: self.file.exists() and len(self.lines()) >= count)
        return self.lines()

    def lines(self):
        return self.file.read_text().splitlines()


class Source(Connector):
    PARTITION = '{"file":"input"}'

    def __init__(self, cluster, name, lines):
        file = cluster.folder / name
        file.write_text("".join(f"{line}\n" for line in lines))
        super().__init__(cluster, name, {"connector.class": SOURCE, "topic": name, "file": str(file)})

    def written(self, count):
        """All values of its topic, when it has at least this many."""
        wait_for(f"{count} records of {self.name}", lambda: len(self.cluster.values(self.name)) >= count)
        return self.cluster.values(self.name)
