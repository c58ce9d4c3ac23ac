"""Rotation of certificates and of the cluster secret while real clients write with acks=all: no write may fail.

    rotation.py [--rounds N] [--seed S] [--keep]

Each round replaces the certificate of three running nodes, adds a new cluster secret in a rolling restart, and removes the old one in another.
"""

import argparse
import secrets
import ssl
import sys
import time

from clusterfaults import CLIENT_PORT, CONTROLLER_PORT, NODES, NamespaceCluster, ClusterCycles, ClusterFaults, Node, plan_of
from hosts import NETWORK, enter_private_network
from rig import Failure, NotStarted, SetupError, Workspace, await_state, command

TLS_PORT = 9094
# Nodes check their stores every 10 s.
RELOAD_TIMEOUT_S = 60
FAILED_WRITE = "write-without-acknowledgement"


class Authority:
    """Issues the certificate that all nodes share."""

    NEW_KEY = ("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "30")

    def __init__(self, folder):
        self.folder, self.trusted, self.store = folder, folder / "ca.pem", folder / "server.pem"
        command(*self.NEW_KEY, "-subj", "/CN=Test CA", "-keyout", folder / "ca.key", "-out", self.trusted)
        self.replace_certificate()

    def replace_certificate(self):
        """Returns the new certificate."""
        key, certificate, store = (self.folder / name for name in ("new.key", "new.crt", "new.pem"))
        names = ",".join(f"IP:{NETWORK}.{number}" for number in NODES)
        command(*self.NEW_KEY, "-CA", self.trusted, "-CAkey", self.folder / "ca.key", "-subj", "/CN=node", "-keyout", key, "-out", certificate,
                "-addext", f"subjectAltName={names}", "-addext", "basicConstraints=critical,CA:FALSE")
        store.write_text(key.read_text() + certificate.read_text())
        store.rename(self.store)
        return certificate.read_text()


class SecuredNode(Node):
    """A node with the cluster secrets `secrets`, and an additional listener with TLS."""

    secrets, store = (), None

    def arguments(self):
        at = self.host.address
        settings = {
            "listeners": f"PLAINTEXT://{at}:{CLIENT_PORT},SSL://{at}:{TLS_PORT},CONTROLLER://{at}:{CONTROLLER_PORT}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
            "ssl.keystore.location": self.store, "cluster.secret": ",".join(self.secrets),
        }
        return [*super().arguments(), *(word for key, value in settings.items() for word in ("--override", f"{key}={value}"))]


class SecuredCluster(NamespaceCluster):
    node_type = SecuredNode

    def __init__(self, workspace, overrides, env):
        super().__init__(workspace, overrides, env)
        self.authority = Authority(workspace.dir)
        for node in self.nodes:
            node.store = self.authority.store
        self.use_secrets(secrets.token_hex(32))

    def use_secrets(self, *accepted):
        """Applies to nodes that start later. The first secret is the newest."""
        for node in self.nodes:
            node.secrets = accepted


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
            return all(ssl.get_server_certificate((node.host.address, TLS_PORT)) == certificate for node in cluster.nodes)
        await_state("the new certificate on all nodes", is_active, RELOAD_TIMEOUT_S, every_s=0.5)

    def add_secret(self, run, cluster):
        cluster.use_secrets(secrets.token_hex(32), *cluster.nodes[0].secrets)
        self.rolling_restart(run, cluster, None)

    def remove_old_secret(self, run, cluster):
        cluster.use_secrets(cluster.nodes[0].secrets[0])
        self.rolling_restart(run, cluster, None)


class RotationCycles(ClusterCycles):
    def make_broker(self, workspace, data):
        return SecuredCluster(workspace, {**self.plan.overrides}, self.plan.env)

    def workers(self):
        """Clients that connect with TLS. Producers without retries are left out, because their writes fail when a leader stops."""
        workers = [worker for worker in super().workers() if worker.kind != "producer" or worker.idempotent]
        addresses = ",".join(f"{node.host.address}:{TLS_PORT}" for node in self.broker.nodes)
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


def run(rounds, seed, keep=False):
    """The calling process must be in a private network namespace."""
    with Workspace("rotation", keep) as workspace:
        rotation = Rotation()
        return RotationCycles(plan_of(rounds * len(rotation.steps), seed), workspace, None, rotation).run()


def main():
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=__doc__)
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--seed", type=int, default=time.time_ns() % 10**6)
    parser.add_argument("--keep", action="store_true", help="keep histories, logs and data")
    options = parser.parse_args()
    try:
        enter_private_network()
        result = run(options.rounds, options.seed, options.keep)
    except (Failure, NotStarted) as failure:
        print(f"FAILED: {failure}")
        return 1
    except SetupError as missing:
        print(f"not run: {missing}")
        return 3
    for line in result.lines():
        print(line)
    print(f"{'passed' if result.good() else 'FAILED'} in {result.seconds:.1f} s")
    return 0 if result.good() else 1


if __name__ == "__main__":
    sys.exit(main())
