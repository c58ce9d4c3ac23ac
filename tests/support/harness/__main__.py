"""Installation of clients for shell scripts. In the folder `tests/support`: `python3 -m harness python java`."""

import argparse
import sys

from . import installation
from .errors import SetupError

CLIENTS = ["python", "java", "node", "go", "kcat", "kafka"]

parser = argparse.ArgumentParser(prog="python3 -m harness", description=__doc__)
parser.add_argument("clients", nargs="+", choices=CLIENTS)
try:
    for client in parser.parse_args().clients:
        getattr(installation, f"install_{client}")()
except SetupError as error:
    sys.exit(f"error: {error}")
