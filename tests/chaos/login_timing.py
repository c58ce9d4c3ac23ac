"""Response times of logins: an unknown user must take as long as a known user with a wrong password, and get the same error.

Attempts come in pairs, in random order, so that load on the machine affects both users alike. Pairs are added until the confidence
interval of the median difference is inside or outside the tolerance. Load only prolongs this; a run without a result fails.
"""

import base64
import math
import random
import struct
import time

from brokers import Chronik
from hostile_client import require
from hostile_logins import LOGIN_FAILED, SASL_AUTHENTICATE, SASL_HANDSHAKE, USERS
from harness import wire
from harness.disks import Workspace

KNOWN, UNKNOWN = "alice", "carol"
SCRAM = "SCRAM-SHA-512"
DELAY_MS = 5
PAIRS_PER_ROUND = 200
TIMEOUT_S = 300
# Half the width of the interval, in standard deviations: a wrong result in less than one of a million rounds.
DEVIATIONS = 5
SETTINGS = {
    "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms": f"PLAIN,{SCRAM}",
    "listener.name.plaintext.plain.sasl.jaas.config": USERS, "bootstrap.scram.credentials": f"{SCRAM}=[name={KNOWN},password=secret]",
    "connection.failed.authentication.delay.ms": DELAY_MS,
}


def authenticate(connection, message, expected_error):
    """Returns the microseconds until the response, and the response after its error code."""
    began = time.perf_counter()
    response = connection.ask(SASL_AUTHENTICATE, 0, wire.frame(message.encode()))
    micros = (time.perf_counter() - began) * 1e6
    require(struct.unpack_from(">h", response) == (expected_error,), f"the response to {message!r} is {response}")
    require(not expected_error or micros >= DELAY_MS * 1000, f"{message!r} failed after only {micros:.0f} µs")
    return micros, response[2:]


def begin_scram(connection, user):
    micros, response = authenticate(connection, f"n,,n={user},r=nonce", wire.NO_ERROR)
    nonce, _salt, iterations = response[response.index(b"r="):].decode().split(",")
    return micros, nonce, iterations


def scram_challenge(connection, user):
    micros, _, iterations = begin_scram(connection, user)
    return micros, iterations


def scram_failure(connection, user):
    _, nonce, _ = begin_scram(connection, user)
    return authenticate(connection, f"c=biws,{nonce},p={base64.b64encode(bytes(64)).decode()}", LOGIN_FAILED)


def plain_failure(connection, user):
    return authenticate(connection, f"\0{user}\0wrong", LOGIN_FAILED)


# Mechanism, step, and tolerance in microseconds. The timer of delayed responses has a resolution of a millisecond.
CASES = [(SCRAM, scram_challenge, 10), (SCRAM, scram_failure, 200), ("PLAIN", plain_failure, 200)]


def difference(port, mechanism, step):
    micros, responses = {}, {}
    for user in random.sample([KNOWN, UNKNOWN], 2):
        with wire.Connection(port) as connection:
            connection.ask(SASL_HANDSHAKE, 1, wire.string(mechanism))
            micros[user], responses[user] = step(connection, user)
    require(responses[KNOWN] == responses[UNKNOWN], f"the responses differ: {responses}")
    return micros[UNKNOWN] - micros[KNOWN]


def compare(port, mechanism, step, tolerance):
    differences, deadline = [], time.monotonic() + TIMEOUT_S
    while True:
        differences = sorted(differences + [difference(port, mechanism, step) for _ in range(PAIRS_PER_ROUND)])
        # The number of differences below the true median is binomial, whatever their distribution.
        rank = int(len(differences) - DEVIATIONS * math.sqrt(len(differences))) // 2
        low, high = differences[rank], differences[-1 - rank]
        summary = f"{step.__name__}: an unknown user takes {low:+.1f} to {high:+.1f} µs longer ({len(differences)} pairs, tolerance {tolerance} µs)"
        if -tolerance <= low and high <= tolerance:
            return summary
        require(low <= tolerance and -tolerance <= high, summary)
        require(time.monotonic() < deadline, f"no result in {TIMEOUT_S} s; {summary}")


def require_known_user(broker):
    """Without it, the test could compare two unknown users."""
    from confluent_kafka.admin import AdminClient
    for mechanism in "PLAIN", SCRAM:
        AdminClient({"bootstrap.servers": broker.bootstrap, "security.protocol": "sasl_plaintext", "sasl.mechanism": mechanism,
                     "sasl.username": KNOWN, "sasl.password": "secret"}).list_topics(timeout=60)


def run(seed):
    random.seed(seed)
    with Workspace("timing") as workspace, Chronik(workspace.dir / "broker", workspace.dir / "data", SETTINGS) as broker:
        broker.start()
        require_known_user(broker)
        for case in CASES:
            print(compare(broker.port, *case), flush=True)
