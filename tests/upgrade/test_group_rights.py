"""Entries for groups and roles that 0.11.0 has stored without an effect."""

import re
import shlex
from pathlib import Path

import admin
import migration
import mirror
import pytest
from harness import eventually, expect
from harness.paths import program_under_test
from kafka.protocol.admin import CreateAclsRequest
from release_cluster import ReleaseCluster, ReleaseNode


def output_of(node: ReleaseNode, *arguments: str) -> str:
    """The output and the warnings of a command, with any exit code."""
    done = node.attempt(*arguments)
    return done.stdout + done.stderr


def await_text(node: ReleaseNode, command: str, expected: str) -> None:
    def check() -> None:
        output = output_of(node, *command.split())
        expect(f"`{expected}` in the output of `{command}`:\n{output}", expected in output, True)

    eventually(check)


@pytest.mark.parametrize("release", ["44bf34c"])
def test_group_rights(tmp_path: Path, host: str, old: Path) -> None:
    with ReleaseCluster(tmp_path, host, 1, old) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        # The first as Kafka's tools store it, and the second as `acl grant Group:ops` of that release did. The third has a slip.
        for principal in ["Group:devs", "User:Group:ops", "group:qa"]:
            entry = (admin.TOPIC, "orders", admin.LITERAL, principal, "*", admin.READ, admin.ALLOW)
            admin.call(node, CreateAclsRequest(version=1, creations=[entry]), "results")

        with mirror.source_of(cluster, program_under_test()) as other:
            other.start()
            await_text(other.nodes[0], f"mirror check --from {node.address}", "even if the source ignores them")

        cluster.stop(node)
        migration.check_refused(node, "Group:devs from * may Read", migration.ACCEPT_ACLS_KEY)

        cluster.settings[migration.ACCEPT_ACLS_KEY] = "true"
        cluster.start()
        await_text(node, "doctor", "applies to a user of that name, not to Group:ops")
        await_text(node, "acl explain ann read topic:orders --group devs", "may read")
        await_text(node, "acl explain ann read topic:orders --group ops", "may not read")

        for remedy in re.findall(r"`chronik (acl [^`]+)`", output_of(node, "doctor")):
            output_of(node, *shlex.split(remedy), "--yes")
        await_text(node, "acl explain ann read topic:orders --group ops", "may read")
        expect("the replaced entry exists", "User:Group:ops" in output_of(node, "acl", "list"), False)
        expect("the entry of an unknown type exists", "group:qa" in output_of(node, "acl", "list"), False)
