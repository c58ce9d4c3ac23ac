"""Combinations of versions that must be refused, without damage."""

import re
import shutil
from pathlib import Path

import admin
import migration
import pytest
import versions
from acknowledged import Acknowledged
from compare import compare, initial_state
from harness import Failure, await_state, expect, releases
from harness.paths import program_under_test
from harness.settings import REPLICATED
from release_cluster import POLL_S, TIMEOUT_S, ReleaseCluster, ReleaseNode
from writer import Writer

REJECTED = re.compile("cannot connect to node.*handshake rejected")


def start_with_records(cluster: ReleaseCluster) -> Acknowledged:
    cluster.start()
    state = initial_state(cluster)
    admin.create_topic(cluster.nodes[0], "records", 3, {})
    state.add_topic("records", 3, {})
    Writer(cluster, state).write("records", 10)
    return state


def launch(node: ReleaseNode, program: Path) -> None:
    node.program = program
    node.launch()


def check_never_ready(node: ReleaseNode) -> None:
    if node.ready_text in node.log():
        raise Failure(f"node {node.number} became ready:\n{node.tail()}")


def check_refused(node: ReleaseNode, old: Path) -> None:
    launch(node, old)
    await_state(
        "the refusal of the previous release",
        lambda: not node.alive() or REJECTED.search(node.log()),
        TIMEOUT_S,
        POLL_S,
    )
    # A node that is only a controller reports that it is ready before it has contact with the others.
    if node.is_broker:
        check_never_ready(node)
    node.kill()


@pytest.mark.parametrize("release", [releases.commits()[-1]])
def test_old_controller(tmp_path: Path, host: str, old: Path) -> None:
    """A node of the previous release prevents a higher level, also if it is only a controller."""
    new = program_under_test()
    raises_level = versions.has_higher_level(new, old, tmp_path, host)

    with ReleaseCluster(tmp_path, host, 3, old, dict.fromkeys(REPLICATED, "2")) as cluster:
        controller = cluster.nodes[-1]
        controller.is_broker = False
        state = start_with_records(cluster)
        for node in cluster.brokers:
            cluster.restart(node, new)
        versions.check_finish_while_mixed(cluster, raises_level)
        # After this restart, the old node is not the active controller.
        cluster.restart(controller, old)
        versions.check_finish_while_mixed(cluster, raises_level)
        cluster.restart(controller, new)
        versions.finish(cluster)
        versions.finish(cluster)
        compare(cluster, state)


@pytest.mark.parametrize("release", [releases.commits()[-1]])
def test_after_finish(tmp_path: Path, host: str, old: Path) -> None:
    check_after_finish(tmp_path, host, old, is_broker=True)


@pytest.mark.parametrize("release", [releases.commits()[-1]])
def test_after_finish_controller(tmp_path: Path, host: str, old: Path) -> None:
    check_after_finish(tmp_path, host, old, is_broker=False)


def check_after_finish(folder: Path, host: str, old: Path, is_broker: bool) -> None:
    """The previous release joins after the finish only if no level was raised, both with the data of a node and without."""
    new = program_under_test()
    raises_level = versions.has_higher_level(new, old, folder, host)

    with ReleaseCluster(folder, host, 3, old, dict.fromkeys(REPLICATED, "3" if is_broker else "2")) as cluster:
        node = cluster.nodes[-1]
        node.is_broker = is_broker
        state = start_with_records(cluster)
        cluster.stop()
        cluster.start_with(new)
        versions.finish(cluster)
        for keep_data in (True, False):
            cluster.stop(node)
            if not keep_data:
                shutil.rmtree(node.data)

            if raises_level:
                check_refused(node, old)
            else:
                cluster.start_with(old)
                versions.check_report(cluster, finished=True)
                compare(cluster, state)
                cluster.stop(node)

            Writer(cluster, state).write("records", 10)
            cluster.start_with(new)
            compare(cluster, state)


@pytest.mark.parametrize("release", [releases.commits()[0], releases.commits()[-2]])
def test_stop_all(tmp_path: Path, host: str, old: Path) -> None:
    """A release before the previous one needs a stop of all nodes. After each refusal, that release still starts."""
    new = program_under_test()
    with ReleaseCluster(tmp_path, host, 3, old) as cluster:
        state = start_with_records(cluster)
        node = cluster.nodes[-1]

        cluster.stop(node)
        migration.check_refused(node, "through each release", "stop all nodes")

        # The statement is false, because the other voters run.
        migration.state_that_all_nodes_are_stopped(cluster)
        launch(node, new)
        expect("the exit code beside running voters", node.await_exit(), 1)
        expect("`cannot join node` in the message", "cannot join node" in node.log(), True)

        del cluster.settings[migration.STOPPED_KEY]
        cluster.start_with(old)
        Writer(cluster, state).write("records", 10)
        compare(cluster, state)

        cluster.stop()
        migration.state_that_all_nodes_are_stopped(cluster)
        cluster.start_with(new)
        compare(cluster, state)

        del cluster.settings[migration.STOPPED_KEY]
        cluster.restart(node, new)
        versions.finish(cluster)
        Writer(cluster, state).write("records", 10)
        compare(cluster, state)
