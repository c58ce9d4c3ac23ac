"""`setup.file`: the cluster stores the digest of each content that it has applied, and must not apply that content again.

Each file grants a right that is revoked afterwards. A node that applies the file again therefore fails the comparison of the ACLs.
"""

import json

import admin
import schemas
from acknowledged import Acknowledged
from harness import eventually, expect
from release_cluster import ReleaseCluster

FOLDER = "setup"
TOPIC = "from-setup"
USER = "dave"
REVOKED_TOPIC = "revoked"
DIGEST_KEY = "setup.file.digest"
QUOTA = {"consumer_byte_rate": 2_000_000}


def select(cluster: ReleaseCluster, name: str) -> None:
    """Takes effect when the nodes start."""
    cluster.settings["setup.file"] = f"../{FOLDER}/{name}"


def prepare(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Writes a file with a new content for the next start."""
    name = f"setup-{len(state.setup_files) + 1}.yaml"
    content = {
        "topics": [{"name": TOPIC, "partitions": 1}],
        "users": [{"name": USER, "password_file": "password.txt"}],
        "acls": [
            {"user": USER, "operations": ["read"], "resource": f"topic:{topic}"} for topic in (TOPIC, REVOKED_TOPIC)
        ],
        "quotas": [{"entity": f"user/{USER}", "limits": QUOTA}],
        "schemas": [{"subject": TOPIC, "file": "schema.avsc"}],
    }

    folder = cluster.folder / FOLDER
    folder.mkdir(exist_ok=True)
    (folder / name).write_text(f"# {name}\n{json.dumps(content)}\n")
    (folder / "password.txt").write_text("password")
    (folder / "schema.avsc").write_text(json.dumps({"type": "fixed", "name": "Setup", "size": 1}))

    state.setup_files.append(name)
    select(cluster, name)


def note_applied(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Notes what the start has created, and revokes one of the rights."""
    node = cluster.nodes[0]

    def check_digests() -> None:
        digests = admin.settings(node, "").get(DIGEST_KEY, "").split(",")
        expect("the number of digests of setup files", len(set(digests) - {""}), len(state.setup_files))

    eventually(check_digests)
    state.settings[""][DIGEST_KEY] = admin.settings(node, "")[DIGEST_KEY]

    if TOPIC not in state.records:
        state.add_topic(TOPIC, 1, {})
    state.logins[USER] = ["SCRAM-SHA-512", "password"]
    state.quotas[USER] = dict(QUOTA)
    schemas.note(node, state, f"/subjects/{TOPIC}/versions/1")

    expect("the rights from the setup file", admin.grants(node).get(USER), [TOPIC, REVOKED_TOPIC])
    admin.revoke(node, USER, REVOKED_TOPIC)
    state.grants[USER] = [TOPIC]
