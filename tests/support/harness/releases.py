"""The list of releases, and their programs, built from git."""

import os
import subprocess
import tempfile
from pathlib import Path

from .errors import SetupError
from .installation import command
from .paths import REPOSITORY, TESTS

LIST = TESTS / "upgrade/releases.txt"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "chronik/releases"
BUILD_TIMEOUT_S = 3600
# The tests put little load on a release, so the time of its build matters more than its speed.
BUILD_SETTINGS = ['profile.dev.package."*".opt-level=0', "profile.dev.debug=false", "profile.dev.incremental=false"]


def commits() -> list[str]:
    """Oldest first."""
    return LIST.read_text().split()


def add(commit: str) -> None:
    if commit not in commits():
        LIST.write_text("".join(f"{line}\n" for line in [*commits(), commit]))


def resolve(name: str) -> str:
    """The abbreviated hash of a commit or tag."""
    git: list[str | Path] = ["git", "-C", REPOSITORY, "rev-parse"]
    found = subprocess.run(
        [*git, "--quiet", "--verify", f"{name}^{{commit}}"], check=False, capture_output=True, text=True
    )
    if found.returncode == 0:
        return found.stdout[:7]
    if command([*git, "--is-shallow-repository"]).strip() == "true":
        raise SetupError(f"this clone is shallow and does not contain {name}; run `git fetch --unshallow`")
    raise SetupError(f"{name} is not a commit of this repository")


def program(commit: str) -> Path:
    """The debug build of a release. It is compiled unless it is in the cache."""
    binary = CACHE / commit / "chronik-server"
    if binary.exists():
        return binary
    resolve(commit)
    print(f"building release {commit} into {binary.parent}", flush=True)
    binary.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=binary.parent) as temporary:
        source = Path(temporary)
        target = source / "target"
        command(["git", "archive", "--output", source / "source.tar", commit], cwd=REPOSITORY)
        command(["tar", "-xf", "source.tar"], cwd=source)
        # In a shared build directory, Cargo can take the crates of one version for those of another.
        environment = {**os.environ, "CARGO_TARGET_DIR": str(target), "CARGO_BUILD_BUILD_DIR": str(target)}
        options = [word for setting in BUILD_SETTINGS for word in ("--config", setting)]
        command(
            ["cargo", "build", "--locked", *options, "--bin", binary.name],
            cwd=source,
            env=environment,
            timeout=BUILD_TIMEOUT_S,
        )
        (target / "debug" / binary.name).rename(binary)
    return binary
