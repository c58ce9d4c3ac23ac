"""The example at the top of docs/tables.md, as it is written. It uses the default ports, which are free in the namespace of the suite."""

import os
import re
import subprocess

from nodes import TIMEOUT_S, expect
from programs import Program
from runner.common import REPOSITORY, Failure, await_state
from runner.process import chronik_command
from tables import DuckDb


def run(environment):
    page = (REPOSITORY / "docs/tables.md").read_text()
    commands, statements = (re.search(f"```{language}\n(.*?)```", page, re.DOTALL)[1] for language in ("sh", "sql"))
    *printed, query = statements.splitlines()
    (environment.dir / "chronik").symlink_to(chronik_command("", {})[0].resolve())
    variables = {
        "PATH": f"{environment.dir}:{os.defpath}",
        "HOME": str(environment.dir),
        "TMPDIR": str(environment.dir),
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
        with Program(environment.dir / name, [environment.dir / "chronik", *arguments], variables) as cluster:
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
                code = cluster.stop()
            expect(f"the exit code and the panics of `chronik {name}`", (code, cluster.panics()), (0, []))
