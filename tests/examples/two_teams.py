"""The two teams: a run with its own broker, which it must not leave behind."""

from pathlib import Path

from example import Example, expect_text


def run(folder: Path) -> None:
    example = Example("two-teams", folder)
    expect_text(example.run(), example.documented)
