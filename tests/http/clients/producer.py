"""`producer.py URL TOPIC`: writes numbered records with kafka-bridge-client until SIGTERM."""

import itertools
import json
import signal
import sys
import time

from kafka_bridge_client import KafkaBridgeProducer
from kafka_bridge_client.exceptions import KafkaBridgeResourceException

BATCH_RECORDS = 4
# It leaves the readers enough of two cores.
PAUSE_S = 0.05

url, topic = sys.argv[1:]
producer = KafkaBridgeProducer(url, timeout=60)
# The last request gets its answer, so that no record arrives after the end of this program.
signals = []
signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))

for first in itertools.count(step=BATCH_RECORDS):
    ids = list(range(first, first + BATCH_RECORDS))

    # A failed request is not repeated, so no record may exist twice.
    try:
        producer.sends(topic, [{"key": str(id), "value": {"id": id}} for id in ids])
        print(json.dumps({"event": "acknowledged", "ids": ids}))
    except KafkaBridgeResourceException:
        print(json.dumps({"event": "failed", "ids": ids}))

    time.sleep(PAUSE_S)
    if signals:
        break
