"""The two teams: runs in the clone and in a copy, whose own broker must not remain."""

from pathlib import Path

from example import Example, expect_text


def run(folder: Path) -> None:
    example = Example("two-teams", folder)
    expect_text(example.run(), example.documented)

    example.continue_in_copy()
    expect_text(example.run(), example.documented)
