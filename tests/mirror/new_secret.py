"""A mirror continues while `cluster.secret`, which encrypts its login, is replaced as docs/security.md describes."""

import clients
import records
import sources
from commands import Commands
from runner.common import Failure

OLD, NEW = sources.TARGET_SETTINGS["cluster.secret"], "the-second-secret-of-a-cluster-in-a-test-run"
VALUES = [(None, b"value")] * 10


def run(environment):
    target, commands = environment.broker, Commands(environment)
    with sources.kafka4(environment) as source:

        def copy(topic):
            records.write(records.producer(source), topic, VALUES)
            records.await_copy(source, target, [topic])

        clients.create_topics(source.bootstrap, ["before"], 1)
        commands.run("profile", "set", "kafka", *sources.login(source))
        commands.mirror("create", "--from", "kafka")
        copy("before")
        for secrets in f"{NEW},{OLD}", NEW:
            for node in target.nodes:
                node.terminate()
                node.await_clean_exit()
                node.settings["cluster.secret"] = secrets
                node.start()
                commands.local("cluster", "health", "--wait", "60s")
        # Each node has started with only the new secret.
        clients.create_topics(source.bootstrap, ["after"], 1)
        copy("before")
        copy("after")
        commands.await_success("verify", "--from", "kafka")
    target.stop()
    for node in target.nodes:
        for path in node.folder.rglob("*"):
            if path.is_file() and sources.PASSWORD.encode() in path.read_bytes():
                raise Failure(f"{path} contains the password of the mirror")
