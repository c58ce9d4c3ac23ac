"""Workers that hang or are killed, and the problems that the nodes report."""

from connect_cluster import UNREACHABLE, wait_for
from connectors import Sink
from harness.node import DIRECT
from workers import exchange

FAILED = "connector_failed"
SILENT = "connect_unreachable"


def problems(cluster):
    """The sentence of each kind of problem about Connect. The command fails if the cluster is not healthy."""
    details = cluster.json("cluster", "health")["details"]
    return {problem["kind"]: problem["text"] for problem in details if problem["kind"] in (FAILED, SILENT)}


def await_metrics(cluster, *kinds):
    """Waits until a node that does not watch the workers counts exactly these kinds of problems."""

    def counted():
        return [kind for kind in (FAILED, SILENT) if cluster.nodes[2].metric(f'chronik_problems{{kind="{kind}"')]

    wait_for(lambda: f"the problems are {counted()} and not {kinds}", lambda: counted() == list(kinds))


def test_problems_begin_and_end_without_harm_to_the_nodes(cluster):
    sink = Sink(cluster, "watched").create_failed()
    console = cluster.console()
    first, second = cluster.workers
    await_metrics(cluster, FAILED)
    wait_for("the problem", lambda: "main has a failure in connector watched." in problems(cluster).get(FAILED, ""))
    wait_for("the list", lambda: [one["name"] for one in console.get("/connectors")["connectors"]] == [sink.name])

    with first.frozen():
        assert [one["name"] for one in cluster.json("connector", "list")] == [sink.name]

        with second.frozen():
            assert "no worker has answered" in cluster.chronik("connector", "list", code=UNREACHABLE)
            assert "is not reachable" in console.get(sink.api, status=502)["error"]
            await_metrics(cluster, FAILED, SILENT)
            assert "Connect cluster main is not reachable" in problems(cluster)[SILENT]

            for url in cluster.admin_urls:
                assert exchange(DIRECT, "GET", f"{url}/readyz")[0] == 200
            cluster.chronik("cluster", "can-stop", 1)
            for path in "/overview", "/nodes", f"/topics/{sink.name}":
                assert console.get(path)

            # The page keeps the last states.
            wait_for("the error of the list", lambda: console.get("/connectors")["clusters"][0]["error"])
            assert [one["name"] for one in console.get("/connectors")["connectors"]] == [sink.name]

            sink.folder.mkdir()

    cluster.rest("POST", f"{sink.path}/restart?includeTasks=true")
    await_metrics(cluster)
    wait_for("the end of the problems", lambda: not problems(cluster))
    assert console.get("/connectors")["clusters"][0]["error"] is None


def test_a_change_outlasts_a_rebalance(cluster):
    trigger = Sink(cluster, "trigger")
    sink = Sink(cluster, "patient")
    leader = wait_for("a leader", lambda: next((worker for worker in cluster.workers if worker.is_leader()), None))
    (follower,) = set(cluster.workers) - {leader}

    # The rebalance for a new connector lasts until the session of the follower has expired.
    with follower.frozen():
        leader.call("PUT", f"{trigger.path}/config", trigger.config)
        cluster.await_group("PreparingRebalance")
        output = cluster.chronik("connector", "create", "-", stdin=sink.flat_json(), connect=leader.url)

    assert "Its state is RUNNING" in output
    assert sink.stored() == sink.config


def test_a_task_moves_from_a_killed_worker(cluster):
    sink = Sink(cluster, "moved").create()
    lost = next(worker for worker in cluster.workers if worker.address == sink.parts()[1]["worker_id"])
    (survivor,) = set(cluster.workers) - {lost}
    urls = f"{lost.url},{survivor.url}"

    lost.kill()

    assert lost.url in cluster.chronik("connector", "list", connect=lost.url, code=UNREACHABLE)
    assert [one["name"] for one in cluster.json("connector", "list", connect=urls)] == [sink.name]

    def parts():
        described = cluster.json("connector", "describe", sink.name, connect=urls)
        return [(part["state"], part["worker"]) for part in described["parts"]]

    wait_for("the move", lambda: parts() == [("RUNNING", survivor.address)] * 2)
    assert "Its state is PAUSED" in sink.command("pause", connect=urls)
