"""The cases of `add-release`: a release writes each of its fixtures, and opens it again."""

from pathlib import Path

import pytest
from fixture import Fixture, fixtures_of
from fixture_check import check_fixture
from fixture_contents import write_fixture
from harness import OPTIONS, releases

COMMIT = releases.resolve(OPTIONS.commit)


@pytest.mark.parametrize("fixture", fixtures_of(COMMIT), ids=lambda fixture: fixture.name)
def test_new_fixture(fixture: Fixture, tmp_path: Path) -> None:
    program = releases.program(COMMIT)
    write_fixture(fixture, program, tmp_path / "written")
    check_fixture(fixture, program, tmp_path / "checked", finish=False)
