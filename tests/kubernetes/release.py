"""A release of the chart in a namespace of its own, as its operator sees it."""

import base64
import json
import os
import re
import tomllib
from pathlib import Path

import pytest
from control_plane import TIMEOUT_S, run, until
from machine import is_ready

ROOT = Path(__file__).resolve().parents[2]
CHART = Path(os.environ.get("CHART", ROOT / "packaging/helm/chronik"))
PROGRAM = Path(os.environ["CHRONIK_BIN"])
VERSION = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]


class Release:
    def __init__(self, api, folder, name="kafka"):
        self.api = api
        self.folder = folder
        self.name = name
        self.namespace = folder.name
        self.objects = f"/api/v1/namespaces/{self.namespace}"
        self.bootstrap = f"{name}.{self.namespace}.svc:9092"
        self.client = {}  # the settings of librdkafka for TLS and the login

    def kubectl(self, *arguments, **options):
        return run("kubectl", "--namespace", self.namespace, *arguments, **options)

    def helm(self, *arguments, **options):
        return run("helm", "--namespace", self.namespace, *arguments, **options)

    def chronik(self, *arguments):
        settings = [f"-X{key}={value}" for key, value in self.client.items()]
        return run(PROGRAM, "--quiet", "--bootstrap", self.bootstrap, *settings, *arguments)

    def submit(self, *options, chart=CHART, **values):
        """Installs or upgrades, and does not wait for the pods. Returns the notes."""
        arguments = ["upgrade", "--install", "kafka", chart, f"--timeout={TIMEOUT_S}s", "--reset-values", "--values=-"]
        return self.helm(*arguments, *options, input=json.dumps(values))

    def upgrade(self, *options, **values):
        self.submit("--wait", *options, **values)
        self.settle()

    def refusal(self, **values):
        """Why the chart or its job has stopped an upgrade, which must have ended no pod."""
        before = self.ready()
        with pytest.raises(ChildProcessError, match="pre-upgrade hooks failed|execution error") as error:
            self.submit(**values)
        assert self.ready().items() >= before.items()
        return self.log("drain") if "hooks failed" in str(error.value) else str(error.value)

    def follow(self, message, program):
        """Runs the command of this program that a message recommends."""
        run(*re.search(rf"{program} [^`\n]*", message)[0].split())

    def settle(self):
        def is_settled():
            nodes = self.api.get(f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets/{self.name}")
            counts = {nodes["status"].get(field) for field in ("replicas", "readyReplicas", "updatedReplicas")}
            return nodes["status"].get("observedGeneration") == nodes["metadata"]["generation"] and counts == {
                nodes["spec"]["replicas"]
            }

        until("all pods are current and ready", is_settled)
        until("the name of the Service", lambda: f" {self.name}.{self.namespace}.svc" in Path("/etc/hosts").read_text())

    def ready(self):
        """The unique ID of each ready pod, by its number."""
        pods = self.api.get(f"{self.objects}/pods?labelSelector=apps.kubernetes.io/pod-index")["items"]
        ready = [pod["metadata"] for pod in pods if is_ready(pod) and "deletionTimestamp" not in pod["metadata"]]
        return {int(pod["labels"]["apps.kubernetes.io/pod-index"]): pod["uid"] for pod in ready}

    def restart(self, *numbers):
        # kubectl can mistake a new pod for the deleted one, and then waits forever.
        self.kubectl("delete", "pod", "--wait=false", *(f"{self.name}-{number}" for number in numbers))
        until(f"pods {numbers} are ready again", lambda: self.ready().keys() >= set(numbers))
        self.settle()

    def secret(self):
        return base64.b64decode(self.api.get(f"{self.objects}/secrets/{self.name}-cluster")["data"]["secret"]).decode()

    def log(self, pod):
        """The output of the latest pod of this node or job."""
        logs = sorted(self.folder.glob(f"*-{self.name}-{pod}*/log"))
        return logs[-1].read_text() if logs else ""
