"""Three nodes with their command line and their consoles. Each output is checked for the password of the test sink."""

import json
import re
import shlex
import shutil
import urllib.request

from harness import Cluster, await_state, free_ports
from harness.settings import NODE_SECRET, common_settings
from workers import GROUP, POLL_S, TIMEOUT_S, Worker, exchange

PASSWORD = "sesame-4711-opens"
MASK = "********"
# The rights on the cluster of each user of the console. `admin` is a super user.
RIGHTS = {
    "guest": [],
    "viewer": ["describe"],
    "reader": ["describe", "describe-configs"],
    "operator": ["alter"],
}
LOGINS = " ".join(f'user_{user}="login-of-{user}"' for user in ["admin", *RIGHTS])
SETTINGS = NODE_SECRET | {
    "journal.file.bytes": 16 << 20,
    "auto.create.topics.enable": "false",
    "audit.enable": "true",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    # The workers and the command line use the listener without logins.
    "super.users": "User:ANONYMOUS;User:admin",
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": (
        f"org.apache.kafka.common.security.plain.PlainLoginModule required {LOGINS};"
    ),
}

# Exit codes.
FAILED = 1
USAGE = 2
INVALID = 3
UNREACHABLE = 6
NOT_FOUND = 8
PARTIAL = 9
UNEXPECTED_STATE = 10


def without_password(text):
    assert PASSWORD not in text
    return text


def commands_in(output):
    """The arguments of each command in a diagnosis. The problems of the cluster come before its line of state."""
    diagnosis = output[re.search(r"^\S+: (FAILED|RUNNING|Empty|Stable), ", output, re.MULTILINE).start() :]
    return [shlex.split(line) for line in re.findall(r"^  \$ chronik (.*)$", diagnosis, re.MULTILINE)]


def wait_for(what, condition):
    return await_state(what, condition, TIMEOUT_S, POLL_S)


class Console:
    """The API of a node, in the session of a user."""

    def __init__(self, node, user):
        self.url = f"http://{node.admin_address}/api/v1"
        self.opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
        self.call("POST", "/login", {"user": user, "password": f"login-of-{user}"})

    def request(self, method, path, body=None):
        status, text = exchange(self.opener, method, self.url + path, body, {"X-Chronik": "1"})
        return status, json.loads(without_password(text))

    def call(self, method, path, body=None, status=200):
        found, content = self.request(method, path, body)
        assert found == status, content
        return content

    def get(self, path, status=200):
        return self.call("GET", path, status=status)


class ConnectCluster(Cluster):
    """The nodes, and two workers that start on demand. The logs stay in the folder."""

    def __init__(self, folder):
        self.workers = [Worker(folder / f"worker{number}", port) for number, port in enumerate(free_ports(2), 1)]
        self.urls = ",".join(worker.url for worker in self.workers)
        super().__init__(folder, 3, {**common_settings(3), **SETTINGS, "connect.cluster.main.urls": self.urls})

        for node in self.nodes:
            node.listeners.append("SASL_PLAINTEXT")
        # Node 1 watches the workers, node 2 has a read-only console, and node 3 knows no Connect cluster.
        self.node(2).settings["console.mode"] = "read-only"
        del self.node(3).settings["connect.cluster.main.urls"]

    def __exit__(self, *_):
        for worker in self.workers:
            worker.kill()
        super().__exit__()

        without_password(self.log())
        for node in self.nodes:
            shutil.rmtree(node.data)

    def start_workers(self):
        for worker in self.workers:
            worker.bootstrap = self.bootstrap
        if stopped := [worker for worker in self.workers if not worker.alive()]:
            self.start(*stopped)

    def rest(self, method, path, body=None):
        """A request to a worker that runs."""
        return next(worker for worker in self.workers if worker.alive()).call(method, path, body)

    def await_group(self, state):
        """Waits for a state of the group of the workers."""

        def has_state():
            return any(group["group"] == GROUP and group["state"] == state for group in self.json("group", "list"))

        wait_for(f"the state {state} of the workers", has_state)

    def console(self, user="admin", node=1):
        return Console(self.nodes[node - 1], user)

    def attempt(self, *arguments, connect=None, **options):
        """`connect` replaces the URLs of the workers; an empty text selects no Connect cluster."""
        variables = {} if connect == "" else {"CHRONIK_CONNECT": connect or self.urls}
        done = super().attempt(*arguments, variables=variables, **options)

        # pytest shows this after a failure.
        print("$ chronik", *arguments, f"\n{without_password(done.stdout + done.stderr)}")
        return done

    def chronik(self, *arguments, code=0, **options):
        """All output of a command."""
        done = self.attempt(*arguments, **options)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def values(self, topic):
        return self.run("consume", topic, "--all", "-f", "%s\\n").splitlines()

    def audit(self):
        return [json.loads(value) for value in self.values("__chronik_audit")]
