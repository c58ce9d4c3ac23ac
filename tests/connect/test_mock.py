"""Responses that a real worker does not give on demand."""

import json
import signal
import subprocess

import pytest
from connect_cluster import FAILED, PASSWORD, UNREACHABLE, wait_for
from harness.http_server import Handler, Server
from harness.paths import program_under_test
from workers import TIMEOUT_S

LIST = "GET /connectors?expand=status&expand=info"
CONFIG = {"name": "old", "connector.class": "Sink", "topics": "mocked", "password": PASSWORD}
REBALANCE = {
    409: "Cannot complete request because of a conflicting operation (e.g. worker rebalance)",
    500: "Request cannot be completed because a rebalance is expected",
}


class WorkerHandler(Handler):
    do_PUT = do_PATCH = do_DELETE = Handler.handle_request


class MockWorker(Server):
    """`routes` has the responses to each request in their sequence; the last one repeats. A request in `effects` replaces routes."""

    def __init__(self):
        super().__init__()
        self.RequestHandlerClass = WorkerHandler
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.routes = {}
        self.effects = {}
        self.requests = []
        self.bodies = {}

    def respond(self, request, body):
        route = f"{request.command} {request.path}"
        self.requests.append(route)
        self.bodies[route] = json.loads(body or "null")
        self.routes |= self.effects.get(route, {})

        responses = self.routes.get(route, [refusal(404, "not found")])
        return responses.pop(0) if len(responses) > 1 else responses[0]

    def add_connector(self, status):
        self.routes |= {
            LIST: [ok({"old": entry(status)})],
            "GET /connectors/old": [ok(entry(status)["info"])],
            "GET /connectors/old/status": [ok(status)],
            "GET /connector-plugins/Sink/config": [ok([])],
            "PUT /connector-plugins/Sink/config/validate": [ok({"configs": []})],
        }


def ok(content):
    return 200, {}, json.dumps(content).encode()


def refusal(status, message):
    return status, {}, json.dumps({"error_code": status, "message": message}).encode()


def status_of(state, **task):
    return {"connector": {"state": state}, "tasks": [{"id": 0, "state": state, **task}]}


def entry(status):
    return {"status": status, "info": {"config": CONFIG, "type": "sink"}}


@pytest.fixture
def worker():
    with MockWorker() as worker:
        yield worker


def test_a_long_list_takes_one_request(nodes, worker):
    names = [f"sink-{number:03}" for number in range(500)]
    worker.routes[LIST] = [ok(dict.fromkeys(names, entry(status_of("RUNNING"))))]

    assert [one["name"] for one in nodes.json("connector", "list", connect=worker.url)] == names
    assert worker.requests == [LIST]


def test_a_redirect_is_not_followed(nodes, worker):
    with MockWorker() as other:
        worker.routes[LIST] = [(307, {"location": f"{other.url}/connectors"}, b"")]

        assert "307" in nodes.chronik("connector", "list", connect=worker.url, code=UNREACHABLE)
        assert other.requests == []


@pytest.mark.parametrize("status", [404, 503])
def test_a_worker_that_starts_is_passed_over(nodes, worker, status):
    worker.add_connector(status_of("RUNNING"))
    with MockWorker() as starting:
        starting.routes[LIST] = [(status, {}, b"<html>Not ready</html>")]

        assert "old" in nodes.chronik("connector", "list", connect=f"{starting.url},{worker.url}")


def test_the_sink_of_another_kafka_cluster_does_not_explain_a_group(nodes, worker):
    nodes.chronik("topic", "create", "namesake")
    nodes.chronik("group", "seek", "connect-old", "--topic", "namesake", "--to", "start", "--yes")
    worker.add_connector(status_of("FAILED"))
    worker.routes["GET /"] = [ok({"kafka_cluster_id": "other"})]

    assert "has failed" not in nodes.chronik("why", "group", "connect-old", "--for", "0s", connect=worker.url)


@pytest.mark.parametrize("status", [400, 403, 404, 500, 503])
def test_the_keys_of_a_transform_are_masked_while_their_types_are_unavailable(nodes, worker, status):
    config = CONFIG | {"transforms.sign.type": "Sign", "transforms.sign.pepper": "black-and-white"}
    worker.add_connector(status_of("RUNNING"))
    worker.routes["GET /connectors/old"] = [ok({"config": config, "type": "sink"})]
    worker.routes["GET /connector-plugins/Sign/config"] = [refusal(status, "no keys")]

    output = nodes.chronik("connector", "describe", "old", connect=worker.url)

    assert "transforms.sign.pepper" in output
    assert "black-and-white" not in output
    # The class of a missing transform often has a typing error.
    assert ("transforms.sign.type=Sign" in output) == (status == 404)


@pytest.mark.parametrize(("status", "reason"), [(403, "Topic tracking is disabled."), (500, "no status topic")])
def test_a_prune_says_that_the_topics_of_a_connector_are_unknown(nodes, worker, tmp_path, status, reason):
    nodes.chronik("topic", "create", "unlisted", "--if-missing")
    worker.add_connector(status_of("RUNNING"))
    worker.routes["GET /connectors/old/topics"] = [refusal(status, reason)]
    setup = tmp_path / "setup.yaml"
    connectors = [{"config": CONFIG}, {"config": CONFIG | {"name": "new", "topics": "unlisted"}}]
    setup.write_text(json.dumps({"topics": [{"name": "other"}], "connectors": connectors}))

    output = nodes.chronik("apply", setup, "--prune", "--dry-run", connect=worker.url)

    assert "connector old may use a topic that is deleted" in output
    assert reason in output
    assert "connector new uses topic unlisted" in output
    assert "connector new may use" not in output


def test_another_program_is_recognized(nodes, worker):
    worker.routes[LIST] = [(200, {}, b"<html>Welcome</html>")]

    output = nodes.chronik("connector", "list", connect=worker.url, code=UNREACHABLE)

    assert "does not respond like Kafka Connect" in output


@pytest.mark.parametrize("status", REBALANCE)
def test_a_refusal_during_a_rebalance_is_repeated(nodes, worker, status):
    pause = "PUT /connectors/old/pause"
    refused = refusal(status, REBALANCE[status])
    worker.add_connector(status_of("PAUSED"))
    worker.routes["GET /connectors/old"].insert(0, refused)
    worker.routes[pause] = [refused, refused, (202, {}, b"")]

    assert "Paused connector old." in nodes.chronik("connector", "pause", "old", connect=worker.url)
    assert worker.requests.count(pause) == 3


def test_a_worker_without_patch_gets_all_keys(nodes, worker):
    worker.add_connector(status_of("PAUSED"))
    worker.routes["PATCH /connectors/old/config"] = [refusal(405, "HTTP 405 Method Not Allowed")]
    worker.routes["PUT /connectors/old/config"] = [ok({})]

    nodes.chronik("connector", "alter", "old", "topics=payments", connect=worker.url)

    assert worker.bodies["PATCH /connectors/old/config"] == {"topics": "payments"}
    assert worker.bodies["PUT /connectors/old/config"] == CONFIG | {"topics": "payments"}


def test_an_unknown_state_is_a_warning(nodes, worker):
    worker.add_connector(status_of("DRAINING"))

    (listed,) = nodes.json("connector", "list", connect=worker.url)

    assert (listed["state"], listed["health"]) == ("DRAINING", "warn")
    assert "is DRAINING" in nodes.chronik("why", "connector", "old", connect=worker.url)


@pytest.mark.parametrize(
    "command", ["connector list", "connector describe old --trace", "why connector old", "connector stop old"]
)
def test_control_characters_do_not_reach_the_terminal(nodes, worker, command):
    # A sequence for the title of a terminal. Even an output without colors would keep the other characters.
    text = "before\x1b]0;title\x07\x08\x9b2Jafter"
    status = status_of("FAILED", worker_id=text, trace=text)
    worker.add_connector(status)
    worker.routes[LIST] = [ok({text: entry(status)})]
    worker.routes["PUT /connectors/old/stop"] = [refusal(400, text)]

    output = nodes.chronik(*command.split(), connect=worker.url, code=FAILED if "stop" in command else 0)

    assert "before" in output
    assert "after" in output
    assert output.replace("\n", "").isprintable()


def test_a_running_task_of_a_worker_that_has_left_is_outdated(cluster, worker):
    """A real worker gives this state only with Connect's default delay of five minutes."""
    status = status_of("RUNNING", worker_id="gone:8083")
    status["connector"]["worker_id"] = cluster.workers[0].address
    worker.add_connector(status)

    def why():
        return cluster.chronik("why", "connector", "old", connect=worker.url)

    wait_for("the finding", lambda: "the state of task 0 on gone:8083 is outdated" in why())


def offsets(offset):
    partition = {"kafka_topic": "mocked", "kafka_partition": 0}
    return {"offsets": [{"partition": partition, "offset": {"kafka_offset": offset}}]}


def test_a_seek_begins_at_what_the_sink_commits_when_it_stops(nodes, worker):
    nodes.chronik("topic", "create", "mocked", "-p", 1)
    nodes.chronik("produce", "mocked", stdin="1\n" * 10)
    path = "/connectors/old"
    worker.add_connector(status_of("PAUSED"))
    worker.routes |= {route: [ok({})] for route in ("GET /", f"PUT {path}/stop", f"PUT {path}/pause")}
    worker.routes |= {f"GET {path}/offsets": [ok(offsets(0))], f"PATCH {path}/offsets": [ok({})]}
    worker.effects = {
        f"PUT {path}/stop": {
            f"GET {path}/status": [ok({"connector": {"state": "STOPPED"}})],
            f"GET {path}/offsets": [ok(offsets(5))],
        },
        f"PUT {path}/pause": {f"GET {path}/status": [ok(status_of("PAUSED"))]},
    }

    nodes.chronik("connector", "seek", "old", "--to", "+1", "--yes", connect=worker.url)

    assert worker.bodies[f"PATCH {path}/offsets"] == offsets(6)


@pytest.mark.parametrize("state", ["UNASSIGNED", "FAILED"])
def test_a_connector_that_can_be_paused_is_not_resumed(nodes, worker, state):
    worker.add_connector(status_of(state))

    output = nodes.chronik("connector", "reset", "old", "--yes", connect=worker.url, code=FAILED)

    assert "nothing was changed" in output
    assert all(request.startswith("GET ") for request in worker.requests)


def test_a_reset_outlasts_the_restart_of_a_connector(nodes, worker):
    stopped, unassigned = ({"connector": {"state": state}} for state in ("STOPPED", "UNASSIGNED"))
    worker.add_connector(stopped)
    worker.routes["GET /connectors/old/status"] = [ok(unassigned)] * 5 + [ok(stopped)]
    worker.routes["DELETE /connectors/old/offsets"] = [ok({})]

    nodes.chronik("connector", "reset", "old", "--yes", connect=worker.url)

    assert "DELETE /connectors/old/offsets" in worker.requests


def test_a_creation_waits_until_the_worker_knows_the_connector(nodes, worker, tmp_path):
    worker.add_connector({"connector": {"state": "STOPPED"}})
    known = worker.routes.pop("GET /connectors/old")
    worker.routes["POST /connectors"] = [ok({})]
    worker.effects["POST /connectors"] = {"GET /connectors/old": [refusal(404, "Connector old not found"), *known]}
    file = tmp_path / "old.json"
    file.write_text(json.dumps({"name": "old", "config": CONFIG, "initial_state": "STOPPED"}))

    assert "STOPPED" in nodes.chronik("connector", "create", file, connect=worker.url)


def test_an_interrupted_reset_restores_the_state(nodes, worker):
    stop, resume = "PUT /connectors/old/stop", "PUT /connectors/old/resume"
    worker.add_connector(status_of("RUNNING"))
    worker.routes |= {stop: [ok({})], resume: [ok({})]}
    command = [program_under_test(), "connector", "reset", "old", "--yes", "--connect", worker.url]

    with subprocess.Popen(command, env={"HOME": nodes.folder, "CHRONIK_BOOTSTRAP": nodes.bootstrap}) as reset:
        wait_for("the stop", lambda: stop in worker.requests)
        reset.send_signal(signal.SIGTERM)
        assert reset.wait(TIMEOUT_S) != 0

    assert [request for request in worker.requests if not request.startswith("GET ")] == [stop, resume]
