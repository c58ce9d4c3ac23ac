"""The checks of history.py detect each kind of fault in a made-up history, and accept the histories that only resemble one."""

from history import SESSION_TIMEOUT_S, ConsumerHistory, ShareHistory
from runner.common import Failure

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


def run(environment):
    for number, (events, seconds, is_correct) in enumerate(CONSUMERS):
        history = ConsumerHistory(environment.dir / f"consumer-{number}", clock=lambda: 0)
        history.fault_at -= seconds
        expect(history, events, is_correct)
    for number, (events, is_correct) in enumerate(SHARES):
        expect(ShareHistory(environment.dir / f"share-{number}"), events, is_correct)


def expect(history, events, is_correct):
    for event in events.split(", "):
        history.append(event)
    try:
        history.update()
    except Failure:
        if is_correct:
            raise
    else:
        if not is_correct:
            raise Failure(f"no fault was found in: {events}")
