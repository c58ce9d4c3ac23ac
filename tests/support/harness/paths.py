"""Locations of the repository, of the installed clients and of the program under test."""

import os
from pathlib import Path

from .errors import SetupError

TESTS = Path(__file__).resolve().parents[2]
REPOSITORY = TESTS.parent
CLIENTS = TESTS / "clients"
KAFKA_SH = CLIENTS / "kafka.sh"
CACHE = Path(os.environ.get("CLIENTS_CACHE", CLIENTS / ".cache")).absolute()
# The folder of tests/install.
TOOLS = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "chronik"


def program_under_test() -> Path:
    """`CHRONIK_BIN`, or the release build."""
    program = Path(os.environ.get("CHRONIK_BIN", REPOSITORY / "target/release/chronik-server")).absolute()
    if not program.exists():
        raise SetupError(f"{program} does not exist: `cargo build --release --bin chronik-server`, or set CHRONIK_BIN")
    return program
