"""Variables that shift the clock of a node, with libfaketime."""

from pathlib import Path

from .errors import SetupError

HOUR_S = 3600


def shifted_clock(*, hours: int = 0, seconds: int = 0) -> dict[str, str]:
    """The clock runs on from the shifted time. The monotonic clock does not change."""
    library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
    if library is None:
        raise SetupError("libfaketime is not installed: `tests/install faketime`")

    offset_s = hours * HOUR_S + seconds
    if not offset_s:
        return {}
    return {"LD_PRELOAD": str(library), "FAKETIME": f"{offset_s:+}", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
