"""Node: one process of Chronik, with its settings, addresses and data."""

import urllib.request
from collections.abc import Mapping, Sequence
from pathlib import Path

from .command_line import CommandLine
from .paths import program_under_test
from .process import Process, free_ports
from .settings import Settings

HTTP_TIMEOUT_S = 60
# Requests to the nodes never use a proxy of the environment.
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def overrides(settings: Settings) -> list[str]:
    return [word for key, value in settings.items() for word in ("--override", f"{key}={value}")]


class Node(Process, CommandLine):
    """Each start reads the attributes again, so a test can change the settings or the program of a stopped node."""

    def __init__(
        self,
        folder: Path,
        number: int = 1,
        settings: Settings | None = None,
        *,
        program: Path | None = None,
        host: str = "127.0.0.1",
        ports: Mapping[str, int] | None = None,
        data: Path | None = None,
        prefix: Sequence[object] = (),
        env: Mapping[str, str] | None = None,
        is_broker: bool = True,
        is_controller: bool = True,
        has_registry: bool = False,
    ) -> None:
        super().__init__(folder, env)
        self.number = number
        # These have precedence over `derived_settings`. The value None removes a key.
        self.settings = dict(settings or {})
        # None is the program under test.
        self.program = program
        self.prefix = prefix
        self.data = data or self.default_data()

        self.is_broker = is_broker
        self.is_controller = is_controller
        self.has_registry = has_registry
        # The controllers of its cluster. A node that runs alone has none.
        self.voters: list[Node] = []

        self.host = host
        self.ports = dict(ports or {})
        # The names of the listeners for clients. The first one is at `address`.
        self.listeners = ["PLAINTEXT"]

    def default_data(self) -> Path:
        return self.folder / "data"

    def port_of(self, name: str) -> int:
        """The port of a listener, of `admin` or of `registry`. A name that is not in `ports` gets a free one."""
        if name not in self.ports:
            self.ports[name] = free_ports(1)[0]
        return self.ports[name]

    def address_of(self, name: str) -> str:
        return f"{self.host}:{self.port_of(name)}"

    @property
    def port(self) -> int:
        return self.port_of(self.listeners[0])

    @property
    def controller_port(self) -> int:
        return self.port_of("CONTROLLER")

    @property
    def admin_port(self) -> int:
        return self.port_of("admin")

    @property
    def address(self) -> str:
        return self.address_of(self.listeners[0])

    @property
    def bootstrap(self) -> str:
        """As for a cluster, so that a client takes either."""
        return self.address

    @property
    def admin_address(self) -> str:
        return self.address_of("admin")

    @property
    def registry_url(self) -> str:
        scheme = "https" if "ssl.keystore.location" in self.settings else "http"
        return f"{scheme}://{self.address_of('registry')}"

    def listener_urls(self, names: Sequence[str]) -> str:
        return ",".join(f"{name}://{self.address_of(name)}" for name in names)

    def derived_settings(self) -> dict[str, object]:
        """The addresses of this node, and its place in its cluster."""
        listeners = list(self.listeners) if self.is_broker else []
        if self.voters and self.is_controller:
            listeners.append("CONTROLLER")
        settings: dict[str, object] = {"listeners": self.listener_urls(listeners), "admin.listener": self.admin_address}

        if self.has_registry and self.is_broker:
            settings["schema.registry.listener"] = self.registry_url
        if self.voters or self.number != 1:
            settings["node.id"] = self.number
        if self.voters:
            voters = (f"{voter.number}@{voter.address_of('CONTROLLER')}" for voter in self.voters)
            settings["controller.quorum.voters"] = ",".join(voters)
            settings["controller.listener.names"] = "CONTROLLER"
        if not (self.is_broker and self.is_controller):
            settings["process.roles"] = "broker" if self.is_broker else "controller"
        return settings

    def all_settings(self) -> dict[str, object]:
        return {key: value for key, value in (self.derived_settings() | self.settings).items() if value is not None}

    def data_arguments(self) -> Sequence[object]:
        # `--data-dir` has precedence over `log.dirs`.
        return ["--data-dir", self.settings.get("log.dirs") or self.data]

    def arguments(self) -> Sequence[object]:
        return [self.program or program_under_test(), "start", *self.data_arguments(), *overrides(self.all_settings())]

    def command_variables(self) -> dict[str, object]:
        registry = self.registry_url if self.has_registry else "none"
        return {"HOME": self.folder, "CHRONIK_BOOTSTRAP": self.address, "CHRONIK_REGISTRY": registry}

    def http(self, path: str, body: bytes | None = None, timeout_s: float = HTTP_TIMEOUT_S) -> str:
        """A request to the admin listener: GET, or POST with a body. Raises OSError if it fails."""
        with DIRECT.open(f"http://{self.admin_address}{path}", body, timeout_s) as response:
            return response.read().decode()

    def metric(self, series: str, timeout_s: float = HTTP_TIMEOUT_S) -> float:
        """The sum of the metrics whose lines begin with `series`."""
        lines = self.http("/metrics", timeout_s=timeout_s).splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith(series))

    def flush(self, timeout_s: float = HTTP_TIMEOUT_S) -> None:
        """Writes all records from the journal to segment files."""
        self.http("/flush", b"", timeout_s)
