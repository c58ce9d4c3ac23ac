"""The containers of one pod: its commands in namespaces, with its user, variables and volumes, on a read-only copy of this system."""

import base64
import os
import re
import shlex
import signal
import subprocess
import time
import urllib.request
from contextlib import suppress
from pathlib import Path

from control_plane import ADDRESS, run

RESTART_DELAY_S = 3
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))
CONNECT = """
ip netns add "$0"; ip link add "$0" type veth peer name eth0 netns "$0"; ip link set "$0" master pods up
ip -n "$0" address add "$1/16" dev eth0; ip -n "$0" link set eth0 up; ip -n "$0" link set lo up
"""
MOUNT_ROOT = """
mkdir -p layers root; mount -t tmpfs none layers; mkdir layers/upper layers/work
mount -t overlay -o lowerdir=/,upperdir=layers/upper,workdir=layers/work none root
mount --rbind /dev root/dev; mount -t proc none root/proc
attach() {
  if [ -d "$1" ]; then mkdir -p "root$2"; else mkdir -p "root${2%/*}"; touch "root$2"; fi
  mount --bind "$1" "root$2"
}
"""


class Pod:
    def __init__(self, machine, manifest, number):
        self.machine = machine
        self.api = machine.api
        self.metadata = manifest["metadata"]
        self.spec = manifest["spec"]
        self.objects = f"/api/v1/namespaces/{self.metadata['namespace']}"
        self.folder = machine.folder / self.metadata["namespace"] / f"{number:04}-{self.metadata['name']}"
        self.folder.mkdir(parents=True)

        self.remaining = [*self.spec.get("initContainers", []), *self.spec["containers"]]
        self.phase = "Pending"
        self.state = {}
        self.readiness_changed_at = now()
        self.process = None
        self.start_at = 0
        self.ready_until = 0
        self.kill_at = None

        self.network = f"pod{number}"
        self.address = f"10.77.{1 + number // 250}.{1 + number % 250}"
        run("sh", "-ec", CONNECT, self.network, self.address)

    def advance(self):
        """Starts the container whose turn it is. Raises LookupError while its image or a Secret is missing."""
        if self.process and self.process.poll() is not None:
            has_succeeded = self.process.returncode == 0
            self.process = None
            self.ready_until = 0
            if has_succeeded and len(self.remaining) > 1:
                self.remaining.pop(0)
            elif self.spec["restartPolicy"] == "Never":
                self.phase = "Succeeded" if has_succeeded else "Failed"
            else:
                self.start_at = time.monotonic() + RESTART_DELAY_S
                self.state = {"waiting": {"reason": "CrashLoopBackOff"}}

        if not self.process and self.phase in ("Pending", "Running") and time.monotonic() >= self.start_at:
            self.start(self.remaining[0])
            self.state = {"running": {"startedAt": now()}}
            self.phase = "Running" if len(self.remaining) == 1 else "Pending"

    def is_ready(self):
        if not self.process or self.phase != "Running":
            return False
        [container] = self.remaining
        if "readinessProbe" not in container:
            return True

        probe = container["readinessProbe"]
        request = probe["httpGet"]
        [port] = [port["containerPort"] for port in container["ports"] if port["name"] == request["port"]]
        try:
            DIRECT.open(f"http://{self.address}:{port}{request['path']}", timeout=5).close()
        except OSError:
            return time.monotonic() < self.ready_until

        # A kubelet needs several failures in a row, so an election of the controller makes no pod unready.
        self.ready_until = time.monotonic() + (probe["failureThreshold"] - 1) * probe["periodSeconds"]
        return True

    def stop(self):
        """Sends SIGTERM once. Returns whether the container has ended or its grace period is over."""
        if not self.process or self.process.poll() is not None:
            return True
        if not self.kill_at:
            self.kill_at = time.monotonic() + self.spec["terminationGracePeriodSeconds"]
            with suppress(OSError, ValueError):
                first = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text()
                os.kill(int(first), signal.SIGTERM)
        return time.monotonic() > self.kill_at

    def remove(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        run("ip", "netns", "delete", self.network)

    def start(self, container):
        sources = {"/usr/bin/chronik": self.machine.images[container["image"]], "/etc/hosts": "/etc/hosts"}
        volumes = {volume["name"]: volume for volume in self.spec["volumes"]}
        for mount in container["volumeMounts"]:
            sources[mount["mountPath"]] = self.volume(volumes[mount["name"]]) / mount.get("subPath", "")
        steps = [shlex.join(["attach", str(source), path]) for path, source in sources.items()]
        script = "\n".join([MOUNT_ROOT, *steps, "mount -o remount,bind,ro root", 'exec "$@"'])

        variables = self.variables(container)
        command = [
            expand(word, variables) for word in container.get("command", ["chronik"]) + container.get("args", [])
        ]
        user = self.spec["securityContext"]["runAsUser"]
        isolate = ["nsenter", f"--net=/run/netns/{self.network}", "unshare", "--mount", "--pid", "--kill-child"]
        # A change of the user would otherwise clear the signal of --kill-child.
        enter = [
            "chroot",
            "root",
            "setpriv",
            f"--reuid={user}",
            f"--regid={user}",
            "--clear-groups",
            "--pdeathsig=keep",
        ]

        with (self.folder / "log").open("a") as log:
            arguments = [*isolate, "sh", "-ec", script, "sh", *enter, *command]
            self.process = subprocess.Popen(
                arguments, env=variables, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def variables(self, container):
        fields = {f"metadata.labels['{name}']": value for name, value in self.metadata["labels"].items()}
        fields |= {
            "metadata.name": self.metadata["name"],
            "spec.nodeName": self.spec["nodeName"],
            "status.hostIP": ADDRESS,
        }

        variables = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "CHRONIK_IMAGE": "true"}
        for variable in container["env"]:
            name = variable["name"]
            match variable.get("valueFrom"):
                case {"fieldRef": {"fieldPath": path}}:
                    variables[name] = fields[path]
                case {"secretKeyRef": {"name": secret, "key": key, "optional": True}}:
                    with suppress(LookupError):
                        variables[name] = self.secret(secret)[key]
                case {"secretKeyRef": {"name": secret, "key": key}}:
                    variables[name] = self.secret(secret)[key]
                case _:
                    variables[name] = expand(variable.get("value", ""), variables)
        return variables

    def volume(self, volume):
        claim = volume.get("persistentVolumeClaim")
        folder = self.folder.parent / claim["claimName"] if claim else self.folder / "volumes" / volume["name"]
        folder.mkdir(parents=True, exist_ok=True)
        folder.chmod(0o777)

        for source in volume.get("projected", {}).get("sources", [volume]):
            for name, text in self.files(source).items():
                (folder / name).write_text(text)
        return folder

    def files(self, source):
        match source:
            case {"secret": {"secretName": name}}:
                return self.secret(name)
            case {"configMap": {"name": name}}:
                return self.api.get(f"{self.objects}/configmaps/{name}")["data"]
            case {"serviceAccountToken": {"path": path}}:
                account = f"{self.objects}/serviceaccounts/{self.spec['serviceAccountName']}"
                return {path: self.api.call("POST", f"{account}/token", {"spec": {}})["status"]["token"]}
        return {}

    def secret(self, name):
        data = self.api.get(f"{self.objects}/secrets/{name}").get("data", {})
        return {key: base64.b64decode(value).decode() for key, value in data.items()}


def now():
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def expand(text, variables):
    """Replaces `$(NAME)` and `$$` as Kubernetes does."""
    return re.sub(r"\$\$|\$\((\w+)\)", lambda found: variables.get(found[1], found[0]) if found[1] else "$", text)
