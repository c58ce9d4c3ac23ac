"""An example as its README describes it, and the broker of the main README."""

import difflib
import os
import re
import shutil
import signal
import subprocess
from contextlib import suppress
from pathlib import Path

from harness import REPOSITORY, Failure, Node, await_state

TIMEOUT_S = 300


class DefaultBroker(Node):
    """The program without arguments, as `cargo run` starts it."""

    def arguments(self) -> list[str]:
        return [os.environ["CHRONIK_BIN"]]

    def __enter__(self):
        self.start()
        return self


class Example:
    """The first `console` block of the README has the command and its output. `programs` is added to PATH."""

    def __init__(self, name: str, folder: Path, programs: Path | None = None) -> None:
        self.source = REPOSITORY / "examples" / name
        readme = (self.source / "README.md").read_text()
        block = re.search(r"```console\n\$ (.*?)\n(.*?)```", readme, re.DOTALL)
        self.command = block[1]
        self.documented = block[2]

        self.root = REPOSITORY
        self.folder = folder
        self.output = folder / "output"
        self.errors = folder / "errors"
        self.temporary = folder / "tmp"
        self.temporary.mkdir()

        # This variable of a user must not lead an example to another cluster.
        self.environment = os.environ | {"CHRONIK_BOOTSTRAP": "127.0.0.1:1", "TMPDIR": str(self.temporary)}
        self.environment.pop("CHRONIK_CLONE", None)
        # The examples install their libraries without bytecode. With this variable, each process would compile them.
        self.environment.pop("PYTHONDONTWRITEBYTECODE", None)
        if programs:
            self.environment["PATH"] = f"{programs}:{os.environ['PATH']}"

    def continue_in_copy(self) -> Path:
        """Later runs use a copy of the folder outside the clone, and find the program in PATH."""
        common = {path.read_text() for path in self.source.parent.glob("*/common.sh")}
        if len(common) != 1:
            raise Failure("the files examples/*/common.sh differ; copy the changed one over the others")

        # The copy has secrets of its own.
        copy = self.folder / "copy"
        shutil.copytree(self.source, copy, symlinks=True, ignore=shutil.ignore_patterns(".env"))
        self.root = self.folder
        self.command = "copy/run"

        program = Path(self.environment.pop("CHRONIK_BIN"))
        self.environment["PATH"] = f"{program.parent}:{self.environment['PATH']}"
        return copy

    def run(self) -> str:
        code = self._execute()
        if code != 0:
            raise Failure(f"the exit code is {code}:\n{self._log()}")
        return self.output.read_text()

    def expect_error(self, text: str) -> None:
        code = self._execute()
        if code != 1 or text not in self.errors.read_text():
            raise Failure(f"expected the error {text!r}, but the exit code is {code}:\n{self._log()}")

    def interrupt_at(self, text: str) -> None:
        """Acts as Ctrl-C when the output has this text."""
        code = self._execute(interrupt_at=text)
        if code not in (-signal.SIGINT, 128 + signal.SIGINT):
            raise Failure(f"the exit code after Ctrl-C is {code}:\n{self._log()}")

    def _execute(self, interrupt_at: str | None = None) -> int:
        """Returns the exit code. The command must leave no process and no temporary file."""
        earlier = processes()
        with self.output.open("w") as output, self.errors.open("w") as errors:
            # A suite in the background would pass on that it ignores SIGINT.
            process = subprocess.Popen(
                ["env", "--default-signal", *self.command.split()],
                cwd=self.root,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=errors,
                start_new_session=True,
            )

        if interrupt_at:
            await_state(interrupt_at, lambda: interrupt_at in self._log() or process.poll() is not None, TIMEOUT_S)
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGINT)
        code = process.wait(TIMEOUT_S)

        await_state("the end of all processes of the example", lambda: processes() <= earlier, 30)
        if files := list(self.temporary.iterdir()):
            raise Failure(f"the example has left {files}")
        return code

    def _log(self) -> str:
        return self.output.read_text(errors="replace") + self.errors.read_text(errors="replace")


def processes() -> set[str]:
    """The IDs of the running processes in the namespace of the suite."""
    running = set()
    for folder in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if (folder / "cmdline").read_bytes():
                running.add(folder.name)
    return running


def expect_text(found: str, expected: str) -> None:
    difference = difflib.unified_diff(
        expected.strip().splitlines(), found.strip().splitlines(), "expected", "found", lineterm=""
    )
    if lines := list(difference):
        raise Failure("the output differs:\n" + "\n".join(lines))


def by_job(output: str) -> str:
    """Only the lines of one job have a fixed sequence."""
    lines = sorted(output.splitlines(), key=lambda line: re.split("[ ,]", line)[0])
    return "\n".join(lines)
