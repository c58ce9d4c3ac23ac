"""The program under test opens the stored data of each release."""

from pathlib import Path

import pytest
from fixture import Fixture, fixtures_of
from fixture_check import check_fixture
from harness import releases
from harness.paths import program_under_test

# The newest fixtures take longest, so they start first.
FIXTURES = [
    pytest.param(fixture, id=fixture.name, marks=[] if fixture.is_in_quick_run else [pytest.mark.not_quick])
    for commit in reversed(releases.commits())
    for fixture in fixtures_of(commit)
]


@pytest.mark.parametrize("fixture", FIXTURES)
def test_fixture(fixture: Fixture, tmp_path: Path) -> None:
    check_fixture(fixture, program_under_test(), tmp_path)
