"""Each case runs with brokers that are also the controllers, and with separate controllers."""

import pytest


def layouts(quick: str | None = None) -> pytest.MarkDecorator:
    """`--quick` runs the case only with the layout `quick`."""
    cases = [
        pytest.param(layout, marks=[] if layout == quick else [pytest.mark.not_quick])
        for layout in ("combined", "separate")
    ]
    return pytest.mark.parametrize("layout", cases)
