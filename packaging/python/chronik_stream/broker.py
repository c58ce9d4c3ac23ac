"""A temporary cluster, run by `chronik dev`."""

import json
import os
import selectors
import shutil
import subprocess
import tempfile
import time
import warnings
from collections.abc import Iterable, Mapping
from importlib import metadata
from pathlib import Path
from typing import IO, Self

STOP_TIMEOUT_S = 30


class StartError(RuntimeError):
    """The broker did not start. The text contains the reason."""


class Broker:
    """A running broker on free ports of 127.0.0.1. It is ready when the constructor returns.

    Its processes and data are removed by `stop`, at the end of a `with` block, and when Python ends in any way.

    Args:
        topics: names with their numbers of partitions, or texts such as "orders" and "users:3:cleanup.policy=compact".
        apply: a file of `chronik apply` with topics, users, rights, quotas, group settings and schemas.
        config: keys of Kafka's `server.properties` with their values.
        nodes: the size of the cluster, from 1 to 9.
        timeout: the time limit of the start, in seconds.
    """

    bootstrap_servers: str
    """The value of `bootstrap.servers` for clients."""
    console_url: str
    """The address of the web console, the health checks and the metrics of the first node."""
    schema_registry_url: str
    """The value of `schema.registry.url` for serializers: the schema registry of the first node."""

    def __init__(
        self,
        *,
        topics: Mapping[str, int] | Iterable[str] = (),
        apply: str | os.PathLike[str] | None = None,
        config: Mapping[str, object] | None = None,
        nodes: int = 1,
        timeout: float = 60,
    ) -> None:
        command = [str(find_program()), "dev", "--port=0", "--until-eof", "--format=json", f"--nodes={nodes}"]
        command += [f"--topic={topic}" for topic in _topic_arguments(topics)]
        command += [f"--apply={os.fspath(apply)}"] if apply else []
        command += [f"--override={key}={_property(value)}" for key, value in (config or {}).items()]
        # These variables are meant for the application under test, or for another broker.
        foreign = ("KAFKA_", "CHRONIK_", "CLUSTER_ID")
        environment = {name: value for name, value in os.environ.items() if not name.startswith(foreign)}
        with tempfile.TemporaryFile() as errors:
            # In its own session, the broker survives Ctrl-C in a debugger. It ends when its standard input is closed.
            self._process = subprocess.Popen(
                [*command, "--color=never"],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                env=environment,
                start_new_session=True,
            )
            try:
                started = self._read_nodes(timeout)
            except BaseException:
                self.stop()
                raise
            if not started:
                self.stop()
                raise StartError(_text(errors) or f"chronik ended with status {self._process.returncode}")
            messages = _text(errors).splitlines()
        self.bootstrap_servers = ",".join(node["address"] for node in started)
        self.console_url = started[0]["admin"]
        # CHRONIK_BIN can name a release without a registry.
        self.schema_registry_url = started[0].get("registry", "")
        self._logs = [Path(node["log"]) for node in started]
        for message in messages:
            if message.startswith("warning: "):
                warnings.warn(message.removeprefix("warning: "), stacklevel=2)

    def _read_nodes(self, timeout: float) -> list[dict[str, str]]:
        """The nodes that the program prints when it is ready; none if it ends before that."""
        assert self._process.stdout
        deadline, output = time.monotonic() + timeout, b""
        with selectors.DefaultSelector() as selector:
            selector.register(self._process.stdout, selectors.EVENT_READ)
            while not output.endswith(b"\n]\n"):
                if not selector.select(deadline - time.monotonic()):
                    raise StartError(
                        f"the broker was not ready after {timeout} s; a busy machine needs a higher timeout"
                    )
                if not (part := os.read(self._process.stdout.fileno(), 65536)):
                    return []
                output += part
        return json.loads(output)

    def log(self) -> str:
        """The log output of all nodes so far; empty after `stop`."""
        return "".join(path.read_text("utf-8", "replace") for path in self._logs if path.exists())

    def stop(self) -> None:
        """Ends the broker and deletes its data. Further calls do nothing."""
        # Leaving the block closes the pipes. That alone is not enough, because forked processes have copies of them.
        with self._process:
            self._process.terminate()
            try:
                self._process.wait(STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                self._process.kill()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def __repr__(self) -> str:
        return f"<Broker at {self.bootstrap_servers}>"


def find_program() -> Path:
    """The program in the variable CHRONIK_BIN, or else the one of this package, or else the one in PATH."""
    if chosen := os.environ.get("CHRONIK_BIN"):
        if not Path(chosen).is_file():
            raise StartError(f"CHRONIK_BIN={chosen} is not a file; correct or unset the variable")
        return Path(chosen).absolute()
    candidates = [
        Path(str(file.locate()))
        for package in metadata.distributions(name="chronik-stream")
        for file in package.files or []
        if file.name == "chronik"
    ]
    # `pip install --target` records a wrong path.
    candidates.append(Path(__file__).parent.parent / "bin/chronik")
    for path in candidates:
        if path.is_file():
            return path.resolve()
    if found := shutil.which("chronik"):
        return Path(found).absolute()
    raise StartError("the program chronik is not in PATH; install it, or set CHRONIK_BIN to its path")


def _topic_arguments(topics: Mapping[str, int] | Iterable[str]) -> Iterable[str]:
    if isinstance(topics, Mapping):
        return [f"{name}:{partitions}" for name, partitions in topics.items()]
    return [topics] if isinstance(topics, str) else topics


def _property(value: object) -> str:
    if isinstance(value, list | tuple):
        return ",".join(map(_property, value))
    if value is None:
        return ""
    return str(value).lower() if isinstance(value, bool) else str(value)


def _text(file: IO[bytes]) -> str:
    """Reads without moving the position, at which the program writes."""
    return os.pread(file.fileno(), 1 << 20, 0).decode(errors="replace").strip()
