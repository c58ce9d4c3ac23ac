"""The size and the duration of a case."""

import pytest
from fixture import Plan
from harness import OPTIONS


@pytest.fixture
def plan(layout, tmp_path):
    brokers = 3 if OPTIONS.long else 1
    return Plan(
        tmp_path,
        brokers=brokers,
        controllers=brokers if layout == "separate" else 0,
        age_s=60 * OPTIONS.minutes if OPTIONS.long else 0,
    )
