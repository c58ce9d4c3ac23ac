"""`table.access=direct`: readers have their own keys of the bucket, and brokers serve no files."""

import json

import pytest
from harness import expect
from harness.object_store import ACCESS_KEY, BUCKET, REGION, SECRET_KEY, Proxy, Store
from tables import TableCluster, check, consumed, objects, request


@pytest.mark.long
def test_direct(tmp_path):
    with (
        Store(tmp_path / "minio") as store,
        Proxy(store) as proxy,
        TableCluster(tmp_path / "cluster", 1, proxy.settings, {"table.access": "direct"}) as cluster,
    ):
        readers = duckdb, pyiceberg = cluster.readers()
        duckdb.add_keys(store)
        pyiceberg.catalog.properties |= {
            "s3.access-key-id": ACCESS_KEY,
            "s3.secret-access-key": SECRET_KEY,
            "s3.region": REGION,
            "s3.endpoint": f"http://{store.address}",
        }
        url = pyiceberg.catalog.uri
        for mode in "append", "latest":
            cluster.create(mode, 1, {"table.mode": mode})
            for numbers in range(100), range(95, 105):
                cluster.write(
                    mode, objects(({"number": number} for number in numbers), lambda value: str(value["number"]))
                )
                cluster.sync(mode)
            check(readers, mode, consumed(cluster, mode, is_latest=mode == "latest"))
            expect(
                "the settings of a loaded table",
                json.loads(request("GET", f"{url}/v1/namespaces/topics/tables/{mode}")[1])["config"],
                {},
            )
        expect(
            "the files at the broker",
            {request("GET", f"{url}/files/{BUCKET}/{name}")[0] for name in store.names("tables/")},
            {403},
        )
