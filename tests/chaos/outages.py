#!/usr/bin/env python3
"""The table of outages: in each, all tools name the cause, an alert fires, and all clear afterwards.

Each row has three nodes in a private network. Rows run side by side, with a generous deadline. With --long they run
one at a time, each place must name the cause within 15 s, and the row that needs the previous release runs too.
"""

from harness import OPTIONS, installation, launcher, releases


def add_options(parser):
    parser.add_argument("--full", dest="long", action="store_true", help="the same as --long")


def prepare():
    installation.need("promtool", "`tests/install promtool`")
    if OPTIONS.long:
        OPTIONS.jobs = 1
        releases.program(releases.commits()[-1])


launcher.main(
    __doc__, install=prepare, add_options=add_options, jobs=7, paths=["test_outages.py"], pytest_arguments=["-rfEsP"]
)
