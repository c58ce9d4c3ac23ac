"""Kafka Streams with exactly_once_v2, while its instances and the brokers are killed.

The application starts in a classic group on one node, and in a streams group (`group.protocol=streams`) on a cluster.
In the long form it changes between them with its state and offsets. `harness.streams_application` has the checks.
"""

from harness.streams_application import Application


def test_streams(environment):
    # The first protocol creates the internal topics.
    application = Application(environment, "proof", "streams" if len(environment.broker.brokers) > 1 else "classic")
    try:
        application.open()
        for fault in application.plan():
            application.round(fault)
    finally:
        application.kill()
