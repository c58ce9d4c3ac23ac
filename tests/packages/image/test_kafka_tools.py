"""Kafka's tools: the commands of kafka_tools.txt and kafka_options.txt have the results that are listed there.

With TOOLS=kafka, the commands are those of Apache Kafka. With UPDATE=1 in addition, their results are written to the files.
"""

import difflib
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from harness import REPOSITORY
from harness.containers import TIMEOUT_S

HERE = Path(__file__).parent
SHORTHANDS = {
    "B": "--bootstrap-server localhost:9092",
    "S": "org.apache.kafka.common.serialization",
    "WITH_MEMBER": f"{sys.executable} {HERE}/with_member.py",
}
CLASSES = {
    "topics": "TopicCommand",
    "configs": "ConfigCommand",
    "acls": "AclCommand",
    "consumer-groups": "consumer.group.ConsumerGroupCommand",
    "console-producer": "ConsoleProducer",
    "console-consumer": "consumer.ConsoleConsumer",
    "broker-api-versions": "BrokerApiVersionsCommand",
    "cluster": "ClusterTool",
}
VARIABLES = {
    "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
    "KAFKA_LISTENERS": "PLAINTEXT://:9092,SASL_PLAINTEXT://:9094",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092,SASL_PLAINTEXT://localhost:9094",
    "KAFKA_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512",
    "KAFKA_AUTHORIZER_CLASS_NAME": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "KAFKA_SUPER_USERS": "User:ANONYMOUS",
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
}


def result(command, folder):
    """The standard output of a success, or the exit code. Kafka's order of lines and widths of columns are not defined."""
    environment = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}", **SHORTHANDS}
    done = subprocess.run(
        ["bash", "-c", command],
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
        check=False,
    )
    if done.returncode:
        print(command, done.stdout, done.stderr)
        return f"exit code {done.returncode}\n"
    text = re.sub(r"(?<=TopicId: )\S+|\S+(?= first /)", "ID", re.sub(" +", " ", done.stdout))
    lines = [line.strip(" ") for line in text.splitlines() if line.strip()]
    return "".join(f"{line}\n" for line in (lines if "console-consumer" in command else sorted(lines)))


@pytest.mark.parametrize("file", ["kafka_tools.txt", "kafka_options.txt"])
def test_the_tools_have_the_results_of_kafka(start, tmp_path, file):
    transcript = HERE / file
    start(variables=VARIABLES).healthy()
    for name, kind in CLASSES.items():
        tool = tmp_path / f"kafka-{name}"
        if os.environ.get("TOOLS") == "kafka":
            tool.write_text(
                f'#!/bin/sh\nexec "{REPOSITORY}/tests/clients/kafka.sh" tool org.apache.kafka.tools.{kind} "$@"\n'
            )
            tool.chmod(0o755)
        else:
            tool.symlink_to(os.environ["CHRONIK_BIN"])
    expected = transcript.read_text()
    found = "".join(
        f"$ {command}\n{result(command, tmp_path)}" for command in re.findall(r"^\$ (.*)", expected, re.MULTILINE)
    )
    if os.environ.get("TOOLS") == "kafka" and "UPDATE" in os.environ:
        transcript.write_text(found)
    else:
        difference = "".join(difflib.unified_diff(expected.splitlines(True), found.splitlines(True)))
        assert not difference, difference
