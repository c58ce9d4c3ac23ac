"""The results of a load, as `bench/compare` and `bench/shared` save and show them."""

from typing import NamedTuple

# The default of `chronik bench`.
RECORD_BYTES = 1000
# By name. With `records`, the number of records written or read, `bench/compare` adds the costs per GB.
Figures = dict[str, float]


class Row(NamedTuple):
    text: str
    load: str
    figure: str = "mb_per_s"


def megabytes(records: float) -> float:
    return records * RECORD_BYTES / 1e6


def percentiles(times_ms: list[float]) -> Figures:
    ordered = sorted(times_ms)
    return {f"p{rank}_ms": ordered[len(ordered) * rank // 100] for rank in (50, 99)}
