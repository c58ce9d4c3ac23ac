"""The parts `wheel`, `cargo` and `deb` of `run`."""

import subprocess
from pathlib import Path

import pytest
from harness import OPTIONS


@pytest.mark.parametrize("part", [OPTIONS.part])
def test_installation(part):
    subprocess.run([Path(__file__).with_name("installations.sh"), part], env=OPTIONS.build_environment, check=True)
