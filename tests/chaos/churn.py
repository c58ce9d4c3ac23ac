"""Topics are created and deleted between the faults. Acknowledged changes must persist over every restart."""

from confluent_kafka import KafkaError, KafkaException, TopicCollection
from confluent_kafka.admin import AdminClient, NewTopic

from harness import await_state
from workload import COMMON

CALL_TIMEOUT_S = 10
# A client first retries the node that it was connected to.
SETTLE_TIMEOUT_S = 40
# Number of topics. The oldest one is deleted when a new one is created.
KEPT = 3
# Errors that mean that the requested state already exists.
DONE = {"create": KafkaError.TOPIC_ALREADY_EXISTS, "delete": KafkaError.UNKNOWN_TOPIC_OR_PART}


class Churn:
    def __init__(self, bootstrap):
        self.admin = AdminClient({**COMMON, "bootstrap.servers": bootstrap})
        self.next = 0
        self.exists, self.deleted, self.unknown = [], set(), set()

    def turn(self):
        """Creates a topic and deletes the oldest one. Failed requests have an unknown outcome."""
        name = f"churn-{self.next}"
        self.next += 1
        self.attempt("create", name, self.admin.create_topics([NewTopic(name, 2, -1)], operation_timeout=CALL_TIMEOUT_S)[name])
        if len(self.exists) > KEPT:
            name = self.exists.pop(0)
            self.attempt("delete", name, self.admin.delete_topics([name], operation_timeout=CALL_TIMEOUT_S)[name])

    def attempt(self, what, name, future):
        try:
            future.result(CALL_TIMEOUT_S)
        except KafkaException as error:
            if error.args[0].code() != DONE[what]:
                self.unknown.add(name)
                return
        except TimeoutError:
            self.unknown.add(name)
            return
        if what == "create":
            self.exists.append(name)
        else:
            self.deleted.add(name)

    def present(self):
        """The existing topics of this test; None until the client has reconnected."""
        names = sorted({*self.exists, *self.deleted})
        found = set()
        for name, future in (self.admin.describe_topics(TopicCollection(names)) if names else {}).items():
            try:
                future.result(CALL_TIMEOUT_S)
                found.add(name)
            except TimeoutError:
                return None
            except KafkaException as error:
                if error.args[0].code() != KafkaError.UNKNOWN_TOPIC_OR_PART:
                    return None
        return found, "all answered"

    def faults(self):
        """Violations in the current state. Call it when the broker is ready."""
        found, _ = await_state("the description of topics", self.present, SETTLE_TIMEOUT_S)
        lost = [name for name in self.exists if name not in found]
        back = sorted(self.deleted & found)
        return [f"topic {name} was created and is gone" for name in lost] + [f"topic {name} was deleted and is back" for name in back]
