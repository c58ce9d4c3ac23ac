"""The work queue: without a broker, and the same outcomes in the clone and in a copy."""

from pathlib import Path

from example import DefaultBroker, Example, by_job, expect_text


def test_work_queue(tmp_path: Path) -> None:
    example = Example("work-queue", tmp_path)
    example.expect_error("no broker listens")

    with DefaultBroker(tmp_path / "broker"):
        expect_text(by_job(example.run()), by_job(example.documented))

        example.continue_in_copy()
        expect_text(by_job(example.run()), by_job(example.documented))
