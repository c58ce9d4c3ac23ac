"""Each case runs a program in JavaScript, which prints its own tests."""

import os
import subprocess
from pathlib import Path

import pytest
from harness import OPTIONS

HERE = Path(__file__).parent
TASKS = {
    "images": ["images.js"],
    "recording": ["recording.js"],
    "scale": ["scale.js"],
    "scrapes": ["scale.js", "--scrapes"],
}
NODE_TEST = ["--import", "./unit/import-map.js", "--test", "--test-reporter=spec"]


def programs():
    """The arguments of `node`, by the name of the case."""
    if OPTIONS.task:
        return {OPTIONS.task: TASKS[OPTIONS.task]}

    in_browser = {path.name.removesuffix(".test.js"): [*NODE_TEST, path] for path in sorted(HERE.glob("*.test.js"))}
    return {"unit": [*NODE_TEST, *sorted(HERE.glob("unit/*.test.js"))], **in_browser}


def test_types():
    subprocess.run(["npx", "tsc", "--project", "."], check=True)


@pytest.mark.parametrize("name", programs())
def test_program(name):
    variables = {"QUICK": "1" if OPTIONS.quick else ""}
    subprocess.run(["node", *programs()[name]], env=os.environ | variables, check=True)
