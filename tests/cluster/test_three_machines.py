"""The commands of docs/three-machines.md as they are written, on machines in namespaces."""

import base64
import multiprocessing
import re
import socket
import ssl
import subprocess
from contextlib import ExitStack
from pathlib import Path
from urllib.request import HTTPSHandler, ProxyHandler, Request, build_opener

import machines
from harness import REPOSITORY
from harness.hosts import enter_private_network
from harness.installation import command
from harness.waiting import await_state

PAGE = (REPOSITORY / "docs/three-machines.md").read_text()
NAMES = ["kafka-1", "kafka-2", "kafka-3"]
TIMEOUT_S = 120


class Guide:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.variables = machines.variables(folder)

    def run(self, line: str, code: int = 0) -> str:
        if exported := re.fullmatch(r"export (\w+)=(\S+)", line):
            self.variables[exported[1]] = exported[2]
            return ""

        done = subprocess.run(
            ["bash", "-c", line],
            env=self.variables,
            cwd=self.folder,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )
        assert done.returncode == code, f"{line}\n{done.stdout}"
        return done.stdout

    def follow(self, heading: str, for_each: list[str] | None = None) -> None:
        """A block that begins with `scp` is for each machine. In a transcript, … stands for any text."""
        section = PAGE.split(f"\n## {heading}")[1].split("\n## ")[0]
        for language, block in re.findall(r"```(\w+)\n(.*?)```", section, re.DOTALL):
            if language == "text":
                for line, expected in re.findall(r"\$ (.*)\n([^$]*)", block):
                    output = self.run(line)
                    assert re.search(re.escape(expected).replace("…", ".*"), output), f"{line}\n{output}"
            elif block.startswith("scp"):
                assert len(block.splitlines()) <= 5
                for name in for_each or NAMES:
                    for line in block.splitlines():
                        self.run(line.replace("kafka-1", name))
            else:
                for line in block.splitlines():
                    self.run(line)

    def trust(self) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=self.folder / "production/ca.pem")

    def certificate(self, name: str) -> bytes | None:
        with self.trust().wrap_socket(socket.create_connection((name, 9092)), server_hostname=name) as connection:
            return connection.getpeercert(binary_form=True)

    def metrics(self, address: str, login: str | None) -> str:
        headers = {"Authorization": f"Basic {base64.b64encode(login.encode()).decode()}"} if login else {}
        client = build_opener(ProxyHandler({}), HTTPSHandler(context=self.trust()))
        with client.open(Request(f"https://{address}/metrics", headers=headers), timeout=TIMEOUT_S) as response:
            return str(response.read().decode())


def check_closed(guide: Guide) -> None:
    shop = "-X sasl.username=shop -X sasl.password=$(cat shop.password)"
    guide.run(f"chronik {shop} produce orders from-the-shop")
    guide.run(f"chronik {shop} topic create payments", code=7)
    guide.run("chronik -X sasl.password=guess topic list", code=7)
    guide.run("chronik schema list")
    guide.run("chronik why latency")

    # Other accounts of a machine read none of its secrets.
    readable = "setpriv --reuid 65534 --regid 65534 --clear-groups find /etc/chronik -type f -readable"
    assert guide.run(f"ssh -t kafka-1 'cd / && {readable}'") == ""
    assert guide.run("find production -perm /077") == ""

    warnings = re.findall("^warning +(.*)", guide.run("chronik doctor --write"), re.MULTILINE)
    assert warnings == ["the cluster has no backup"]


def check_monitoring(guide: Guide) -> None:
    folder = guide.folder / "production/prometheus"
    command(["promtool", "check", "config", folder / "chronik.yml"])

    login = f"prometheus:{(folder / 'password').read_text()}"
    targets = [re.findall('"(.*)"', file.read_text())[0] for file in sorted(folder.glob("targets/*.yml"))]
    assert targets == [f"{name}:9644" for name in NAMES]
    for address in targets:
        assert 'topic="orders"' in guide.metrics(address, login)
        assert "orders" not in guide.metrics(address, None)

    # The jobs of the chart ask each pod in clear text, whichever release it has.
    scripts = REPOSITORY / "packaging/helm/chronik/scripts"
    guide.run(f"source {scripts}/common.sh; NAME=kafka DOMAIN=example; is_ready 1")


def follow_guide(folder: Path) -> None:
    enter_private_network()
    machines.name_machines(folder)
    (folder / "chronik_0_amd64.deb").touch()
    guide = Guide(folder)

    with ExitStack() as stack:
        for number in range(1, machines.MACHINES_MAX + 1):
            stack.callback(machines.Machine(folder, number).close)

        for heading in ["1.", "2.", "3.", "4.", "5.", "6.", "Connect an application"]:
            guide.follow(heading)
        check_closed(guide)
        check_monitoring(guide)

        guide.follow("Add a machine")
        guide.follow("2.", for_each=["kafka-4"])
        guide.run("chronik cluster health --nodes 4 --wait 60s")
        guide.run("chronik topic create everywhere -p 4 -r 4 && chronik produce everywhere record")
        guide.run("chronik cluster health --nodes 4 --wait 60s")

        guide.run("scp -r production/kafka-2 kafka-1:")
        assert "another node.id" in guide.run("ssh -t kafka-1 'sudo sh kafka-2/install.sh'", code=1)

        guide.run("chronik cluster init again kafka-1 kafka-2 kafka-3 && scp -r again/kafka-1 kafka-1:")
        assert "another CA" in guide.run("ssh -t kafka-1 'sudo sh kafka-1/install.sh'", code=1)

        before = guide.certificate("kafka-3")
        guide.follow("Renew the certificates")
        await_state("the new certificate", lambda: guide.certificate("kafka-3") != before, TIMEOUT_S)
        guide.run("chronik cluster can-stop 3 --allow-unavoidable --wait 60s")


def test_three_machines(tmp_path: Path) -> None:
    # Only a process with one thread can enter namespaces, and the other tests must stay outside.
    process = multiprocessing.get_context("fork").Process(target=follow_guide, args=[tmp_path])
    process.start()
    process.join()
    assert process.exitcode == 0, f"the logs of the nodes are in {tmp_path}"
