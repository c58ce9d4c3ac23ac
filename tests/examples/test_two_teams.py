"""The two teams: runs in the clone and in a copy, whose own broker must not remain."""

from pathlib import Path

from example import Example, expect_text


def test_two_teams(tmp_path: Path) -> None:
    example = Example("two-teams", tmp_path)
    expect_text(example.run(), example.documented)

    example.continue_in_copy()
    expect_text(example.run(), example.documented)
