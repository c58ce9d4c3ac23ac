"""librdkafka's producer. `../real_clients.py` describes the arguments and the output."""

import os
import sys
import time
from functools import partial
from itertools import cycle, islice
from threading import Thread

from confluent_kafka import KafkaError, Producer  # type: ignore[import-not-found]

VALUE_BYTES = 1000
# At the full rate, new random bytes would be the limit. A value repeats after 32 MB, which is beyond the window of a fast compressor.
POOL = 32_000


def check(errors: list[KafkaError]) -> None:
    for error in errors:
        if error and error.code() != KafkaError._PURGE_QUEUE:
            sys.exit(f"a record failed: {error}")


def at_rate(producer: Producer, topic: str, rate: int, seconds: int) -> None:
    lines, errors = [], []

    def delivered(planned: float, error: object, _: object) -> None:
        errors.append(error)
        lines.append(f"{planned},{(time.time() - planned) * 1000}")

    def poll() -> None:
        while len(lines) < rate * seconds:
            producer.poll(0.1)

    # poll waits only for whole milliseconds, so it cannot also wait for the time of the next record.
    poller = Thread(target=poll, daemon=True)
    poller.start()
    begin = time.time()
    for number in range(rate * seconds):
        planned = begin + number / rate
        time.sleep(max(planned - time.time(), 0))
        producer.produce(topic, os.urandom(VALUE_BYTES), on_delivery=partial(delivered, planned))
    poller.join()
    check(errors)
    print("\n".join(lines))


def at_full_rate(producer: Producer, topic: str, seconds: int, errors: list[KafkaError]) -> None:
    values = cycle([os.urandom(VALUE_BYTES) for _ in range(POOL)])
    sent = 0
    course: list[int] = []
    begin = time.monotonic()
    for second in range(1, seconds + 1):
        while time.monotonic() < begin + second:
            try:
                for value in islice(values, 1000):
                    producer.produce(topic, value)
                    sent += 1
                producer.poll(0)
            except BufferError:
                producer.poll(0.001)
        course.append(sent - len(producer) - sum(course))

    # A slow broker would need many seconds for the rest of the queue.
    producer.purge(in_flight=False)
    producer.flush()
    print(sent - len(errors), *course)


def main(bootstrap: str, topic: str, rate: str, seconds: str, *settings: str) -> None:
    chosen = dict(setting.split("=", 1) for setting in settings)
    errors: list[KafkaError] = []

    def delivered(error: KafkaError | None, _: object) -> None:
        if error:
            errors.append(error)

    # At the full rate, a call into Python for each record would be the limit.
    producer = Producer(
        {"bootstrap.servers": bootstrap, "on_delivery": delivered, "delivery.report.only.error": rate == "0", **chosen}
    )
    producer.produce(topic, os.urandom(VALUE_BYTES))
    producer.flush()
    check(errors)

    print("ready", flush=True)
    sys.stdin.read()
    if rate == "0":
        at_full_rate(producer, topic, int(seconds), errors)
    else:
        at_rate(producer, topic, int(rate), int(seconds))
    check(errors)


if __name__ == "__main__":
    main(*sys.argv[1:])
