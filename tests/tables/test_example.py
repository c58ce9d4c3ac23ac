"""The example at the top of docs/tables.md, as it is written. It uses the default ports, which are free in the namespace of the suite."""

import os
import re
import subprocess

from harness import REPOSITORY, Failure, await_state, expect
from harness.paths import program_under_test
from harness.programs import Program
from harness.table_readers import DuckDb
from harness.tier import TIMEOUT_S


def test_example(tmp_path):
    page = (REPOSITORY / "docs/tables.md").read_text()
    commands, statements = (re.search(f"```{language}\n(.*?)```", page, re.DOTALL)[1] for language in ("sh", "sql"))
    *printed, query = statements.splitlines()
    (tmp_path / "chronik").symlink_to(program_under_test().resolve())
    variables = {
        "PATH": f"{tmp_path}:{os.defpath}",
        "HOME": str(tmp_path),
        "TMPDIR": str(tmp_path),
    }

    def shell(script):
        return subprocess.run(
            ["sh", "-ec", script],
            env=variables,
            input="",
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )

    for name, arguments, size in ("start", ["start"], 1), ("dev", ["dev", "--nodes", "3"], 3):
        with Program(tmp_path / name, [tmp_path / "chronik", *arguments], variables) as cluster:
            cluster.launch()

            def is_ready(cluster=cluster, size=size):
                cluster.check_alive()
                return (
                    "9092" in cluster.log()
                    and shell(f"chronik cluster health --nodes {size} --wait 5s").returncode == 0
                )

            try:
                await_state(f"chronik {name}", is_ready, TIMEOUT_S, every_s=0.1)
                if (done := shell(commands)).returncode:
                    raise Failure(f"the commands of the page failed with `chronik {name}`:\n{done.stdout}{done.stderr}")
                expect("the printed statements", done.stdout.splitlines()[-2:], printed)
                expect(
                    f"the result with `chronik {name}`",
                    DuckDb("".join(printed)).connection.sql(query).fetchall(),
                    [(950,)],
                )
            finally:
                # `chronik dev` ends its nodes.
                cluster.terminate()
                code = cluster.await_exit()
            expect(f"the exit code and the panics of `chronik {name}`", (code, cluster.panics()), (0, []))
