"""The `chronik` command, as a user runs it against a node or a cluster."""

import json
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from .errors import Failure, Late
from .paths import program_under_test
from .waiting import await_state

Variables = Mapping[str, object]


def describe(done: subprocess.CompletedProcess[str]) -> str:
    return f"$ chronik {' '.join(map(str, done.args))}\n{done.stdout}{done.stderr}exit code {done.returncode}"


class CommandLine:
    """Base of `Node` and `Cluster`. Only `await_output` runs a command more than once."""

    folder: Path
    # The limit of a command, and of the waiting for a state.
    timeout_s: float = 90

    def command_variables(self) -> dict[str, object]:
        """The whole environment of a command, so that no setting of the developer affects it."""
        raise NotImplementedError

    def command_words(self, arguments: Sequence[object]) -> Sequence[object]:
        return [program_under_test(), *arguments]

    def begin(
        self, *arguments: object, variables: Variables | None = None, stdin: int = subprocess.DEVNULL
    ) -> subprocess.Popen[str]:
        """Starts a command. The value None in `variables` removes a variable."""
        environment = {**self.command_variables(), **(variables or {})}
        return subprocess.Popen(
            [str(word) for word in self.command_words(arguments)],
            env={name: str(value) for name, value in environment.items() if value is not None},
            text=True,
            errors="replace",
            stdin=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )

    def attempt(
        self, *arguments: object, stdin: str = "", variables: Variables | None = None, timeout_s: float | None = None
    ) -> subprocess.CompletedProcess[str]:
        """Runs a command that may fail, and adds it with its output to `commands.log`."""
        source = subprocess.PIPE if stdin else subprocess.DEVNULL
        with self.begin(*arguments, variables=variables, stdin=source) as process:
            try:
                output, errors = process.communicate(stdin or None, timeout_s or self.timeout_s)
            finally:
                process.kill()

        done = subprocess.CompletedProcess([str(word) for word in arguments], process.returncode, output, errors)
        with (self.folder / "commands.log").open("a") as log:
            log.write(f"{time.strftime('%T')} {describe(done)}\n")
        return done

    def run(self, *arguments: object, code: int = 0, **options: Any) -> str:
        """The standard output of a command that must exit with `code`. The options are those of `attempt`."""
        done = self.attempt(*arguments, **options)
        if done.returncode != code:
            raise Failure(f"a command did not exit with {code}:\n{describe(done)}")
        return done.stdout

    def json(self, *arguments: object, **options: Any) -> Any:
        return json.loads(self.run(*arguments, "-f", "json", **options))

    def refused(self, *arguments: object, naming: str = "", **options: Any) -> str:
        """All output of a command that must fail. It must contain `naming`, in upper or lower case."""
        done = self.attempt(*arguments, **options)
        output = done.stdout + done.stderr
        if not done.returncode or naming.lower() not in output.lower():
            raise Failure(f"a command must fail and name {naming!r}:\n{describe(done)}")
        return output

    def await_output(self, what: str, arguments: Sequence[object], condition: Callable[[Any], Any]) -> Any:
        """Repeats a command until `condition` returns a true value for its JSON, and returns that value."""
        last_output = ""

        def reached() -> Any:
            nonlocal last_output
            done = self.attempt(*arguments, "-f", "json")
            last_output = f"{' '.join(done.stdout.split()):.4000}{done.stderr}"
            return done.stdout.startswith(("{", "[")) and condition(json.loads(done.stdout))

        try:
            return await_state(what, reached, self.timeout_s, every_s=0.3)
        except Late as late:
            raise Late(f"{late}:\n{last_output}") from None
