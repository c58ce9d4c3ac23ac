"""Three nodes with an HTTP proxy behind nginx, and librdkafka as the witness of what they have stored."""

import json
import shutil
from contextlib import closing
from typing import NamedTuple

from confluent_kafka import Consumer, KafkaError, TopicPartition
from harness import Cluster, Failure, Node, Process, await_state, free_ports
from harness.settings import SHORT_SESSIONS, common_settings

TIMEOUT_S = 60
SETTINGS = {
    "journal.file.bytes": 16 << 20,
    "min.insync.replicas": 2,
    "share.coordinator.state.topic.num.partitions": 8,
    **SHORT_SESSIONS,
}


class Record(NamedTuple):
    partition: int
    offset: int
    value: object


class ProxyNode(Node):
    def derived_settings(self):
        return super().derived_settings() | {"http.proxy.listener": self.address_of("proxy")}


class Balancer(Process):
    """nginx, which sends each request to the next node. `locations` are further blocks of its server."""

    # nginx logs its system after it has opened the listener.
    ready_text = "OS: Linux"

    def __init__(self, folder, nodes, locations=""):
        super().__init__(folder)
        self.locations = locations
        self.nodes = nodes
        self.address = f"127.0.0.1:{free_ports(1)[0]}"

    def arguments(self):
        # By default, nginx avoids a node for 10 s after a failure. Quick restarts in turn would leave it no node.
        servers = " ".join(f"server {node.address_of('proxy')} max_fails=0;" for node in self.nodes)
        kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        paths = " ".join(f"{kind}_temp_path {self.folder};" for kind in kinds)

        config = self.folder / "nginx.conf"
        config.write_text(f"""
            daemon off; master_process off; pid {self.folder}/nginx.pid; error_log stderr notice;
            events {{}}
            http {{
                access_log {self.folder}/access.log; {paths}
                upstream nodes {{ {servers} }}
                server {{
                    listen {self.address};
                    location / {{ proxy_pass http://nodes; proxy_set_header Host $http_host; }}
                    {self.locations}
                }}
            }}
        """)
        return ["nginx", "-e", "stderr", "-c", config]


class ProxyCluster(Cluster):
    """`url` is the address of the balancer. The logs stay in the folder."""

    def __init__(self, folder):
        super().__init__(folder, 3, common_settings(3) | SETTINGS, node_type=ProxyNode, has_registry=True)
        self.start()
        self.await_health()

        self.balancer = Balancer(folder / "nginx", self.nodes)
        self.balancer.start()
        self.url = f"http://{self.balancer.address}"

    def __exit__(self, *_):
        self.balancer.kill()
        super().__exit__()
        for node in self.nodes:
            shutil.rmtree(node.data)

    def command_variables(self):
        return super().command_variables() | {"CHRONIK_REGISTRY": "none"}

    def consumer(self, group="unused"):
        settings = {"enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 20}
        return closing(Consumer({"bootstrap.servers": self.bootstrap, "group.id": group, **settings}))

    def records(self, topic, decode=json.loads):
        """All records of a topic, by partition and offset."""
        records = []
        with self.consumer() as consumer:
            unfinished = set(consumer.list_topics(topic, TIMEOUT_S).topics[topic].partitions)
            assert unfinished, f"{topic} has no partitions"
            consumer.assign([TopicPartition(topic, partition, 0) for partition in unfinished])

            def has_read_all():
                for message in consumer.consume(1000, 0.05):
                    if not message.error():
                        records.append(Record(message.partition(), message.offset(), decode(message.value())))
                    elif message.error().code() == KafkaError._PARTITION_EOF:
                        unfinished.discard(message.partition())
                    else:
                        raise Failure(f"librdkafka cannot read {topic}: {message.error()}")
                return not unfinished

            await_state(f"the end of {topic}", has_read_all, TIMEOUT_S)
        return sorted(records)

    def committed(self, group, topic, partitions):
        """The committed offset of each of these partitions."""
        with self.consumer(group) as consumer:
            found = consumer.committed([TopicPartition(topic, partition) for partition in partitions], TIMEOUT_S)
        return {one.partition: one.offset for one in found}
