"""The command line, as an operator uses it."""

import json
import os
import subprocess
from contextlib import suppress

from runner.common import Failure, Late, await_state
from runner.process import chronik_command

NAME = "old"
TIMEOUT_S = 180


class Commands:
    """Commands for the cluster of a test, with profiles in its folder."""

    def __init__(self, environment):
        self.bootstrap, self.folder = environment.broker.bootstrap, environment.dir

    def attempt(self, *arguments):
        """Returns whether the command succeeded, and its output."""
        program = chronik_command(self.folder, {})[0]
        done = subprocess.run(
            [program, *map(str, arguments)],
            env={**os.environ, "XDG_CONFIG_HOME": str(self.folder)},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=2 * TIMEOUT_S,
            check=False,
        )
        with (self.folder / "commands.log").open("a") as log:
            log.write(f"$ chronik {' '.join(map(str, arguments))}\n{done.stdout}? {done.returncode}\n")
        return done.returncode == 0, done.stdout

    def run(self, *arguments):
        succeeded, output = self.attempt(*arguments)
        if not succeeded:
            raise Failure(f"`chronik {' '.join(map(str, arguments))}` failed:\n{output}")
        return output

    def local(self, *arguments):
        return self.run("-b", self.bootstrap, *arguments)

    def mirror(self, action, *arguments):
        return self.local("mirror", action, NAME, *arguments)

    def refused(self, action, *arguments, naming):
        """The command must fail, and its output must contain the text `naming`."""
        succeeded, output = self.attempt("-b", self.bootstrap, "mirror", action, NAME, *arguments)
        if succeeded or naming not in output:
            raise Failure(
                f"`mirror {action}` must fail and name {naming!r}, but {'succeeded' if succeeded else 'failed'}:\n{output}"
            )

    def await_success(self, action, *arguments):
        self.await_result([action, NAME, *arguments], "success", lambda succeeded, _: succeeded)

    def await_cause(self, kind, topic=""):
        self.await_result(
            ["status", NAME, "-f", "json"], f"the cause {kind}", lambda _, output: has_cause(output, kind, topic)
        )

    def await_result(self, arguments, what, condition):
        last = ()

        def reached():
            nonlocal last
            last = self.attempt("-b", self.bootstrap, "mirror", *arguments)
            return condition(*last)

        try:
            await_state(f"{what} of `mirror {arguments[0]}`", reached, TIMEOUT_S, every_s=1)
        except Late as late:
            raise Failure(f"{late}:\n{last[1]}") from None


def has_cause(status, kind, topic):
    """Whether the status contains such a cause, with a text and a remedy."""
    found = []

    def visit(item):
        if item.get("kind") == kind and (item.get("topic") or "") == topic and item.get("text") and item.get("remedy"):
            found.append(item)
        return item

    with suppress(json.JSONDecodeError):
        json.JSONDecoder(object_hook=visit).raw_decode(status)
    return bool(found)
