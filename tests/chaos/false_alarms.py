#!/usr/bin/env python3
"""No broker is fenced and no write fails under full load, while processes are paused and disks stall."""

from harness import launcher


def add_options(parser):
    parser.add_argument("--minutes", type=int, default=60)
    # The run searches for new faults, so it takes a new seed.
    parser.set_defaults(long=True)


launcher.main(__doc__, add_options=add_options, paths=["test_false_alarms.py"], pytest_arguments=["-s"])
