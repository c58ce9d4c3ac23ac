"""A mirror continues while `cluster.secret`, which encrypts its login, is replaced as docs/security.md describes."""

import pytest
import sources
from commands import Commands
from harness import Failure, clients, records

OLD, NEW = sources.TARGET_SETTINGS["cluster.secret"], "the-second-secret-of-a-cluster-in-a-test-run"
VALUES = [(None, b"value")] * 10


@pytest.mark.long
def test_new_secret(environment):
    target, commands = environment.broker, Commands(environment.broker)
    with sources.kafka4(environment) as source:

        def copy(topic):
            records.write(records.producer(source), topic, VALUES)
            records.await_copy(source, target, [topic])

        clients.create_topics(source.bootstrap, ["before"], 1)
        target.run("profile", "set", "kafka", *sources.login(source))
        commands.mirror("create", "--from", "kafka")
        copy("before")
        for secrets in f"{NEW},{OLD}", NEW:
            for node in target.nodes:
                node.stop()
                node.settings["cluster.secret"] = secrets
                node.start()
                target.await_health()
        # Each node has started with only the new secret.
        clients.create_topics(source.bootstrap, ["after"], 1)
        copy("before")
        copy("after")
        commands.mirror("verify", "--from", "kafka")
    target.stop()
    for node in target.nodes:
        for path in node.folder.rglob("*"):
            if path.is_file() and sources.PASSWORD.encode() in path.read_bytes():
                raise Failure(f"{path} contains the password of the mirror")
