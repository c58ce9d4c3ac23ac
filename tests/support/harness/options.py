"""The flags that all suites take."""

import argparse
import random
from collections.abc import Callable, Sequence

from .targets import TARGETS

FIXED_SEED = 0
# The flags of this run. `parse` sets them before pytest imports the cases.
OPTIONS = argparse.Namespace(quick=False, long=False, keep=False, seed=FIXED_SEED, test=[], target=[], jobs=1)


def choose_seed(given: int | None, is_long: bool) -> int:
    """A short run checks a change, so it repeats its choices. A long run searches for new faults."""
    if given is not None:
        return given
    return random.randrange(10**6) if is_long else FIXED_SEED


def parse(
    description: str | None,
    targets: Sequence[str],
    jobs: int | None,
    add_options: Callable[[argparse.ArgumentParser], object] | None,
) -> list[str]:
    """Sets `OPTIONS`, and returns the other arguments."""
    parser = argparse.ArgumentParser(
        description=description,
        epilog="Other arguments go to pytest, for example -x, -s or --durations=10.\n"
        "The last line is `N passed, N failed`.",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,
    )
    parser.add_argument("--list", action="store_true", help="print the selected cases, and stop")
    parser.add_argument(
        "--test",
        action="append",
        default=[],
        metavar="NAME",
        help="only the cases with this name, or else with this text in their name; may be repeated",
    )
    length = parser.add_mutually_exclusive_group()
    length.add_argument(
        "--quick", action="store_true", help="omit the slower cases, if the suite has a quick selection"
    )
    length.add_argument("--long", action="store_true", help="also the long cases, and more rounds of the others")
    parser.add_argument("--seed", type=int, help=f"of random choices (default: {FIXED_SEED}, or a new one with --long)")
    parser.add_argument("--keep", action="store_true", help="keep logs and data also if all cases pass")
    parser.add_argument("--install-only", action="store_true", help="install what the cases need, and stop")
    if targets:
        default = " and ".join(targets)
        parser.add_argument("--target", action="append", choices=TARGETS, help=f"may be repeated (default: {default})")
    if jobs:
        parser.add_argument("--jobs", type=int, default=jobs, help="the number of cases that run at once")
    if add_options:
        add_options(parser)

    options, others = parser.parse_known_args()
    options.seed = choose_seed(options.seed, options.long)
    options.target = getattr(options, "target", None) or list(targets)
    vars(OPTIONS).update(vars(options))
    return others
