"""The HTTP worker: runs in the clone and in a copy, and ends by Ctrl-C. tests/http checks its page."""

from pathlib import Path

from example import Example, by_job, expect_text


def test_http_worker(tmp_path: Path) -> None:
    example = Example("http-worker", tmp_path)
    expect_text(by_job(example.run()), by_job(example.documented))

    example.continue_in_copy()
    expect_text(by_job(example.run()), by_job(example.documented))

    example.command += " --page"
    example.interrupt_at("The page is at")
