"""Containers without an engine: the files of the image over those of this system, in namespaces and a control group."""

import os
import re
import shlex
import signal
import subprocess
import uuid
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Self

from .installation import command
from .paths import REPOSITORY, program_under_test
from .waiting import await_state

TIMEOUT_S = 60
DOCKERFILE = (REPOSITORY / "packaging/Dockerfile").read_text()
ENVIRONMENT = {
    "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/",
    **dict(re.findall(r"^ENV (\w+)=(.*)", DOCKERFILE, re.MULTILINE)),
}
# Arguments: a folder, the lower layers, and a command that runs in that folder before the root changes.
MOUNT_ROOT = """
cd "$1"; mkdir -p upper work root
mount -t overlay -o "lowerdir=$2,upperdir=upper,workdir=work" none root
mount --rbind /dev root/dev; mount --rbind /sys root/sys; mount -t proc none root/proc
eval "$3"; shift 3; exec "$@"
"""

# Many conditions start processes in a container.
until = partial(await_state, timeout_s=TIMEOUT_S, every_s=0.2)


def in_root(folder: Path, layers: str, preparation: str, *words: str) -> list[str]:
    folder.mkdir()
    unshare = ["unshare", "--mount", "--pid", "--fork", "--kill-child"]
    return [*unshare, "bash", "-ec", MOUNT_ROOT, "bash", str(folder), layers, preparation, *words]


@contextmanager
def storage(folder: Path) -> Iterator[Path]:
    """A filesystem for containers and volumes, with the files of the image.

    An overlay cannot have a layer inside another one, so the layers need a filesystem of their own.
    """
    folder.mkdir(exist_ok=True)
    command(["mount", "-t", "tmpfs", "none", folder])
    try:
        copy = shlex.join(["cp", "-r", str(REPOSITORY / "packaging/image"), "root/tmp/chronik-image"])
        install = "sed -i '/:x:1000:/d' /etc/passwd /etc/group; /tmp/chronik-image/install; touch /usr/bin/chronik"
        command(in_root(folder / "image", "/", copy, "chroot", "root", "sh", "-ec", install))
        yield folder
    finally:
        command(["umount", "--lazy", folder])


class Container:
    """`work` is a `storage`. `volumes` are folders by their path in the container. `pid` is its first process."""

    def __init__(
        self,
        work: Path,
        *words: str,
        volumes: Mapping[str, Path] | None = None,
        variables: Mapping[str, str] | None = None,
        user: str = "1000:1000",
        memory_mb: int | None = None,
        before: str = "true",
        entrypoint: str = "chronik-entrypoint",
    ) -> None:
        self.folder, self.user = work / uuid.uuid4().hex, user
        self.environment = ENVIRONMENT | dict(variables or {})
        binds = {"/usr/bin/chronik": program_under_test(), **(volumes or {})}
        steps = [
            f"[ -e root{place} ] || mkdir -p root{place}; mount --bind {shlex.quote(str(source))} root{place}"
            for place, source in binds.items()
        ]
        self.group = memory_group(memory_mb) if memory_mb else None
        steps += [before, *([f"echo 0 >{self.group}/cgroup.procs"] if self.group else [])]
        start = [
            "chroot",
            f"--userspec={user}",
            "root",
            "env",
            "-C",
            "/var/lib/chronik",
            entrypoint,
            *(words or ["start"]),
        ]
        arguments = in_root(self.folder, f"{work}/image/upper:/", "; ".join(steps), *start)
        with (self.folder / "out").open("w") as out, (self.folder / "error").open("w") as error:
            self.process = subprocess.Popen(
                arguments, env=self.environment, stdin=subprocess.PIPE, stdout=out, stderr=error
            )
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        self.pid = int(await_state("the first process", children.read_text, TIMEOUT_S))

    def output(self) -> str:
        return (self.folder / "out").read_text()

    def log(self) -> str:
        return self.output() + (self.folder / "error").read_text()

    def run(self, script: str, code: int | None = 0, timeout: float = TIMEOUT_S) -> Any:
        """As `docker exec`. Returns the standard output; with another code than 0, also the errors.

        With the code None, it accepts each one, and returns the completed process.
        """
        await_state(self.log, Path(f"/proc/{self.pid}/root/var/lib/chronik").exists, TIMEOUT_S)
        user, group = self.user.split(":")
        enter = ["nsenter", "-t", str(self.pid), "--mount", "--pid", "--root", "--wd", "-S", user, "-G", group]
        done = subprocess.run(
            [*enter, "bash", "-c", script],
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=timeout,
            check=False,
        )
        assert code in (None, done.returncode), f"{script}: {done.returncode}\n{done.stdout}{done.stderr}\n{self.log()}"
        return done if code is None else done.stdout + (done.stderr if code else "")

    def healthy(self) -> Self:
        check = " ".join(re.findall(r'"(\w+)"', re.findall(r"^HEALTHCHECK .* CMD (.*)", DOCKERFILE, re.MULTILINE)[0]))
        until(self.log, lambda: self.process.poll() is not None or self.run(check, None).returncode == 0)
        assert self.process.poll() is None, self.log()
        return self

    def stop(self, number: int = signal.SIGTERM) -> int:
        """As `docker stop`, which kills after 10 s. Returns the exit code."""
        os.kill(self.pid, number)
        return self.process.wait(10)

    def remove(self) -> None:
        if self.process.poll() is None:
            self.stop(signal.SIGKILL)
        if group := self.group:
            until("an empty control group", lambda: not (group / "cgroup.procs").read_text())
            group.rmdir()


def memory_group(megabytes: int) -> Path:
    """A control group of version 1 or 2, without swap."""
    is_old = Path("/sys/fs/cgroup/memory").exists()
    group = Path("/sys/fs/cgroup", "memory" if is_old else "", f"chronik-{uuid.uuid4().hex}")
    group.mkdir()
    limit, swap = ("memory.limit_in_bytes", "memory.swappiness") if is_old else ("memory.max", "memory.swap.max")
    (group / limit).write_text(str(megabytes << 20))
    if (group / swap).exists():
        (group / swap).write_text("0")
    return group
