"""Machines for the commands of a guide: each has its own network, `/etc`, `/var/lib` and home.

The programs in `stand_ins` replace those that need real machines. The driver must run in a private network, and moves
to a private mount namespace, in which `/etc/hosts` names the machines.
"""

import os
import shutil
import subprocess
from pathlib import Path

from harness import REPOSITORY
from harness.hosts import NETWORK, Host
from harness.installation import command
from harness.paths import program_under_test
from harness.waiting import await_state

STAND_INS = Path(__file__).parent / "stand_ins"
MACHINES_MAX = 4

# The service is not root, so it reaches neither the build nor the folder of the test.
PREPARE = """
mount --bind "$FOLDER/etc" /etc
mount --bind "$FOLDER/state" /var/lib
mount -t tmpfs -o mode=755 none /mnt
touch /mnt/chronik
mount --bind "$PROGRAM" /mnt/chronik
touch "$FOLDER/ready"
sleep infinity
"""


def name_machines(folder: Path) -> None:
    os.unshare(os.CLONE_NEWNS)
    command(["mount", "--make-rprivate", "/"])
    names = (f"{NETWORK}.{number} kafka-{number} kafka-{number}.example\n" for number in range(1, MACHINES_MAX + 1))
    (folder / "hosts").write_text("127.0.0.1 localhost\n" + "".join(names))
    command(["mount", "--bind", folder / "hosts", "/etc/hosts"])


def variables(folder: Path) -> dict[str, str]:
    """The environment of the administrator's shell."""
    (folder / "bin").mkdir()
    (folder / "bin/chronik").symlink_to(program_under_test())
    path = f"{STAND_INS}:{folder / 'bin'}:{os.environ['PATH']}"
    return {"PATH": path, "HOME": str(folder), "MACHINES": str(folder), "REPOSITORY": str(REPOSITORY)}


class Machine:
    def __init__(self, folder: Path, number: int) -> None:
        self.name = f"kafka-{number}"
        self.folder = folder / self.name
        self.host = Host(number)
        for part in ("home", "state"):
            (self.folder / part).mkdir(parents=True)
        shutil.copytree("/etc", self.folder / "etc", symlinks=True)

        # With the first process of its own PID namespace, the service ends too.
        namespaces = ["unshare", "--mount", "--pid", "--mount-proc", "--kill-child"]
        self.holder = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", *self.host.enter(), *namespaces, "sh", "-ec", PREPARE],
            env=os.environ | {"FOLDER": str(self.folder), "PROGRAM": str(program_under_test())},
        )
        await_state(f"the files of {self.name}", (self.folder / "ready").exists, 30)
        first_process = Path(f"/proc/{self.holder.pid}/task/{self.holder.pid}/children").read_text()
        (self.folder / "pid").write_text(first_process.strip())

    def close(self) -> None:
        self.holder.kill()
        self.holder.wait()
        self.host.close()
