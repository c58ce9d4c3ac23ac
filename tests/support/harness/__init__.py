"""Shared code of the Python suites and the benchmarks. tests/README.md describes its modules.

The names below need only the standard library, so a `run` script can import them before it enters a virtual environment.
"""

from .checks import expect
from .cluster import Cluster
from .errors import Failure, Late, NotStarted, SetupError
from .installation import command
from .kafka import KafkaNode
from .node import Node
from .options import OPTIONS
from .paths import CACHE, REPOSITORY
from .process import Process, free_ports
from .waiting import await_state, eventually

__all__ = [
    "CACHE",
    "OPTIONS",
    "REPOSITORY",
    "Cluster",
    "Failure",
    "KafkaNode",
    "Late",
    "Node",
    "NotStarted",
    "Process",
    "SetupError",
    "await_state",
    "command",
    "eventually",
    "expect",
    "free_ports",
]
