"""The programs in `clients`, and those of the example, as processes."""

import json
import sys
from pathlib import Path

from harness import CACHE, REPOSITORY, Process

HERE = Path(__file__).resolve().parent
CLIENTS = HERE / "clients"
EXAMPLE = REPOSITORY / "examples/http-worker"


class Program(Process):
    """It runs until the end of its context, and reports each event as a line of JSON."""

    def __init__(self, folder, script, *arguments, **variables):
        super().__init__(folder, {"NODE_PATH": str(CACHE / "http/node/node_modules"), **variables})
        interpreter = [sys.executable, "-B", "-u"] if script.suffix == ".py" else ["node"]
        self.command = [*interpreter, script, *arguments]
        self.reports = []
        self.lines_read = 0

    def arguments(self):
        return self.command

    def __enter__(self):
        self.launch()
        return self

    def __exit__(self, *_):
        # The driver of Chromium needs the chance to end the browser.
        self.terminate()
        self.await_exit()

    def events(self, kind):
        """The reports of this kind so far. Fails if the program has failed."""
        assert self.process.poll() in (None, 0), f"{self.folder.name} has failed:\n{self.tail()}"

        # The text after the last line break is incomplete.
        lines = self.log().split("\n")[:-1]
        self.reports += [json.loads(line) for line in lines[self.lines_read :] if line.startswith('{"event"')]
        self.lines_read = len(lines)
        return [report for report in self.reports if report["event"] == kind]
