"""Registrations at all nodes while the leader of the registry's topic is killed."""

import http.client
import itertools
from concurrent.futures import ThreadPoolExecutor

from harness import OPTIONS, await_state
from registry_cluster import TIMEOUT_S, RegistryCluster, fixed, versions

KILLS = 12 if OPTIONS.long else 1
SETTINGS = {"min.insync.replicas": 2, "broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 500}


def all_versions(registry):
    """A response has at most 1,000."""
    found = []
    while page := registry.ok("GET", f"/schemas?offset={len(found)}"):
        found += page
    return found


def test_acknowledged_versions_keep_their_ids(tmp_path):
    acknowledged, is_running = [[], [], []], True

    def write(node):
        """Registers at one node, and reads each version at the next one at once."""
        writer, reader = cluster.registry(node), cluster.registry((node + 1) % 3)
        for number in itertools.takewhile(lambda _: is_running, itertools.count()):
            # All nodes register the same texts, in their own subjects.
            subject, body = f"node{node}-{number}", fixed("f", number + 1)
            try:
                status, content = writer.call("POST", versions(subject), body)
                assert status == 200 or status >= 500, content
                if status == 200:
                    acknowledged[node].append((subject, content["id"], body["schema"]))
                    status, content = reader.call("GET", f"{versions(subject)}/1")
                    assert status == 200 or status >= 500, content
            except OSError, http.client.HTTPException:
                await_state("the start of the node", lambda: cluster.nodes[node].alive(), TIMEOUT_S)

    def await_writes(nodes):
        before = [len(written) for written in acknowledged]

        def have_written():
            for writer in writers:
                assert not writer.done(), writer.result()
            return all(len(acknowledged[node]) >= before[node] + (20 if OPTIONS.long else 4) for node in nodes)

        await_state(f"registrations at the nodes {nodes}", have_written, TIMEOUT_S)

    with RegistryCluster(tmp_path, 3, SETTINGS) as cluster, ThreadPoolExecutor(3) as pool:
        writers = [pool.submit(write, node) for node in range(3)]
        try:
            await_writes([0, 1, 2])
            for _ in range(KILLS):
                cluster.run("cluster", "health", "--wait", f"{TIMEOUT_S - 10}s")
                leader = (
                    cluster.administrator.list_topics("_schemas", TIMEOUT_S).topics["_schemas"].partitions[0].leader - 1
                )
                cluster.nodes[leader].kill()
                await_writes([node for node in range(3) if node != leader])
                cluster.nodes[leader].start()
                await_writes([0, 1, 2])
        finally:
            is_running = False
        for writer in writers:
            writer.result()
        for node in range(3):
            stored = {(one["subject"], one["id"], one["schema"]) for one in all_versions(cluster.registry(node))}
            assert stored >= set(itertools.chain(*acknowledged))
            assert (
                len({one[1] for one in stored}) == len({one[2] for one in stored}) == len({one[1:] for one in stored})
            )
