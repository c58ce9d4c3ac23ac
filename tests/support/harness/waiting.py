"""Waiting for a state, with a deadline."""

import time
from collections.abc import Callable
from typing import Literal

from .errors import Failure, Late


def await_state[T](
    what: str | Callable[[], object],
    condition: Callable[[], T | Literal[False] | None],
    timeout_s: float,
    every_s: float = 0.01,
) -> T:
    """Returns the first true value of `condition()`. A function as `what` describes the state after the deadline."""
    deadline = time.monotonic() + timeout_s
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise Late(f"{what() if callable(what) else what}: not within {timeout_s} s")
        time.sleep(every_s)
    return value


def eventually(check: Callable[[], object], timeout_s: float = 90, every_s: float = 0.25) -> None:
    """Repeats `check()` until it raises no `Failure`. After the deadline, the error has the text of the last one."""
    failures = []

    def passes() -> bool:
        try:
            check()
        except Failure as failure:
            failures.append(failure)
            return False
        return True

    await_state(lambda: failures[-1], passes, timeout_s, every_s)
