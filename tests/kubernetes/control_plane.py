"""The API server, the controllers and the store of Kubernetes, on a bridge in the current network namespace."""

import http.client
import json
import os
import ssl
import subprocess
from contextlib import ExitStack, contextmanager
from functools import partial

from harness import await_state

ADDRESS = "10.77.0.1"
TIMEOUT_S = 180
CONTROLLERS = (
    "statefulset,job,serviceaccount,garbagecollector,endpointslice,disruption,namespace,resourcequota,"
    "root-ca-cert-publisher,pvc-protection,clusterrole-aggregation"
)
PREPARE = f"""
ip link add pods address 02:00:00:00:00:01 type bridge; ip address add {ADDRESS}/16 dev pods; ip link set pods up
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api -keyout key -out crt -addext subjectAltName=IP:{ADDRESS},DNS:kubernetes.default.svc
echo admin,admin,1,system:masters >tokens
kubectl config set-cluster test --server https://{ADDRESS} --certificate-authority crt
kubectl config set-credentials admin --token admin
kubectl config set-context test --cluster test --user admin
kubectl config use-context test
"""
API_SERVER = f"""kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address={ADDRESS} --advertise-address={ADDRESS}
--secure-port=443 --tls-cert-file=crt --tls-private-key-file=key --token-auth-file=tokens --authorization-mode=RBAC
--service-cluster-ip-range=10.96.0.0/16 --service-account-issuer=test --service-account-key-file=key
--service-account-signing-key-file=key"""
MANAGER = f"kube-controller-manager --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 --root-ca-file=crt --controllers={CONTROLLERS}"

until = partial(await_state, timeout_s=TIMEOUT_S, every_s=0.3)


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=2 * TIMEOUT_S, **options)
    if done.returncode:
        raise ChildProcessError(f"{command[0]} ended with {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout


class Api:
    """A connection of the administrator, for one thread."""

    def __init__(self, folder):
        self.connection = http.client.HTTPSConnection(
            ADDRESS, context=ssl.create_default_context(cafile=folder / "crt")
        )

    def call(self, method, path, body=None):
        """Raises LookupError if the object is missing or has been replaced."""
        kind = "merge-patch+json" if method == "PATCH" else "json"
        headers = {"Authorization": "Bearer admin", "Content-Type": f"application/{kind}"}
        request = (method, path, body and json.dumps(body).encode(), headers)
        try:
            self.connection.request(*request)
            response = self.connection.getresponse()
        except OSError, http.client.HTTPException:
            # The server closes idle connections.
            self.connection.close()
            self.connection.request(*request)
            response = self.connection.getresponse()

        answer = json.load(response)
        if response.status in (404, 409):
            raise LookupError(answer["message"])
        assert response.status < 300, answer
        return answer

    def get(self, path):
        return self.call("GET", path)

    def has(self, path):
        try:
            return bool(self.get(path))
        except OSError, LookupError:
            return False


@contextmanager
def control_plane(folder):
    os.environ["KUBECONFIG"] = str(folder / "kubeconfig")
    os.environ["KUBECACHEDIR"] = str(folder / "cache")
    run("sh", "-ec", PREPARE, cwd=folder)
    api = Api(folder)

    with ExitStack() as stack:

        def start(command):
            words = command.split()
            log = stack.enter_context((folder / f"{words[0]}.log").open("w"))
            process = stack.enter_context(subprocess.Popen(words, cwd=folder, stdout=log, stderr=log))
            stack.callback(process.kill)

        start("etcd --data-dir etcd --unsafe-no-fsync")
        start(API_SERVER)
        until("the API server", lambda: api.has("/api/v1/namespaces/default"))

        start(MANAGER)
        until("the controllers", lambda: api.has("/api/v1/namespaces/default/serviceaccounts/default"))
        yield api
