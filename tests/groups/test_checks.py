"""The checks of `harness.group_history` detect each kind of fault in a made-up history, and accept the histories that only resemble one."""

import pytest
from harness import Failure
from harness.group_history import SESSION_TIMEOUT_S, ConsumerHistory, ShareHistory

# Events, seconds since the last fault, and whether the history is correct.
CONSUMERS = [
    ("a assigned 0, a read 0 0, a read 0 1, a committed 0 1, a revoked 0, b assigned 0, b read 0 1", 0, True),
    ("a assigned 0, a ended, b assigned 0", 0, True),
    ("a assigned 0, b assigned 0, b read 0 0, a revoked 0", 0, True),
    ("a assigned 0, a read 0 0, b assigned 0, b read 0 0, a lost 0", SESSION_TIMEOUT_S, True),
    ("a assigned 0, a read 0 0, b assigned 0, b read 0 0, a lost 0", 0, False),
    ("a assigned 0, a read 0 0, b assigned 0, a revoked 0, b read 0 0", SESSION_TIMEOUT_S, False),
    ("a assigned 0, a read 0 0, b assigned 0, b read 0 0, a ended", SESSION_TIMEOUT_S, False),
    ("a assigned 0, a read 0 0, a read 0 2", 0, False),
    ("a assigned 0, a read 0 0, a committed 0 1, a ended, b assigned 0, b read 0 0", 0, False),
]
SHARES = [
    ("a read 0 0 1, b read 0 0 2, b accepted 0 0, a released 0 0", True),
    ("a read 0 0 1, a accepted 0 0, b read 0 0 1", True),
    ("a read 0 0 1, a accepted 0 0, b read 0 0 1, b released 0 0", False),
    ("a read 0 0 1, b read 0 0 1, a accepted 0 0, b rejected 0 0", False),
]


@pytest.mark.parametrize(("events", "seconds", "is_correct"), CONSUMERS, ids=range(len(CONSUMERS)))
def test_consumer_history(tmp_path, events, seconds, is_correct):
    history = ConsumerHistory(tmp_path / "group", clock=lambda: 0)
    history.fault_at -= seconds
    expect(history, events, is_correct)


@pytest.mark.parametrize(("events", "is_correct"), SHARES, ids=range(len(SHARES)))
def test_share_history(tmp_path, events, is_correct):
    expect(ShareHistory(tmp_path / "group"), events, is_correct)


def expect(history, events, is_correct):
    for event in events.split(", "):
        history.append(event)

    if is_correct:
        history.update()
    else:
        with pytest.raises(Failure):
            history.update()
