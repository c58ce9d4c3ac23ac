"""Repeated process crashes (kill -9) under load of real clients.

This test detects acknowledgements before the write, lost or duplicated records after recovery, lost producer state, and clients that do not
reconnect. It does not detect missing syncs, because the page cache survives a process crash; powercut.py does.
"""

import time

from cycles import Cycles
from harness.disks import Workspace


class Kill:
    KINDS = ("kill", "kill", "kill-in-recovery", "kill-after-flush", "stop")

    def prepared(self, run):
        pass

    def strike(self, run, number):
        kind = self.KINDS[number % len(self.KINDS)]
        if kind == "kill-after-flush":
            run.flush()
        run.struck(kind)
        if kind == "stop":
            run.broker.stop()
        else:
            run.broker.kill()
        if kind == "kill-in-recovery":
            run.broker.launch()
            time.sleep(run.random.uniform(0, 0.25))
            run.broker.kill()
        run.restart()


def run(plan):
    with Workspace("kill9") as workspace:
        return Cycles(plan, workspace, workspace.dir / "data", Kill()).run()
