"""The pytest plugin of `--jobs`: runs several cases at once, each in a process of its own.

Unlike a worker of pytest-xdist, such a process can enter namespaces without an effect on later cases.
The cases share no fixture.
"""

import ctypes
import multiprocessing
import os
import signal
import sys
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess
from typing import Any

import pytest

PR_SET_PDEATHSIG = 1
# A forked process has the collected cases and the flags.
FORK = multiprocessing.get_context("fork")


class Recorder:
    def __init__(self, config: pytest.Config) -> None:
        self.config = config
        self.reports: list[dict[str, Any]] = []

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.reports.append(self.config.hook.pytest_report_to_serializable(config=self.config, report=report))


def run_in_child(item: pytest.Item, results: Connection) -> None:
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)

    # Only the parent prints, and each child needs its own files for the captured output.
    capture: Any = item.config.pluginmanager.get_plugin("capturemanager")
    capture.stop_global_capturing()
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    capture.start_global_capturing()

    recorder = Recorder(item.config)
    item.config.pluginmanager.register(recorder)
    item.ihook.pytest_runtest_protocol(item=item, nextitem=None)
    results.send(recorder.reports)


def log_reports(item: pytest.Item, results: Connection) -> None:
    config = item.config
    try:
        reports = [config.hook.pytest_report_from_serializable(config=config, data=data) for data in results.recv()]
    except EOFError:
        reason = "the process of this case ended without a result"
        reports = [pytest.TestReport(item.nodeid, item.location, {}, "failed", reason, "call")]

    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)


class Parallel:
    def __init__(self, jobs: int) -> None:
        self.jobs = jobs

    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        # pytest's own loop reports errors of the collection.
        if session.testsfailed or session.config.option.collectonly:
            return None

        # The first use of the temporary folder empties it, so that use must not be in a child.
        session.config._tmp_path_factory.getbasetemp()  # type: ignore[attr-defined]

        waiting = list(session.items)
        running: dict[Connection, tuple[pytest.Item, BaseProcess]] = {}
        while running or (waiting and not session.shouldfail):
            if waiting and len(running) < self.jobs and not session.shouldfail:
                item = waiting.pop(0)
                receiver, sender = FORK.Pipe(duplex=False)
                child: BaseProcess = FORK.Process(target=run_in_child, args=(item, sender))
                child.start()
                sender.close()
                running[receiver] = (item, child)
                continue

            ready = wait(list(running))
            for receiver in [one for one in running if one in ready]:
                item, child = running.pop(receiver)
                log_reports(item, receiver)
                child.join()
        return True
