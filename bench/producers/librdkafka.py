"""librdkafka's producer. `bench/real_clients.py` describes the arguments and the output."""

import sys
import time
from functools import partial
from threading import Thread

from confluent_kafka import Producer  # type: ignore[import-not-found]

VALUE = bytes(1000)


def fail(error: object, _: object) -> None:
    if error:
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
        producer.produce(topic, VALUE, on_delivery=partial(delivered, planned))
    poller.join()
    for error in errors:
        fail(error, None)
    print("\n".join(lines))


def at_full_rate(producer: Producer, topic: str, seconds: int) -> None:
    begin, count = time.monotonic(), 0
    while time.monotonic() < begin + seconds:
        try:
            for _ in range(1000):
                producer.produce(topic, VALUE)
                count += 1
            producer.poll(0)
        except BufferError:
            producer.poll(0.001)
    producer.flush()
    print(count / (time.monotonic() - begin), count)


def main(bootstrap: str, topic: str, rate: str, seconds: str, *settings: str) -> None:
    chosen = dict(setting.split("=", 1) for setting in settings)
    # At the full rate, a call into Python for each record would be the limit.
    producer = Producer({"bootstrap.servers": bootstrap, "on_delivery": fail, "delivery.report.only.error": rate == "0", **chosen})
    producer.produce(topic, VALUE)
    producer.flush()
    print("ready", flush=True)
    sys.stdin.read()
    if rate == "0":
        at_full_rate(producer, topic, int(seconds))
    else:
        at_rate(producer, topic, int(rate), int(seconds))


if __name__ == "__main__":
    main(*sys.argv[1:])
