"""Containers without an engine: the files of the image over those of this system, in namespaces and a control group."""

import os
import re
import shlex
import signal
import subprocess
import uuid
from functools import partial
from pathlib import Path

import pytest
from runner.common import await_state

ROOT = Path(__file__).resolve().parents[3]
TIMEOUT_S = 60
DOCKERFILE = (ROOT / "packaging/Dockerfile").read_text()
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


def in_root(folder, layers, preparation, *command):
    folder.mkdir()
    return [
        "unshare",
        "--mount",
        "--pid",
        "--fork",
        "--kill-child",
        "bash",
        "-ec",
        MOUNT_ROOT,
        "bash",
        folder,
        layers,
        preparation,
        *command,
    ]


@pytest.fixture(scope="session")
def work(tmp_path_factory):
    """An overlay cannot have a layer inside another one, so the layers get a filesystem of their own."""
    folder = tmp_path_factory.mktemp("image")
    subprocess.run(["mount", "-t", "tmpfs", "none", folder], check=True)
    copy = f"cp -r {shlex.quote(str(ROOT / 'packaging/image'))} root/tmp/chronik-image"
    install = "sed -i '/:x:1000:/d' /etc/passwd /etc/group; /tmp/chronik-image/install; touch /usr/bin/chronik"
    subprocess.run(in_root(folder / "image", "/", copy, "chroot", "root", "sh", "-ec", install), check=True)
    yield folder
    subprocess.run(["umount", "--lazy", folder], check=True)


class Container:
    """`volumes` are folders by their path in the container. `pid` is its first process."""

    def __init__(
        self,
        work,
        *command,
        volumes=(),
        variables=(),
        user="1000:1000",
        memory_mb=None,
        before="true",
        entrypoint="chronik-entrypoint",
    ):
        self.folder, self.user = work / uuid.uuid4().hex, user
        self.environment = ENVIRONMENT | dict(variables)
        binds = {"/usr/bin/chronik": os.environ["CHRONIK_BIN"], **dict(volumes)}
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
            *(command or ["start"]),
        ]
        arguments = in_root(self.folder, f"{work}/image/upper:/", "; ".join(steps), *start)
        with (self.folder / "out").open("w") as out, (self.folder / "error").open("w") as error:
            self.process = subprocess.Popen(
                arguments, env=self.environment, stdin=subprocess.PIPE, stdout=out, stderr=error
            )
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        self.pid = int(await_state("the first process", children.read_text, TIMEOUT_S))

    def output(self):
        return (self.folder / "out").read_text()

    def log(self):
        return self.output() + (self.folder / "error").read_text()

    def run(self, script, code=0, timeout=TIMEOUT_S):
        """As `docker exec`. Returns the standard output; with another code than 0, also the errors."""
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

    def healthy(self):
        check = " ".join(re.findall(r'"(\w+)"', re.search(r"^HEALTHCHECK .* CMD (.*)", DOCKERFILE, re.MULTILINE)[1]))
        until(self.log, lambda: self.process.poll() is not None or self.run(check, None).returncode == 0)
        assert self.process.poll() is None, self.log()
        return self

    def stop(self, number=signal.SIGTERM):
        """As `docker stop`, which kills after 10 s. Returns the exit code."""
        os.kill(self.pid, number)
        return self.process.wait(10)

    def remove(self):
        if self.process.poll() is None:
            self.stop(signal.SIGKILL)
        if self.group:
            until("an empty control group", lambda: not (self.group / "cgroup.procs").read_text())
            self.group.rmdir()


def memory_group(megabytes):
    """A control group of version 1 or 2, without swap."""
    is_old = Path("/sys/fs/cgroup/memory").exists()
    group = Path("/sys/fs/cgroup", "memory" if is_old else "", f"chronik-{uuid.uuid4().hex}")
    group.mkdir()
    limit, swap = ("memory.limit_in_bytes", "memory.swappiness") if is_old else ("memory.max", "memory.swap.max")
    (group / limit).write_text(str(megabytes << 20))
    if (group / swap).exists():
        (group / swap).write_text("0")
    return group


@pytest.fixture
def start(work):
    started = []

    def start_container(*command, **options):
        started.append(Container(work, *command, **options))
        return started[-1]

    yield start_container
    for container in started:
        # Pytest shows this after a failure, whose cause can be in another container than the awaited one.
        print(f"container with the exit code {container.process.poll()}:\n{container.log()[-2000:]}")
        container.remove()


@pytest.fixture
def volume(tmp_path):
    """A folder with the mode that a new volume gets from the image."""
    tmp_path.chmod(0o777)
    return tmp_path
