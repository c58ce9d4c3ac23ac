"""The commands that show and change connectors."""

import json
from concurrent.futures import ThreadPoolExecutor

from connect_cluster import FAILED, INVALID, MASK, NOT_FOUND, PARTIAL, PASSWORD, UNEXPECTED_STATE, USAGE, wait_for
from connectors import Sink
from workers import SINK, SOURCE


def test_create_takes_three_formats(cluster, tmp_path):
    nested = Sink(cluster, "nested")
    flat = Sink(cluster, "flat")
    properties = Sink(cluster, "properties")
    texts = {
        nested: json.dumps({"name": "nested", "config": nested.config}),
        flat: flat.flat_json(),
        properties: "name=properties\n" + "".join(f"{key} = {value}\n" for key, value in properties.config.items()),
    }

    def create(sink):
        file = tmp_path / sink.name
        file.write_text(texts[sink])
        return cluster.chronik("connector", "create", file)

    # Each command watches its connector for some seconds.
    with ThreadPoolExecutor() as pool:
        outputs = list(pool.map(create, texts))

    for sink, output in zip(texts, outputs, strict=True):
        assert output == f"Created connector {sink.name}. Its state is RUNNING, 1 task.\n"
        assert sink.stored() == sink.config


def test_invalid_keys_are_named_and_nothing_is_created(cluster):
    sink = Sink(cluster, "invalid", {"batch.size": "0", "door.code": f"{PASSWORD} 2"})
    del sink.config["file"]

    output = cluster.chronik("connector", "create", "-", stdin=sink.flat_json(), code=INVALID)
    error = cluster.console().call("POST", "/connect/main/connectors", {"file": sink.flat_json()}, status=422)

    reasons = {"batch.size": "at least 1", "door.code": f"Invalid value {MASK}", "file": "Missing required"}
    assert error["invalid_keys"].keys() == reasons.keys()
    for key, reason in reasons.items():
        assert reason in error["invalid_keys"][key]
        assert f"  {key}: {error['invalid_keys'][key]}\n" in output
    assert sink.stored() is None


def test_an_unknown_class_leads_to_the_plugins(cluster):
    sink = Sink(cluster, "unknown", {"connector.class": "example.MissingSink"})

    output = cluster.chronik("connector", "create", "-", stdin=sink.flat_json(), code=INVALID)
    assert "connector.class: the worker has no such plugin; `chronik connector plugins`" in output
    assert sink.stored() is None

    plugins = {plugin["class"]: plugin["type"] for plugin in cluster.json("connector", "plugins")}
    assert plugins == {SINK: "sink", SOURCE: "source"}
    keys = {key["name"]: key for key in cluster.json("connector", "plugins", SINK)}
    assert keys["door.code"]["type"] == "PASSWORD"
    assert keys["file"]["required"]


def test_a_dry_run_only_validates(cluster):
    sink = Sink(cluster, "planned")

    output = cluster.chronik("connector", "create", "-", "--dry-run", stdin=sink.flat_json())

    assert f"+ door.code={MASK}\n" in output
    assert "The configuration is valid." in output
    assert sink.stored() is None


def test_pause_stop_resume_and_delete(cluster):
    sink = Sink(cluster, "controlled").create()
    assert "exists already" in cluster.chronik("connector", "create", "-", stdin=sink.flat_json(), code=FAILED)

    assert "Its state is PAUSED" in sink.command("pause")
    assert sink.states() == ["PAUSED", "PAUSED"]
    assert "$ chronik connector resume controlled" in cluster.chronik("why", "connector", sink.name)

    assert "Its state is STOPPED" in sink.command("stop")
    assert sink.states() == ["STOPPED"]

    sink.produce("a")
    assert "Its state is RUNNING" in sink.command("resume")
    assert sink.written(1) == ["a"]
    sink.await_commit(1)

    assert "--yes" in sink.command("delete", code=USAGE)
    assert "Its offsets remain" in sink.command("delete", "--yes")
    assert sink.stored() is None
    assert "has no connector controlled" in sink.command("describe", code=NOT_FOUND)

    sink.produce("b")
    assert sink.create().written(2) == ["a", "b"]


def test_a_password_survives_an_edit_and_its_mask_is_refused(cluster):
    address = f"jdbc:mysql://db/shop?password={PASSWORD}"
    sink = Sink(cluster, "edited", {"address": address, "errors.log.enable": "true"}).create()
    # A paused connector has its state at once after a change.
    sink.command("pause")
    console = cluster.console()

    shown = cluster.json("connector", "describe", sink.name)["config"]
    assert shown["door.code"] == MASK
    assert shown["address"] == f"jdbc:mysql://db/shop?password={MASK}"
    assert console.get(sink.api)["config"] == shown

    for key in "door.code", "address":
        assert f"{key}: {MASK} only stands for a secret" in sink.command("alter", f"{key}={shown[key]}", code=INVALID)
        error = console.call("PATCH", sink.api, {"config": {key: shown[key]}}, status=422)
        assert list(error["invalid_keys"]) == [key]
    assert sink.stored() == sink.config

    assert "+ batch.size=2\n- errors.log.enable\n" in sink.command("alter", "batch.size=2", "--unset=errors.log.enable")
    changed = console.call("PATCH", sink.api, {"config": {"batch.size": "3"}})
    assert changed["differences"] == [{"key": "batch.size", "old": "2", "new": "3"}]
    del sink.config["errors.log.enable"]
    assert sink.stored() == sink.config | {"batch.size": "3"}

    assert f"~ door.code {MASK} -> {MASK}" in sink.command("alter", f"door.code=new-{PASSWORD}")
    assert sink.stored()["door.code"] == f"new-{PASSWORD}"


def test_a_setup_file_converges_and_prunes_only_on_request(cluster, tmp_path):
    other = Sink(cluster, "unlisted").create()
    sink = Sink(cluster, "listed")
    (tmp_path / "listed.json").write_text(sink.flat_json({"batch.size": "2"}))
    setup = tmp_path / "setup.yaml"
    setup.write_text("connectors: [{file: listed.json, config: {batch.size: 3, errors.log.enable: true}}]")

    assert "connector listed" in cluster.chronik("apply", setup, "--dry-run")
    assert sink.stored() is None

    cluster.chronik("apply", setup)
    applied = sink.config | {"batch.size": "3", "errors.log.enable": "true"}
    assert sink.stored() == applied
    assert "No differences" in cluster.chronik("apply", setup)

    setup.write_text("connectors: [{file: listed.json, config: {batch.size: 0}}]")
    assert "batch.size: " in cluster.chronik("apply", setup, "--prune", "--yes", code=INVALID)
    assert sink.stored() == applied
    assert other.stored()

    setup.write_text(f"connectors: [{{file: listed.json, config: {{door.code: new-{PASSWORD}}}}}]")
    assert "~ connector listed door.code" in cluster.chronik("apply", setup)
    edited = sink.config | {"batch.size": "2", "door.code": f"new-{PASSWORD}"}
    assert sink.stored() == edited | {"errors.log.enable": "true"}
    assert other.stored()

    assert "its offsets in group connect-unlisted remain" in cluster.chronik("apply", setup, "--prune", "--yes")
    assert sink.stored() == edited
    assert other.stored() is None
    assert "No differences" in cluster.chronik("apply", setup, "--prune", "--yes")


def test_a_setup_file_keeps_spellings_and_hides_passwords(cluster, tmp_path):
    sink = Sink(cluster, "spelled")
    (tmp_path / "sink.json").write_text(sink.flat_json())
    setup = tmp_path / "setup.yaml"
    setup.write_text(f"connectors:\n- file: sink.json\n  config:\n    door.code: {PASSWORD}\n   topics: t\n")
    assert "line 5" in cluster.chronik("apply", setup, code=INVALID)

    sink.folder.rmdir()
    connectors = "connectors: [{file: sink.json, config: {a: 012345, b: off, c: 1.10}}]\n"
    setup.write_text(connectors)
    assert "connector spelled is stored, but FAILED" in cluster.chronik("apply", setup, code=UNEXPECTED_STATE)
    assert sink.stored() == sink.config | {"a": "012345", "b": "off", "c": "1.10"}

    setup.write_text(connectors + "topics: [{name: other}]")
    output = cluster.chronik("apply", setup, "--prune", "--dry-run", code=UNEXPECTED_STATE)
    assert "connector spelled uses topic spelled" in output


def test_a_connector_is_not_pruned_for_one_that_fails(cluster, tmp_path):
    old = Sink(cluster, "working").create()
    new = Sink(cluster, "successor")
    new.folder.rmdir()
    setup = tmp_path / "setup.yaml"
    setup.write_text(f"connectors: [{{config: {new.flat_json()}}}]")

    assert "working: skipped" in cluster.chronik("apply", setup, "--prune", "--yes", code=PARTIAL)
    assert old.stored()

    # The successor now matches the file, and still fails.
    assert "working: skipped" in cluster.chronik("apply", setup, "--prune", "--yes", code=FAILED)
    assert "would skip" in cluster.chronik("apply", setup, "--prune", "--dry-run", code=UNEXPECTED_STATE)
    assert "successor is stored, but FAILED" in cluster.chronik("apply", setup, code=UNEXPECTED_STATE)
    assert old.stored()

    new.folder.mkdir()
    new.command("restart")
    cluster.chronik("apply", setup, "--prune", "--yes")
    assert old.stored() is None


def test_workers_are_suggested_without_a_cluster(cluster):
    urls = sorted(worker.url for worker in cluster.workers)

    # A group has the metadata of its members only between rebalances. The fixture's deletions cause several, and the
    # group is stable for a moment before each of them.
    def is_suggested():
        return f"announce {', '.join(urls)}." in cluster.chronik("connector", "list", connect="", code=INVALID)

    def is_listed():
        listed = console.get("/connectors")
        assert (listed["clusters"], listed["connectors"]) == ([], [])
        return listed["announced_workers"] == urls

    console = cluster.console(node=3)
    wait_for("the workers in the help", is_suggested)
    wait_for("the workers in the console", is_listed)
