"""Files of tables are lost or damaged. Each printed remedy is followed, and then the rows are compared."""

import re

import pytest
from harness import await_state, expect
from harness.object_store import Proxy, Store
from harness.tier import TIMEOUT_S
from tables import TableCluster, check, consumed, objects

SETTINGS = {"remote.log.check.interval.ms": 1000}


@pytest.mark.long
def test_lost_files(tmp_path):
    with (
        Store(tmp_path / "minio") as store,
        Proxy(store) as proxy,
        TableCluster(tmp_path / "cluster", 1, proxy.settings, SETTINGS) as cluster,
    ):
        readers = cluster.readers()

        def add(topic, numbers):
            """Returns the Parquet files of this commit."""
            before = set(store.names("tables/"))
            cluster.write(
                topic, objects(({"number": number} for number in numbers), lambda value: str(value["number"]))
            )
            cluster.sync(topic)
            return [name for name in store.names("tables/") if name.endswith(".parquet") and name not in before]

        def follow(topic, remedy, *options):
            """Runs the commands in the printed line with this beginning."""
            done = cluster.attempt("table", "verify", *options)
            expect("the exit code of `table verify`", done.returncode, 1)
            line = next(line for line in done.stdout.splitlines() if line.startswith(remedy))
            for command in re.findall("`chronik (.*?)`", line):
                cluster.run(*command.split(), *["--yes"] * command.startswith("table"))
            cluster.sync(topic)
            await_intact()

        def await_intact():
            cluster.run("table", "verify", "--deep")
            await_state(
                "the end of the problem",
                lambda: not cluster.metric('chronik_problems{kind="table_damaged"'),
                TIMEOUT_S,
                every_s=0.2,
            )

        def without(topic, numbers, is_latest=False):
            return [row for row in consumed(cluster, topic, is_latest=is_latest) if row["number"] not in numbers]

        cluster.create("events")
        [first], [second], _ = (add("events", range(start, start + 10)) for start in (0, 10, 20))
        content = store.object("GET", first)
        store.object("DELETE", first)
        cluster.await_problem("table_damaged")
        store.object("PUT", first, content)
        await_intact()
        check(readers, "events", consumed(cluster, "events"))

        damaged = bytearray(store.object("GET", second))
        damaged[9] ^= 1
        store.object("PUT", second, bytes(damaged))
        cluster.run("table", "give-up", "events", "--deep", "--dry-run")
        follow("events", "Or keep", "--deep")
        check(readers, "events", without("events", range(10, 20)))
        expect("the lost offsets", cluster.status("events")["lost_offsets"], 10)

        # Without its delete file, the first data file would show a replaced row.
        cluster.create("prices", 1, {"cleanup.policy": "compact"})
        add("prices", range(10))
        deletes = max(add("prices", [0, 10]), key=lambda name: int(re.search(r"(\d+)\.parquet", name)[1]))
        store.object("DELETE", deletes)
        cluster.await_problem("table_damaged")
        follow("prices", "Or keep")
        check(readers, "prices", without("prices", range(1, 10), is_latest=True))

        # Only the claim starts a search now. The writer has the lost metadata in memory, and must not continue with it.
        cluster.run("topic", "delete", "prices", "--yes")
        cluster.run("table", "drop", "prices", "--yes")
        cluster.restart({"remote.log.check.interval.ms": 3_600_000})
        add("events", [30])
        for name in store.names():
            store.object("DELETE", name)
        cluster.run("tier", "claim", "--yes")
        cluster.await_problem("table_damaged")
        cluster.write("events", objects([{"number": 31}]))
        cluster.refused("table", "sync", "events", "--wait", "3s", naming="missing")
        cluster.refused("table", "give-up", "events", "--yes", naming="metadata")
        follow("events", "Or build")
        check(cluster.readers(), "events", consumed(cluster, "events"))
        cluster.stop()
