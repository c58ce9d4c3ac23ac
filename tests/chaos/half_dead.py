#!/usr/bin/env python3
"""Writes continue while a node is half dead: its disk hangs, fails or is slow, or only some of its links work.

Each case has three nodes with the default timeouts in a private network. `bench/outages.py` measures the interruptions.
"""

from harness import launcher


def add_options(parser):
    parser.add_argument("--only", dest="test", action="append", help="the same as --test")


launcher.main(__doc__, add_options=add_options, jobs=3, paths=["test_half_dead.py"], pytest_arguments=["-rfEsP"])
