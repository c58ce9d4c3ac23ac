"""`mirror resync` deletes a topic. It says that the table ends, and its advice gives a table of the new copy."""

import re

import pytest
from harness import records
from tables import TableCluster, check, consumed, objects


@pytest.mark.long
def test_mirrored(tmp_path):
    with TableCluster(tmp_path / "source") as source, TableCluster(tmp_path / "copy") as copy:

        def add(number):
            source.write("orders", objects([{"number": number}]))
            records.await_copy(source, copy, ["orders"])

        source.run("topic", "create", "orders")
        copy.run("mirror", "create", "old", "--from", source.bootstrap, "--yes")
        add(1)
        copy.run("topic", "alter", "orders", "-c", "table.enable=true")
        copy.sync("orders")
        advice = copy.run("mirror", "resync", "old", "orders", "--yes")
        add(2)
        for command in re.findall("`chronik (.*?)`", advice):
            copy.run(*command.split(), *["--yes"] * command.startswith("table"))
        copy.sync("orders")
        check(copy.readers(), "orders", consumed(source, "orders"))
