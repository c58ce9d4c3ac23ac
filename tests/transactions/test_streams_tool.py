"""`kafka-streams-groups` on the streams group of a running application of `harness.streams_application`, and after its end."""

import re
import subprocess

from harness import Failure, await_state, clients, programs
from harness.streams_application import INPUTS, LINES_PER_ROUND, PARTITIONS, ROUND_TIMEOUT_S, Application

GROUP = "tool"
TOOL = "org.apache.kafka.tools.streams.StreamsGroupCommand"


def test_streams_tool(environment):
    application = Application(environment, GROUP, "streams")
    tool = Tool(environment.broker.bootstrap)
    try:
        application.open()
        application.round(lambda: "no fault")
        inspect(tool)
    finally:
        application.kill()
    application.await_empty_group()
    reset_and_delete(tool)


class Tool:
    def __init__(self, bootstrap):
        self.bootstrap = bootstrap

    def __call__(self, arguments):
        command = programs.java(TOOL, "--bootstrap-server", self.bootstrap, *arguments.split())
        return subprocess.run(
            command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=ROUND_TIMEOUT_S, check=False
        ).stdout

    def expect(self, arguments, pattern, count=1):
        """Returns the `count` matches of the pattern in the output."""
        output = self(arguments)
        matches = re.findall(pattern, output, re.MULTILINE)
        if len(matches) != count:
            raise Failure(
                f"kafka-streams-groups {arguments}: {len(matches)} instead of {count} matches of {pattern!r}:\n{output}"
            )
        return matches

    def internal_topics(self):
        client = clients.admin(self.bootstrap)
        return [
            topic for topic in client.list_topics(timeout=clients.TIMEOUT_S).topics if topic.startswith(f"{GROUP}-")
        ]


def inspect(tool):
    state = f"--describe --group {GROUP} --state"
    await_state("a stable group of two members", lambda: re.search(r"sticky +Stable +2", tool(state)), ROUND_TIMEOUT_S)
    tool.expect("--list --state", rf"^{GROUP} +Stable")
    tool.expect(f"--describe --group {GROUP} --members", rf"^{GROUP} .* ACTIVE: .* STANDBY: ", 2)
    committed = tool.expect(
        f"--describe --group {GROUP} --offsets --verbose", rf"^{GROUP} +{GROUP}\.lines +\d +(\d+|-) ", PARTITIONS
    )
    if sum(int(offset) for offset in committed if offset != "-") != LINES_PER_ROUND:
        raise Failure(f"the committed offsets are {committed} after {LINES_PER_ROUND} lines")
    tool.expect(f"--delete --group {GROUP}", "GroupNotEmptyException")


def reset_and_delete(tool):
    reset = f"--reset-offsets --group {GROUP} --to-earliest --execute " + " ".join(
        f"--input-topic {GROUP}.{topic}" for topic in INPUTS
    )
    tool.expect(reset, rf"^{GROUP} +{GROUP}\.\w+ +\d +0\b", len(INPUTS) * PARTITIONS)
    current = f"--reset-offsets --group {GROUP} --to-current --dry-run --input-topic {GROUP}.lines"
    tool.expect(current, rf"^{GROUP} +{GROUP}\.lines +\d +0\b", PARTITIONS)
    tool.expect(f"--delete-offsets --group {GROUP} --input-topic {GROUP}.lines", "Successful", PARTITIONS)
    if not tool.internal_topics():
        raise Failure("the group has no internal topics")
    tool.expect(f"--delete --group {GROUP} --delete-all-internal-topics", "was successful", 2)
    await_state("the deletion of the internal topics", lambda: not tool.internal_topics(), ROUND_TIMEOUT_S)
    tool.expect("--list", rf"^{GROUP}$", 0)
