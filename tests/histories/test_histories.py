"""One run writes and checks all selected histories together. Each case reports its checks from that run as subtests."""

import os
from functools import partial

import pytest
import scripted
import seeded
from harness import OPTIONS
from readers import CLIENTS
from stages import LOG_OUTPUT, Run

SEEDS = 12
LONG_SEEDS = 60


def all_histories():
    count = OPTIONS.seeds
    if count is None:
        count = LONG_SEEDS if OPTIONS.long else SEEDS

    histories = {history.__name__: history for history in scripted.HISTORIES}
    seeds = range(OPTIONS.seed, OPTIONS.seed + count)
    return histories | {seeded.name(seed): partial(seeded.write, seed) for seed in seeds}


def client_names():
    names = [client.name for client in CLIENTS]
    if unknown := set(OPTIONS.clients or []) - set(names):
        raise pytest.UsageError(f"there is no client {unknown.pop()}; the clients are: {', '.join(names)}")
    return names if OPTIONS.clients is None else OPTIONS.clients


HISTORIES = all_histories()


def selected(session, parameter):
    """The values of a parameter in the selected cases."""
    return [item.callspec.params[parameter] for item in session.items if parameter in item.fixturenames]


@pytest.fixture(scope="session")
def results(request, tmp_path_factory):
    """If only clients are selected, they read all histories."""
    histories = {name: HISTORIES[name] for name in selected(request.session, "history")} or HISTORIES
    clients = [client for client in CLIENTS if client.name in selected(request.session, "client")]
    # Kafka does too little here to gain from the optimizing compiler.
    os.environ.setdefault("KAFKA_HEAP_OPTS", "-Xmx512m -XX:TieredStopAtLevel=1")

    run = Run(tmp_path_factory.mktemp("clusters"), clients, long=OPTIONS.long)
    run.run(histories)
    return run.results


def report(checks, subtests):
    assert checks, "no check has run"
    for name, failure in checks:
        with subtests.test(name):
            if failure:
                pytest.fail(str(failure), pytrace=False)


@pytest.mark.parametrize("history", HISTORIES)
def test_history(history, results, subtests):
    report(results.checks[history], subtests)


if client_names():

    @pytest.mark.parametrize("client", client_names())
    def test_client(client, results, subtests):
        report(results.checks[client], subtests)


def test_log_output(results, subtests):
    report(results.checks[LOG_OUTPUT], subtests)
