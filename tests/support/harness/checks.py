"""Comparisons for code that `eventually` repeats, or that pytest does not rewrite."""

from .errors import Failure


def expect(what: str, actual: object, expected: object) -> None:
    """Fails unless both are equal. For lists, the error shows only the first difference."""
    if actual == expected:
        return

    if isinstance(actual, list) and isinstance(expected, list):
        common = min(len(actual), len(expected))
        at = next((index for index in range(common) if actual[index] != expected[index]), common)
        what = f"{what}, item {at} of {len(actual)} (expected {len(expected)})"
        actual, expected = actual[at : at + 2], expected[at : at + 2]
    raise Failure(f"{what}: {actual!r:.600} instead of {expected!r:.600}")
