"""What a control plane lacks: a scheduler, a kubelet and DNS, for one machine."""

import itertools
from contextlib import suppress
from threading import Event

from control_plane import ADDRESS, Api, run
from pod import Pod, now

NAME = "machine"
LABELS = {"topology.kubernetes.io/zone": "north"}
HOSTS_BYTES = 4000


class Machine:
    """`images` has the program of each image. A pod stays pending while `fits` is false for it, and outlives its deletion while `stops` is.

    No pod is ready while `probes_pass` is false.
    """

    def __init__(self, folder, images):
        self.folder = folder
        self.images = images
        self.fits = lambda _: True
        self.stops = True
        self.probes_pass = True
        self.stopped = Event()
        self.api = Api(folder)
        self.pods = {}
        self.numbers = itertools.count()

        self.api.call("POST", "/api/v1/nodes", {"metadata": {"name": NAME, "labels": LABELS}})
        (folder / "hosts").touch()
        run("mount", "--bind", folder / "hosts", "/etc/hosts")

    def serve(self):
        while not self.stopped.wait(0.4):
            self.publish_names()

            manifests = {pod["metadata"]["uid"]: pod for pod in self.api.get("/api/v1/pods")["items"]}
            for uid in self.pods.keys() - manifests.keys():
                self.pods.pop(uid).remove()
            for manifest in manifests.values():
                # The next round sees a pod that has changed meanwhile, and a Secret that is still missing.
                with suppress(LookupError):
                    self.synchronize(manifest)

    def synchronize(self, manifest):
        metadata = manifest["metadata"]
        uid = metadata["uid"]
        path = f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}"

        if "deletionTimestamp" in metadata:
            if uid not in self.pods or (self.stops and self.pods[uid].stop()):
                self.api.call("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})
        elif "nodeName" not in manifest["spec"]:
            if self.fits(manifest):
                self.api.call(
                    "POST",
                    f"{path}/binding",
                    {"metadata": {"name": metadata["name"], "uid": uid}, "target": {"name": NAME}},
                )
        else:
            if uid not in self.pods:
                self.pods[uid] = Pod(self, manifest, next(self.numbers))
            self.pods[uid].advance()
            self.report(self.pods[uid], manifest, path)

    def report(self, pod, manifest, path):
        ready = self.probes_pass and pod.is_ready()
        status = manifest["status"]
        containers = [{"name": "chronik", "state": pod.state}]
        states = [container["state"] for container in status.get("containerStatuses", [])]
        if pod.phase == status["phase"] and ready == is_ready(manifest) and states == [pod.state]:
            return

        if ready != is_ready(manifest):
            pod.readiness_changed_at = now()
        condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": pod.readiness_changed_at}
        status = {
            "phase": pod.phase,
            "podIP": pod.address,
            "podIPs": [{"ip": pod.address}],
            "conditions": [condition],
            "containerStatuses": containers,
        }
        version = {"resourceVersion": manifest["metadata"]["resourceVersion"]}
        self.api.call("PATCH", f"{path}/status", {"metadata": version, "status": status})

    def publish_names(self):
        """The name of a Service leads directly to its ready pods, because no proxy runs."""
        lines = ["127.0.0.1 localhost", f"{ADDRESS} kubernetes.default.svc"]
        for group in self.api.get("/apis/discovery.k8s.io/v1/endpointslices")["items"]:
            service = (
                f"{group['metadata']['labels']['kubernetes.io/service-name']}.{group['metadata']['namespace']}.svc"
            )
            for endpoint in group["endpoints"] or []:
                if endpoint["conditions"]["ready"]:
                    name = f"{endpoint['hostname']}.{service}" if "hostname" in endpoint else service
                    lines.append(f"{endpoint['addresses'][0]} {name}")

        # One write of a fixed size, so that no reader finds the file empty.
        with (self.folder / "hosts").open("r+") as hosts:
            hosts.write("\n".join([*lines, ""]).ljust(HOSTS_BYTES, "\n"))


def is_ready(manifest):
    conditions = manifest["status"].get("conditions", [])
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)
