"""Rotation of certificates and of the cluster secret while real clients write with acks=all: no write may fail.

Each round replaces the certificate of three running nodes, adds a new cluster secret in a rolling restart, and removes the old one in another.
"""

import secrets
import ssl
import time

from clusterfaults import ClusterCycles, ClusterFaults, plan_of
from harness import await_state, command
from harness.disks import Workspace
from harness.host_cluster import NODES, HostCluster
from harness.hosts import NETWORK

# Nodes check their stores every 10 s.
RELOAD_TIMEOUT_S = 60
FAILED_WRITE = "write-without-acknowledgement"


class Authority:
    """Issues the certificate that all nodes share."""

    NEW_KEY = ("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "30")

    def __init__(self, folder):
        self.folder, self.trusted, self.store = folder, folder / "ca.pem", folder / "server.pem"
        command([*self.NEW_KEY, "-subj", "/CN=Test CA", "-keyout", folder / "ca.key", "-out", self.trusted])
        self.replace_certificate()

    def replace_certificate(self):
        """Returns the new certificate."""
        key, certificate, store = (self.folder / name for name in ("new.key", "new.crt", "new.pem"))
        names = ",".join(f"IP:{NETWORK}.{number}" for number in NODES)
        command([*self.NEW_KEY, "-CA", self.trusted, "-CAkey", self.folder / "ca.key", "-subj", "/CN=node", "-keyout", key, "-out", certificate,
                 "-addext", f"subjectAltName={names}", "-addext", "basicConstraints=critical,CA:FALSE"])
        store.write_text(key.read_text() + certificate.read_text())
        store.rename(self.store)
        return certificate.read_text()


class SecuredCluster(HostCluster):
    """The nodes have a cluster secret, and an additional listener with TLS."""

    def __init__(self, workspace, overrides, env):
        self.authority = Authority(workspace.dir)
        super().__init__(workspace.dir, {**overrides, "ssl.keystore.location": self.authority.store}, env=env)
        for node in self.nodes:
            node.listeners.append("SSL")
        self.use_secrets(secrets.token_hex(32))

    def use_secrets(self, *accepted):
        """Applies to nodes that start later. The first secret is the newest."""
        self.secrets = accepted
        for node in self.nodes:
            node.settings["cluster.secret"] = ",".join(accepted)


class Rotation(ClusterFaults):
    """The steps of a rotation, in turn."""

    def __init__(self):
        self.steps = (self.replace_certificate, self.add_secret, self.remove_old_secret)

    def strike(self, run, number):
        step = self.steps[number % len(self.steps)]
        name = step.__name__.replace("_", " ")
        run.struck(name)
        began = time.monotonic()
        step(run, run.broker)
        print(f"    {name}: {time.monotonic() - began:.0f} s", flush=True)

    def replace_certificate(self, run, cluster):
        certificate = cluster.authority.replace_certificate()

        def is_active():
            return all(ssl.get_server_certificate((node.host, node.port_of("SSL"))) == certificate for node in cluster.nodes)
        await_state("the new certificate on all nodes", is_active, RELOAD_TIMEOUT_S, every_s=0.5)

    def add_secret(self, run, cluster):
        cluster.use_secrets(secrets.token_hex(32), *cluster.secrets)
        self.rolling_restart(run, cluster, None)

    def remove_old_secret(self, run, cluster):
        cluster.use_secrets(cluster.secrets[0])
        self.rolling_restart(run, cluster, None)


class RotationCycles(ClusterCycles):
    def make_broker(self, workspace, data):
        return SecuredCluster(workspace, {**self.plan.overrides}, self.plan.env)

    def workers(self):
        """Clients that connect with TLS. Producers without retries are left out, because their writes fail when a leader stops."""
        workers = [worker for worker in super().workers() if worker.kind != "producer" or worker.idempotent]
        addresses = ",".join(node.address_of("SSL") for node in self.broker.nodes)
        for worker in workers:
            worker.config |= {"bootstrap.servers": addresses, "security.protocol": "ssl", "ssl.ca.location": str(self.broker.authority.trusted)}
        return workers

    def judge(self, history):
        report = super().judge(history)
        for send in history.sends.values():
            # Records without any outcome were sent directly before the end.
            if send.outcome != "ack" and send.done is not None:
                report.add(FAILED_WRITE, f"{send.p}, {(send.done - send.t) / 1e9:.1f} s after it was sent")
        return report


def run(rounds, seed):
    """The calling process must be in a private network namespace."""
    with Workspace("rotation") as workspace:
        rotation = Rotation()
        return RotationCycles(plan_of(rounds * len(rotation.steps), seed), workspace, None, rotation).run()
