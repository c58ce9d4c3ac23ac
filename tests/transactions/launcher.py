"""The command line of a suite whose tests are modules beside its `run` script."""

import argparse
import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent.parent / "clients"))

from runner.broker import TARGETS
from runner.common import SetupError, choose_seed
from runner.suites import PYTHON, install_python


def parse(description, tests, targets):
    parser = argparse.ArgumentParser(
        prog="run", description=description, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--target", action="append", choices=TARGETS, help=f"may be repeated (default: {' and '.join(targets)})"
    )
    parser.add_argument("--test", action="append", choices=tests, help="may be repeated (default: all)")
    parser.add_argument("--long", action="store_true", help="many faults of each kind")
    parser.add_argument("--seed", type=int, help="of the order of the faults (default: fixed, or random with --long)")
    parser.add_argument("--keep", action="store_true", help="keep logs and data")
    options = parser.parse_args()
    options.target, options.test = options.target or targets, options.test or tests
    options.seed = choose_seed(options.seed, options.long)
    return options


def enter_python_with_clients():
    """The clients of tests/clients/python/requirements.txt."""
    install_python()
    if Path(sys.prefix).resolve() != PYTHON.parent.parent.resolve():
        os.execv(PYTHON, [PYTHON, "-B", *sys.argv])


def launch(description, tests, targets, install):
    """`install` gets the options, and installs the programs of the tests."""
    options = parse(description, tests, targets)
    try:
        enter_python_with_clients()
        install(options)
        from suite import main

        sys.exit(main(options))
    except SetupError as error:
        sys.exit(f"run: {error}")
