"""The kafka-python client of security/test_cluster.py, which describes its environment and output."""

import logging
import os
from itertools import islice

from kafka import KafkaConsumer, KafkaProducer
from kafka.net.sasl.oauth import AbstractTokenProvider

BOOTSTRAP, CA, METHOD, SECRET, TOPIC = (os.environ[name] for name in ("BOOTSTRAP", "CA", "METHOD", "SECRET", "TOPIC"))
PARTITIONS = 3


class Token(AbstractTokenProvider):
    def token(self):
        return SECRET


logging.basicConfig()
settings = {"bootstrap_servers": BOOTSTRAP, "ssl_cafile": CA}
if METHOD == "certificate":
    settings |= {"security_protocol": "SSL", "ssl_certfile": SECRET, "ssl_keyfile": SECRET}
else:
    settings |= {"security_protocol": "SASL_SSL", "sasl_mechanism": METHOD, "sasl_plain_username": "alice", "sasl_plain_password": SECRET,
                 "sasl_oauth_token_provider": Token()}
producer = KafkaProducer(**settings)
for partition in range(PARTITIONS):
    producer.send(TOPIC, b"%d" % partition, partition=partition).get()
producer.close()
consumer = KafkaConsumer(TOPIC, group_id=TOPIC, auto_offset_reset="earliest", **settings)
for record in islice(consumer, PARTITIONS):
    print("read", record.value.decode())
consumer.close()
