"""`/metrics` of a cluster in use, in both formats. The OpenMetrics parser of prometheus_client rejects each violation."""

import math
import re
from urllib.request import Request

import pytest
from harness import REPOSITORY, Cluster, Node, await_state
from harness.node import DIRECT
from harness.settings import common_settings
from prometheus_client import parser as text_parser
from prometheus_client.openmetrics import parser as strict_parser

TIMEOUT_S = 60
FORMATS = {"application/openmetrics-text": strict_parser, "text/plain": text_parser}
# Each character that a label must escape, and others that have a meaning in the format.
GROUP = 'a "b" \\n\n{c="d"}, # é'


class ProxyNode(Node):
    def derived_settings(self):
        return super().derived_settings() | {"http.proxy.listener": self.address_of("proxy")}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Three nodes with all listeners and a store, so that each part writes its metrics."""
    folder = tmp_path_factory.mktemp("page")
    settings = common_settings(3) | {
        "admin.metrics.partitions.enable": "true",
        "remote.log.storage.url": (folder / "store").as_uri(),
    }
    with Cluster(folder, 3, settings, node_type=ProxyNode, has_registry=True) as cluster:
        cluster.start()
        cluster.await_health()
        cluster.run("topic", "create", "orders", "-p", 3, "-c", "remote.storage.enable=true")
        cluster.run("produce", "orders", "first")
        cluster.run("consume", "orders", "--group", GROUP, "--from", "start", "-n", 1)
        DIRECT.open(f"http://{cluster.nodes[0].address_of('proxy')}/topics", timeout=TIMEOUT_S).close()
        yield cluster


def scrape(cluster, media_type):
    """The metric families of all nodes."""
    families = []
    for url in cluster.admin_urls:
        with DIRECT.open(Request(f"{url}/metrics", headers={"Accept": media_type}), timeout=TIMEOUT_S) as response:
            assert response.headers.get_content_type() == media_type
            families += FORMATS[media_type].text_string_to_metric_families(response.read().decode())
    return families


@pytest.mark.parametrize("media_type", FORMATS)
def test_labels_keep_their_values(cluster, media_type):
    def has_group():
        samples = [sample for family in scrape(cluster, media_type) for sample in family.samples]
        return GROUP in {sample.labels.get("group") for sample in samples}

    await_state("a series of the group", has_group, TIMEOUT_S)


@pytest.mark.parametrize("media_type", FORMATS)
def test_each_histogram_of_the_manual_has_the_infinite_bucket(cluster, media_type):
    documented = re.findall(r"^\| `(\w+)` \| histogram", (REPOSITORY / "docs/metrics.md").read_text(), re.MULTILINE)
    with_infinite_bucket = {
        family.name
        for family in scrape(cluster, media_type)
        for sample in family.samples
        if float(sample.labels.get("le", 0)) == math.inf
    }
    assert documented and with_infinite_bucket == set(documented)
