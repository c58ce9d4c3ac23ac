"""The program and the commands of docs/exactly-once.md. The program runs as a user with only the ACLs of the page."""

import os
import re
import subprocess
import sys
from pathlib import Path

from harness import REPOSITORY
from harness.node import Node
from harness.paths import program_under_test

PAGE = (REPOSITORY / "docs/exactly-once.md").read_text()
# The commands use the listener without authentication, as a super user.
SETTINGS = {
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "bootstrap.scram.credentials": "SCRAM-SHA-512=[name=billing,password=secret]",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
LOGIN = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "SCRAM-SHA-512",
    "sasl.username": "billing",
    "sasl.password": "secret",
}


def block(language: str) -> str:
    (text,) = re.findall(f"```{language}\n(.*?)```", PAGE, re.DOTALL)
    return text


def test_manual(tmp_path: Path) -> None:
    with Node(tmp_path / "node", settings=SETTINGS) as node:
        node.listeners.append("SASL_PLAINTEXT")
        node.start()

        cluster = LOGIN | {"bootstrap.servers": node.address_of("SASL_PLAINTEXT")}
        program = block("python").replace('{"bootstrap.servers": "localhost:9092"}', repr(cluster))
        assert repr(cluster) in program
        (tmp_path / "invoices.py").write_text(program)
        (tmp_path / "chronik").symlink_to(program_under_test().resolve())
        variables = {name: str(value) for name, value in node.command_variables().items()}
        variables["PATH"] = f"{tmp_path}:{Path(sys.executable).parent}:{os.defpath}"

        def shell(script: str) -> str:
            words = ["bash", "-ec", script]
            return subprocess.check_output(words, cwd=tmp_path, env=variables, text=True, timeout=node.timeout_s)

        shell(block("sh"))
        for step in re.split(r"^\$ ", block("console"), flags=re.MULTILINE)[1:]:
            command, _, output = step.partition("\n")
            assert shell(command) == output, command

        # The crash has left an aborted invoice.
        assert node.run("consume", "invoices", "--all").count("invoice for order 1") == 2
        node.stop()
