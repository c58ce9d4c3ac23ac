"""The programs `chronik` and `chronik-bench`: their paths, their build, the settings of the first, and the output of the second."""

import argparse
import os
import pathlib
import re
import subprocess
import sys

from harness import REPOSITORY

BUILT = REPOSITORY / "target/release/chronik"
# CHRONIK_BIN selects another program, with chronik-bench beside it.
SERVER = pathlib.Path(os.environ.get("CHRONIK_BIN", BUILT)).absolute()
BENCH = next((path for path in [SERVER.with_name("chronik-bench")] if path.exists()), BUILT.with_name("chronik-bench"))
# The harness runs the program that this variable names.
os.environ["CHRONIK_BIN"] = str(SERVER)


def build(with_bench: bool = True) -> None:
    if SERVER != BUILT:
        return
    targets = ["--bin", "chronik", "-p", "chronik-server"]
    if with_bench:
        targets += ["--bin", "chronik-bench", "-p", "chronik-bench"]
    subprocess.run(["cargo", "build", "--quiet", "--release", *targets], cwd=REPOSITORY, check=True)


def parse_settings(parser: argparse.ArgumentParser, arguments: list[str]) -> dict[str, str]:
    """The values of the option `--set`."""
    for argument in arguments:
        if "=" not in argument:
            parser.error(f"--set needs KEY=VALUE, not {argument}")
    return dict(argument.split("=", 1) for argument in arguments)


def bench(*arguments: object) -> str:
    done = subprocess.run([str(BENCH), *map(str, arguments)], capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"chronik-bench {' '.join(map(str, arguments))}: {done.stderr}{done.stdout}")
    return done.stdout


def number(text: str, pattern: str) -> float:
    found = re.search(pattern, text)
    if not found:
        sys.exit(f"no {pattern!r} in {text!r}")
    return float(found[1].replace(",", ""))
