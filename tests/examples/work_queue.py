"""The work queue: without a broker, and the same outcomes in the clone and in a copy."""

import re
from pathlib import Path

from example import DefaultBroker, Example, expect_text


def run(folder: Path) -> None:
    example = Example("work-queue", folder)
    example.expect_error("no broker listens")

    with DefaultBroker(folder / "broker"):
        expect_text(by_job(example.run()), by_job(example.documented))

        example.continue_in_copy()
        expect_text(by_job(example.run()), by_job(example.documented))


def by_job(output: str) -> str:
    """Only the lines of one job have a fixed sequence."""
    lines = sorted(output.splitlines(), key=lambda line: re.split("[ ,]", line)[0])
    return "\n".join(lines)
