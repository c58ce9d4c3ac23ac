"""Each script prints its own checks. Its steps depend on each other, so it is one case."""

import subprocess


def test_check():
    subprocess.run(["./check.sh"], check=True)


def test_secure():
    subprocess.run(["./secure.sh"], check=True)
