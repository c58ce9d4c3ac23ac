"""Spark and Trino, each started for a list of queries."""

import json
import os

import tools
from harness import Failure, await_state, command, free_ports, table_tools
from harness.programs import Program
from tables import request

TIMEOUT_S = 600
TRUST_STORE = "-Djavax.net.ssl.trustStore=trusted.jks"


def write_trust_store(folder):
    command(
        [
            "keytool",
            "-importcert",
            "-noprompt",
            "-file",
            os.environ["SSL_CERT_FILE"],
            "-keystore",
            "trusted.jks",
            "-storetype",
            "JKS",
            "-storepass",
            "unused",
        ],
        cwd=folder,
    )


def spark(folder, settings, queries):
    """The rows or the error of each query."""
    python = table_tools.FOLDER / "pyspark"
    with Program(
        folder,
        [
            python / "bin/spark-submit",
            "--master",
            "local[1]",
            "--properties-file",
            "spark.conf",
            "--driver-class-path",
            table_tools.FOLDER / "spark/*",
            "--driver-java-options",
            f"-XX:+UseSerialGC -XX:TieredStopAtLevel=1 {TRUST_STORE}",
            tools.HERE / "spark/query.py",
            "queries.json",
            "results.json",
        ],
        {
            "PATH": f"{python}/bin:{os.environ['PATH']}",
            "JAVA_HOME": str(tools.SPARK_JAVA_HOME),
            "SPARK_LOCAL_IP": "127.0.0.1",
            "SPARK_LOCAL_HOSTNAME": "localhost",
        },
    ) as program:
        catalogs = "".join(
            text.replace("spark.sql.catalog.c", f"spark.sql.catalog.{name}") for name, text in settings.items()
        )
        (folder / "spark.conf").write_text(f"{catalogs}spark.ui.enabled=false\nspark.sql.shuffle.partitions=1\n")
        (folder / "queries.json").write_text(json.dumps(queries))
        write_trust_store(folder)

        program.launch()
        if program.await_exit(TIMEOUT_S):
            raise Failure(f"Spark failed:\n{program.tail()}")
    return json.loads((folder / "results.json").read_text())


def trino(folder, settings, queries):
    (port,), home = free_ports(1), table_tools.FOLDER / "trino/server"
    url = f"http://127.0.0.1:{port}"

    def result(query):
        rows, response = [], request("POST", f"{url}/v1/statement", {"X-Trino-User": "test"}, query.encode())
        while True:
            page = json.loads(response[1])
            rows += page.get("data", [])
            if "nextUri" not in page:
                return json.dumps(page["error"]) if "error" in page else rows
            response = request("GET", page["nextUri"], {"X-Trino-User": "test"})

    with Program(
        folder,
        [
            "java",
            "-Xmx2g",
            "-XX:TieredStopAtLevel=1",
            "-Djdk.attach.allowAttachSelf=true",
            "-Dconfig=config.properties",
            TRUST_STORE,
            "-cp",
            home / "lib/*",
            "io.trino.server.TrinoServer",
        ],
    ) as server:
        tools.properties(
            folder / "config.properties",
            {
                "node.environment": "test",
                "node.internal-address": "127.0.0.1",
                "http-server.http.port": port,
                "discovery.uri": url,
                "plugin.dir": home / "plugin",
                "catalog.config-dir": folder / "catalog",
            },
        )
        (folder / "catalog").mkdir()
        for name, text in settings.items():
            (folder / f"catalog/{name}.properties").write_text(text)
        write_trust_store(folder)

        server.launch()
        await_state(
            "the start of Trino",
            lambda: server.check_alive() or "SERVER STARTED" in server.log(),
            TIMEOUT_S,
            every_s=0.5,
        )
        # The node is listed a few seconds before it gets the splits of a table.
        await_state(
            "a node of Trino",
            lambda: "NO_NODES_AVAILABLE" not in str(result(queries[0])),
            TIMEOUT_S,
            every_s=0.5,
        )
        return [result(query) for query in queries]
