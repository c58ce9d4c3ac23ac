"""The commands `chronik mirror …` for the one mirror of a test."""

import json
from contextlib import suppress

from harness import Late, await_state
from harness.command_line import describe

NAME = "old"
TIMEOUT_S = 180
# A command can itself wait for TIMEOUT_S.
COMMAND_TIMEOUT_S = 2 * TIMEOUT_S


class Commands:
    def __init__(self, target):
        self.target = target

    def mirror(self, action, *arguments):
        return self.target.run("mirror", action, NAME, *arguments, timeout_s=COMMAND_TIMEOUT_S)

    def refused(self, action, *arguments, naming):
        self.target.refused("mirror", action, NAME, *arguments, naming=naming, timeout_s=COMMAND_TIMEOUT_S)

    def await_success(self, action, *arguments):
        self.await_result([action, NAME, *arguments], "success", lambda done: done.returncode == 0)

    def await_cause(self, kind, topic=""):
        status = ["status", NAME, "-f", "json"]
        self.await_result(status, f"the cause {kind}", lambda done: has_cause(done.stdout, kind, topic))

    def await_result(self, arguments, what, condition):
        last = None

        def reached():
            nonlocal last
            last = self.target.attempt("mirror", *arguments, timeout_s=COMMAND_TIMEOUT_S)
            return condition(last)

        try:
            await_state(f"{what} of `mirror {arguments[0]}`", reached, TIMEOUT_S, every_s=1)
        except Late as late:
            raise Late(f"{late}:\n{describe(last)}") from None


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
