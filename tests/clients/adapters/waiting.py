"""Waiting for a state by asking for it, never by time."""

from harness import await_state

from .base import BrokerError

WAIT_S = 15
# Creation is acknowledged before every broker knows the topic, and metadata names a leader before that one serves.
NOT_YET = {3: "unknown topic or partition", 5: "no leader", 6: "not the leader"}


def await_partitions(client, name, count, seconds=WAIT_S):
    """Waits as an application does, by asking, until all partitions serve."""

    def there():
        try:
            return client.partitions(name) == count and all(client.probe.watermarks(name, p) for p in range(count))
        except BrokerError as error:
            if error.code in NOT_YET:
                return False
            raise

    await_state(f"{count} partitions of {name}", there, seconds)
