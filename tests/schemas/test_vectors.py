"""The responses of Confluent's registry to our schemas, through HTTP."""

import json
import re

import pytest
from harness import OPTIONS, REPOSITORY
from registry_cluster import RegistryCluster, versions

VECTORS = json.loads((REPOSITORY / "crates/decisions/schema/src/tests/vectors.json").read_text())
# Without --long, every seventh pair of schemas is compared.
STEP = 1 if OPTIONS.long else 7


@pytest.fixture(scope="module")
def registry(tmp_path_factory):
    with RegistryCluster(tmp_path_factory.mktemp("cluster"), 1) as cluster:
        yield cluster.registry()


@pytest.mark.parametrize("kind", ["AVRO", "PROTOBUF", "JSON"])
def test_texts_guids_and_verdicts(registry, kind):
    schemas = VECTORS[kind]["schemas"]
    bodies = [{"schemaType": kind, "schema": schema["sent"]} for schema in schemas]
    for old, (schema, body) in enumerate(zip(schemas, bodies)):
        subject = f"{kind}-{old}"
        registered = registry.register(subject, body)
        assert registered["guid"] == schema["guid"], schema
        assert registry.ok("GET", f"/schemas/ids/{registered['id']}")["schema"] == schema["canonical"]
        assert (
            registry.ok("POST", f"{versions(subject + '-normalized')}?normalize=true", body)["schema"]
            == schema["normalized"]
        )
        for new in range(old % STEP, len(schemas), STEP):
            expected = VECTORS[kind]["backward"][old][new]
            verdict = registry.ok("POST", f"/compatibility{versions(subject)}/latest?verbose=true", bodies[new])
            assert verdict["is_compatible"] == (expected is True), (old, new, verdict)
            if expected and expected is not True:
                assert set(re.findall(r"errorType: ?['\"](\w+)", " ".join(verdict["messages"]))) == set(expected), (
                    old,
                    new,
                    verdict,
                )
