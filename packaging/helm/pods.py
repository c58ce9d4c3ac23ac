"""A release of the chart as processes on this machine. Instead of its DNS name, each pod has a loopback address."""

import os
import re
import subprocess
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]

CHART = Path(__file__).resolve().parent / "chronik"
PROGRAM = Path(os.environ.get("CHRONIK_BIN", CHART.parents[2] / "target/release/chronik")).resolve()
TIMEOUT_S = 120
Manifest = dict[str, Any]
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def render(arguments: list[str]) -> list[Manifest]:
    """Helm itself keeps the secret of an existing release."""
    command = ["helm", "template", "kafka", str(CHART), "--set", f"clusterSecret={'s' * 32}", *arguments]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise ValueError(done.stderr)
    return [manifest for manifest in yaml.safe_load_all(done.stdout) if manifest]


def until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"{what}: not within {TIMEOUT_S} s")
        time.sleep(0.1)


class Release:
    """Does what Helm and the controller of a StatefulSet do. Init containers do not run."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.pods: dict[int, subprocess.Popen[bytes]] = {}
        self.template: Manifest = {}
        self.secrets: dict[str, dict[str, str]] = {}
        (folder / "bin").mkdir()
        (folder / "bin/chronik").symlink_to(PROGRAM)
        # The name of a pod exists while it runs.
        (folder / "bin/getent").write_text(f'#!/bin/sh\ngrep -qxF "$2" "{folder}/names"\n')
        (folder / "bin/getent").chmod(0o755)

    def upgrade(self, arguments: list[str], on_ready: Callable[[int], None] = lambda _: None) -> None:
        """Installs or upgrades. `on_ready` gets each pod of a rolling update when its probe succeeds."""
        manifests = render(arguments)
        jobs = {m["metadata"]["annotations"]["helm.sh/hook"].split(",")[0]: m for m in manifests if m["kind"] == "Job" and self.pods}
        self.run_job(jobs.get("pre-upgrade"))
        self.secrets = {m["metadata"]["name"]: m["stringData"] for m in manifests if m["kind"] == "Secret"}
        [nodes] = [m["spec"] for m in manifests if m["kind"] == "StatefulSet"]
        numbers = range(nodes["ordinals"]["start"], nodes["ordinals"]["start"] + nodes["replicas"])
        outdated = [number for number in self.pods if number in numbers and nodes["template"] != self.template]
        self.template = nodes["template"]
        self.stop([number for number in self.pods if number not in numbers])
        self.start([number for number in numbers if number not in self.pods])
        for number in sorted(outdated, reverse=True):
            self.stop([number])
            self.start([number])
            on_ready(number)
        self.run_job(jobs.get("post-upgrade"))

    def start(self, numbers: list[int]) -> None:
        for number in numbers:
            self.pods[number] = self.run(self.template["spec"], number)
        until(f"the readiness of pods {numbers}", lambda: all(map(self.is_ready, numbers)))

    def stop(self, numbers: list[int]) -> None:
        for number in numbers:
            self.pods[number].terminate()
        for number in numbers:
            self.pods.pop(number).wait()

    def is_ready(self, number: int) -> bool:
        if self.pods[number].poll() is not None:
            raise ChildProcessError(f"pod {number} has ended")
        path = self.template["spec"]["containers"][0]["readinessProbe"]["httpGet"]["path"]
        try:
            DIRECT.open(f"http://127.1.0.{number}:9644{path}", timeout=5).close()
        except OSError:
            return False
        return True

    def run_job(self, job: Manifest | None) -> None:
        (self.folder / "names").write_text("".join(f"kafka-{number}.kafka-nodes.default.svc\n" for number in self.pods))
        if job and self.run(job["spec"]["template"]["spec"], 0).wait():
            raise ChildProcessError((self.folder / "0/log").read_text().splitlines()[-1])

    def run(self, pod: Manifest, number: int) -> subprocess.Popen[bytes]:
        """Starts the container of a pod with its command, variables and files."""
        [container] = pod["containers"]
        home = self.folder / str(number)
        home.mkdir(exist_ok=True)

        def local(text: str) -> str:
            text = re.sub(r"kafka-(\d+)\.kafka-nodes\.\w+\.svc", r"127.1.0.\1", text)
            text = re.sub(r"(://|admin\.listener=):", rf"\g<1>127.1.0.{number}:", text)
            return re.sub(r"/var/lib/chronik|/etc/chronik(?!/files)|^/work$", str(home), text)

        fields = {"metadata.name": f"kafka-{number}", "metadata.labels['apps.kubernetes.io/pod-index']": str(number), "status.hostIP": "127.0.0.1"}
        variables = {"PATH": f"{self.folder}/bin:{os.environ['PATH']}"}
        for variable in container["env"]:
            match variable.get("valueFrom"):
                case {"fieldRef": {"fieldPath": path}}:
                    value = fields[path]
                case {"secretKeyRef": {"name": name, "key": key}}:
                    value = self.secrets[name][key]
                case _:
                    value = re.sub(r"\$\((\w+)\)", lambda name: variables[name[1]], variable["value"])
            variables[variable["name"]] = value
        for name, text in self.secrets["kafka-configuration"].items():
            (home / name).write_text(local(text))
        with (home / "log").open("a") as log:
            environment = {name: local(value) for name, value in variables.items()}
            return subprocess.Popen(list(map(local, container["command"])), env=environment, cwd=home, stdout=log, stderr=log)
