"""An import with the defaults of librdkafka. `../applications.py` describes the arguments and the output."""

import os
import sys
from itertools import cycle, islice

from confluent_kafka import KafkaError, Producer  # type: ignore[import-not-found]
from librdkafka import POOL, VALUE_BYTES, check  # type: ignore[import-not-found]

POLL_S = 0.02
REPORT_EVERY = 1000


def main(bootstrap: str, topic: str, records: int) -> None:
    errors: list[KafkaError] = []
    reports = {"on_delivery": lambda error, _: errors.append(error), "delivery.report.only.error": True}
    producer = Producer({"bootstrap.servers": bootstrap, **reports})
    values = cycle([os.urandom(VALUE_BYTES) for _ in range(POOL)])
    producer.produce(topic, next(values))
    producer.flush()
    print("ready", flush=True)

    sent = 0
    while sent < records or len(producer):
        try:
            for value in islice(values, min(REPORT_EVERY, records - sent)):
                producer.produce(topic, value)
                sent += 1
            producer.poll(0 if sent < records else POLL_S)
        except BufferError:
            producer.poll(POLL_S)

        check(errors)
        print(sent - len(producer), flush=True)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
