"""Entries for groups and roles that 0.11.0 has stored without an effect."""

import re
import shlex
import subprocess
from pathlib import Path

import admin
import mirror
import releases
import versions
from compare import expect
from kafka.protocol.admin import CreateAclsRequest
from nodes import TIMEOUT_S, Node, ReleaseCluster
from runner.common import eventually

RELEASE = "44bf34c"


def chronik(node: Node, *arguments: str) -> str:
    """The output and the warnings of a command of the program under test."""
    words = [releases.program_under_test().with_name("chronik"), "-b", node.address, *arguments]
    return subprocess.run(
        words, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=TIMEOUT_S
    ).stdout


def check_output(node: Node, command: str, expected: str) -> None:
    def check() -> None:
        output = chronik(node, *command.split())
        expect(f"`{expected}` in the output of `{command}`:\n{output}", expected in output, True)

    eventually(check)


def group_rights(folder: Path, host: str) -> None:
    with ReleaseCluster(folder, host, 1, releases.program(RELEASE)) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        # The first as Kafka's tools store it, and the second as `acl grant Group:ops` of that release did. The third has a slip.
        for principal in ["Group:devs", "User:Group:ops", "group:qa"]:
            entry = (admin.TOPIC, "orders", admin.LITERAL, principal, "*", admin.READ, admin.ALLOW)
            admin.call(node, CreateAclsRequest(version=1, creations=[entry]), "results")

        with mirror.source_of(cluster, releases.program_under_test()) as other:
            other.start()
            check_output(other.nodes[0], f"mirror check --from {node.address}", "even if the source ignores them")

        cluster.restart(node, releases.program_under_test())
        for command in ["doctor", "cluster finish-upgrade --dry-run"]:
            check_output(node, command, "`allow Group:devs read topic:orders` has no effect yet")
            check_output(node, command, "applies to a user of that name, not to Group:ops")
        check_output(node, "acl explain ann read topic:orders --group devs", "finish-upgrade")
        check_output(node, "role create payments", "finish-upgrade")

        versions.finish(cluster)
        check_output(node, "acl explain ann read topic:orders --group devs", "may read")
        check_output(node, "acl explain ann read topic:orders --group ops", "may not read")

        for remedy in re.findall(r"`chronik (acl [^`]+)`", chronik(node, "doctor")):
            chronik(node, *shlex.split(remedy), "--yes")
        check_output(node, "acl explain ann read topic:orders --group ops", "may read")
        expect("the replaced entry exists", "User:Group:ops" in chronik(node, "acl", "list"), False)
        expect("the entry of an unknown type exists", "group:qa" in chronik(node, "acl", "list"), False)
