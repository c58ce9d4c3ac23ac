"""A restore of a stopped cluster from its object store."""

import shutil

import roles
import tier
from acknowledged import Acknowledged
from compare import compare_committed_records, compare_group_offsets, compare_tables
from harness import expect
from release_cluster import ReleaseCluster

# The group whose offsets a backup must have.
GROUP = "readers"


def check_restore(lost: ReleaseCluster, state: Acknowledged, has_backup: bool) -> None:
    """An empty node gets the records, and with a backup the offsets of groups, the tables and the roles, from a copy of the store."""
    program = lost.nodes[0].program
    with ReleaseCluster(lost.folder / "restored", lost.host, 1, program) as cluster:
        shutil.copytree(lost.folder / tier.FOLDER, cluster.folder / tier.FOLDER)
        tier.connect(cluster, has_backup=False)
        cluster.start()
        cluster.nodes[0].run("tier", "restore", "--yes", "--", state.cluster_id)

        restored = Acknowledged(state.settings, records={topic: state.records[topic] for topic in state.restorable})
        compare_committed_records(cluster, restored)
        if has_backup:
            restored.group_offsets = {GROUP: state.group_offsets[GROUP]}
            compare_group_offsets(cluster, restored)
            compare_tables(cluster.nodes[0], state)
        if has_backup and state.roles:
            expect("restored roles", roles.members(cluster.nodes[0]), state.roles)
