"""The settings and the commands of docs/production.md, on three nodes with a directory as their object store."""

import re
import shlex
from pathlib import Path

from harness import REPOSITORY
from harness.cluster import Cluster

PAGE = (REPOSITORY / "docs/production.md").read_text()


def lines_of(language: str) -> list[str]:
    (block,) = re.findall(f"```{language}\n(.*?)```", PAGE, re.DOTALL)
    return [line for line in block.splitlines() if not line.startswith("#")]


def test_production(tmp_path: Path) -> None:
    settings = dict(line.split("=", 1) for line in lines_of("properties"))
    (tmp_path / "store").mkdir()
    settings["remote.log.storage.url"] = (tmp_path / "store").as_uri()

    with Cluster(tmp_path, 3, settings) as cluster:
        cluster.start()
        cluster.await_health()
        cluster.run("topic", "create", "orders")
        cluster.run("produce", "orders", "first")

        for line in lines_of("sh"):
            _program, *arguments = shlex.split(line, comments=True)
            cluster.run(*arguments)
        assert [topic["topic"] for topic in cluster.json("topic", "list")] == ["orders"]

        cluster.refused("topic", "delete", "orders", "--yes", naming="deletion.protection")
        cluster.refused("produce", "ordres", "first", naming="ordres")
        cluster.stop()
