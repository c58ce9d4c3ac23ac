"""Random values for the tests of types."""

from datetime import UTC, datetime
from decimal import Decimal


def instant(random):
    """In whole milliseconds, also before 1970."""
    return datetime.fromtimestamp(random.randrange(-(10**9), 4 * 10**9), UTC).replace(
        microsecond=random.randrange(1000) * 1000
    )


def integer(random, n, bits):
    """The first two are the limits."""
    return (
        [2 ** (bits - 1) - 1, -(2 ** (bits - 1)), 7][n]
        if n < 3
        else random.randrange(-(2 ** (bits - 1)), 2 ** (bits - 1))
    )


def decimal(random, n, precision):
    limit = 10**precision - 1
    return Decimal(f"{[limit, -limit, 125, -1][n] if n < 4 else random.randint(-limit, limit)}e-2")
