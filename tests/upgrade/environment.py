"""The Python environment and the network in which the scripts of this folder run."""

import os
import sys
from collections.abc import Callable
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parent.parent / name) for name in ("clients", "chaos")]


def run(main: Callable[[], int]) -> None:
    """Runs `main` with the clients of tests/clients/python/requirements.txt, and exits with its result."""
    from runner.common import SetupError
    from runner.suites import PYTHON, install_python

    try:
        install_python()
        if Path(sys.prefix).resolve() != PYTHON.parent.parent.resolve():
            os.execv(PYTHON, [PYTHON, "-B", *sys.argv])
        sys.exit(main())
    except SetupError as error:
        sys.exit(f"{Path(sys.argv[0]).name}: {error}")


def isolate_network() -> None:
    """Enters a private network if that is permitted. Downloads must come first."""
    from hosts import enter_private_network
    from runner.common import SetupError

    try:
        enter_private_network()
    except SetupError as error:
        print(f"using the loopback interface of this machine: {error}", flush=True)
