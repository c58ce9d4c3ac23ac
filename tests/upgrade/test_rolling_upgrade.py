"""A rolling upgrade under load, the way back, and the upgrade again."""

from pathlib import Path

import console
import groups
import mirror
import pytest
import restore
import schemas
import tier
import versions
from acknowledged import Acknowledged
from compare import compare
from fixture_contents import Contents
from harness import Failure, eventually, releases
from harness.paths import program_under_test
from load import Load
from release_cluster import ReleaseCluster
from writer import Writer

ELECTIONS_MAX = 10


@pytest.mark.parametrize("release", [releases.commits()[-1]])
def test_rolling(tmp_path: Path, host: str, old: Path) -> None:
    check_rolling(tmp_path, host, old, has_backup=False)


@pytest.mark.parametrize("release", [releases.commits()[-1]])
def test_rolling_backup(tmp_path: Path, host: str, old: Path) -> None:
    check_rolling(tmp_path, host, old, has_backup=True)


def check_rolling(folder: Path, host: str, old: Path, has_backup: bool) -> None:
    new = program_under_test()
    raises_level = versions.has_higher_level(new, old, folder, host)

    with (
        ReleaseCluster(folder, host, 3, old, {}) as cluster,
        mirror.source_of(cluster, old) as origin,
    ):
        tier.connect(cluster, has_backup=has_backup)
        cluster.start()
        state = use_all_features(Contents(cluster, origin))
        with Load(cluster, origin, state) as load:
            load.await_rounds()
            for source, target in ((old, new), (new, old), (old, new)):
                replace_all(cluster, load, source, target, raises_level)
                schemas.check_writes(cluster, state)
            versions.check_report(cluster, finished=not raises_level)
            versions.finish(cluster)
            schemas.check_writes(cluster, state)
            load.await_rounds()
        compare(cluster, state)
        tier.await_catalog(cluster, state)
        cluster.stop()
        restore.check_restore(cluster, state, has_backup=has_backup)
        cluster.start()
        compare(cluster, state)
        eventually(lambda: console.check_sessions(cluster, state))


def use_all_features(contents: Contents) -> Acknowledged:
    contents.create_topic(groups.TOPIC, 1)
    Writer(contents.cluster, contents.state).write(groups.TOPIC, 10)
    contents.commit_offset(restore.GROUP, groups.TOPIC, 5)
    contents.add_groups()
    contents.add_mirror_and_tier()
    schemas.write_contents(contents.node, contents.state)
    return contents.state


def replace_all(cluster: ReleaseCluster, load: Load, source: Path, target: Path, raises_level: bool) -> None:
    """The active controller is replaced last. While the cluster is mixed, both programs are the active controller."""
    controller = cluster.await_controller()
    *others, last = sorted(cluster.nodes, key=lambda node: node is controller)
    for node in others:
        cluster.restart(node, target)
        run_mixed(cluster, load, source, raises_level)
    run_mixed(cluster, load, target, raises_level)
    cluster.restart(last, target)
    load.await_rounds()


def run_mixed(cluster: ReleaseCluster, load: Load, controller_program: Path, raises_level: bool) -> None:
    for _ in range(ELECTIONS_MAX):
        controller = cluster.await_controller()
        if controller.program != controller_program:
            cluster.restart(controller, controller.program)
            continue
        # The next program of each node finds segments, and later records in the journal.
        cluster.flush()
        load.await_rounds()
        versions.check_finish_while_mixed(cluster, raises_level)
        if cluster.await_controller() is controller:
            return
    raise Failure(f"{controller_program} did not stay the active controller")
