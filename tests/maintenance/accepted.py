"""The intentional differences, which the README lists with their reasons."""

import re
from pathlib import Path

from compare import Difference

PAGE = Path(__file__).with_name("README.md")


def matches(pattern: str, text: str) -> bool:
    return re.fullmatch(re.escape(pattern).replace(r"\*", ".*"), text) is not None


class AcceptedDifferences:
    """`unused` has the lines that no difference has matched yet, in the scenarios of `compared`."""

    def __init__(self) -> None:
        self.lines = [line for line in PAGE.read_text().splitlines() if line.startswith("- `")]
        self.unused = set(self.lines)
        self.compared: set[str] = set()

    def accepts(self, scenario: str, step: str, difference: Difference) -> bool:
        texts = [scenario, step, difference.field, difference.kafka, difference.chronik]
        for line in self.lines:
            patterns = re.findall("`([^`]*)`", line)
            if all(matches(pattern, text) for pattern, text in zip(patterns, texts, strict=True)):
                self.unused.discard(line)
                return True
        return False
