"""The cluster that all client suites share."""

import os

import pytest
import quick
import suites
from harness import CACHE, OPTIONS
from harness.settings import QUICK_GROUPS
from harness.targets import new_cluster


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    if OPTIONS.quick:
        for item in quick.omitted(items):
            item.add_marker("not_quick")


@pytest.fixture(scope="session", autouse=True)
def cluster(tmp_path_factory):
    """The clients of all languages find it through the environment."""
    with new_cluster(suites.target(), tmp_path_factory.mktemp("cluster"), QUICK_GROUPS) as cluster:
        os.environ |= {
            "BOOTSTRAP": cluster.bootstrap,
            "ADMIN_URLS": " ".join(cluster.admin_urls),
            "DATA_DIR": str(cluster.nodes[0].data),
            "TARGET": suites.target(),
            "LONG": "1" if OPTIONS.long else "",
            "NODE_PATH": str(CACHE / "node/node_modules"),
        }
        cluster.start()
        yield cluster
        cluster.stop()
