"""Three nodes with their command line and their consoles. Each output is checked for the password of the test sink."""

import json
import shutil
import subprocess
import urllib.request

from runner.broker import Broker, ChronikNode
from runner.common import await_state
from runner.process import chronik_command, free_ports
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
SETTINGS = {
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


def wait_for(what, condition):
    return await_state(what, condition, TIMEOUT_S, POLL_S)


class ConsoleNode(ChronikNode):
    """Node 1 watches the workers, node 2 has a read-only console, and node 3 knows no Connect cluster."""

    def join(self, nodes):
        super().join(nodes)
        used = {port for node in nodes for name, port in vars(node).items() if name.endswith("port")}
        self.login_port = next(port for port in free_ports(len(used) + 1) if port not in used)
        self.settings["listeners"] += f",SASL_PLAINTEXT://{self.host}:{self.login_port}"

        if self.number == 2:
            self.settings["console.mode"] = "read-only"
        if self.number == 3:
            del self.settings["connect.cluster.main.urls"]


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


class Cluster(Broker):
    """The nodes, and two workers that start on demand. The logs stay in the folder."""

    def __init__(self, folder):
        self.workers = [Worker(folder / f"worker{number}", port) for number, port in enumerate(free_ports(2), 1)]
        self.urls = ",".join(worker.url for worker in self.workers)
        super().__init__(ConsoleNode, 3, {**SETTINGS, "connect.cluster.main.urls": self.urls}, folder)

    def __exit__(self, *_):
        for worker in self.workers:
            worker.kill()
        super().__exit__()

        without_password(self.log())
        for node in self.nodes:
            shutil.rmtree(node.folder / node.data_folder)

    def start_workers(self):
        for worker in self.workers:
            worker.bootstrap = self.bootstrap
        self.start_nodes([worker for worker in self.workers if not worker.alive()])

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

    def run(self, *arguments, code=0, connect=None, stdin=""):
        """`connect` replaces the URLs of the workers; an empty text selects no Connect cluster."""
        program = chronik_command("", {})[0]
        variables = {"HOME": self.dir, "CHRONIK_BOOTSTRAP": self.bootstrap, "CHRONIK_REGISTRY": "none"}
        if connect != "":
            variables["CHRONIK_CONNECT"] = connect or self.urls

        command = [program, *map(str, arguments)]
        done = subprocess.run(
            command, env=variables, input=stdin, check=False, capture_output=True, text=True, timeout=TIMEOUT_S
        )
        output = without_password(done.stdout + done.stderr)
        # pytest shows this after a failure.
        print("$ chronik", *arguments, f"\n{output}")
        assert done.returncode == code, output
        return done

    def chronik(self, *arguments, **options):
        """All output of a command."""
        done = self.run(*arguments, **options)
        return done.stdout + done.stderr

    def json(self, *arguments, **options):
        return json.loads(self.run(*arguments, "-f", "json", **options).stdout)

    def values(self, topic):
        return self.run("consume", topic, "--all", "-f", "%s\\n").stdout.splitlines()

    def audit(self):
        return [json.loads(value) for value in self.values("__chronik_audit")]
