"""Polls `chronik cluster health`, which includes the faults of mirrors and of the store, for problems that the test has not caused."""

import json
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager

from harness import Failure
from sites import Site

POLL_S = 2
# A node measures its problems every five seconds. One counts when more than one measurement has shown it.
POLLS_OF_A_PROBLEM = 6
# Other programs on the machine can cause this problem, and then it is true.
MACHINE_KINDS = frozenset({"disk_stalled"})


class Watch(threading.Thread):
    def __init__(self, site: Site) -> None:
        super().__init__(daemon=True)
        self.site = site
        self.expected_kinds = MACHINE_KINDS
        self.false_problems: list[str] = []
        self.stopping = threading.Event()

    def check(self) -> None:
        if self.false_problems:
            raise Failure(f"the cluster {self.site.folder.name} reports a problem: {self.false_problems[0]}")
        if not self.is_alive() and not self.stopping.is_set():
            raise Failure(f"the health of the cluster {self.site.folder.name} could not be read")

    def await_health(self) -> None:
        self.site.await_output("a healthy cluster", ["cluster", "health"], lambda health: health["healthy"])

    @contextmanager
    def expecting(self, *kinds: str) -> Iterator[None]:
        """Permits these kinds of problems, which must end after the block."""
        before = self.expected_kinds
        self.expected_kinds = before.union(kinds)
        yield

        self.await_health()
        self.expected_kinds = before

    def stop(self) -> None:
        self.stopping.set()
        self.join()

    def run(self) -> None:
        polls: Counter[str] = Counter()
        while not self.stopping.wait(POLL_S):
            texts = self.unexpected_problems()
            polls = Counter({problem: polls[problem] + 1 for problem in texts})
            for problem, text in texts.items():
                if polls[problem] == POLLS_OF_A_PROBLEM:
                    self.false_problems.append(f"{problem}: {text}")

    def unexpected_problems(self) -> dict[str, str]:
        """The text of each problem, by its ID."""
        if not any(node.alive() for node in self.site.nodes):
            return {}

        # The short limit ends a command whose cluster the test has killed meanwhile.
        done = self.site.attempt("cluster", "health", "-f", "json", "--timeout", "3s")
        problems = json.loads(done.stdout or "{}").get("details", [])
        return {
            problem["id"]: self.explain(problem["text"], problem["command"])
            for problem in problems
            if problem["severity"] != "notice" and problem["kind"] not in self.expected_kinds
        }

    def explain(self, text: str, command: str | None) -> str:
        """Adds the output of the command that a problem recommends, if that only shows a status."""
        arguments = (command or "").split()[1:]
        if "status" not in arguments:
            return text
        return f"{text}\n{self.site.attempt(*arguments).stdout}"
