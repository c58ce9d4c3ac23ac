"""The HTTP worker: runs in the clone and in a copy, and ends by Ctrl-C. tests/http checks its page."""

from pathlib import Path

from example import Example, expect_text
from work_queue import by_job


def run(folder: Path) -> None:
    example = Example("http-worker", folder)
    expect_text(by_job(example.run()), by_job(example.documented))

    example.continue_in_copy()
    expect_text(by_job(example.run()), by_job(example.documented))

    example.command += " --page"
    example.interrupt_at("The page is at")
