"""The history of a group, and its checks.

All members append their events to one file, each with one write, so the order of the lines is the order in time. A line is
`MEMBER EVENT NUMBER…`. A member reports what it has received afterwards, and what it gives up before.
"""

import time
from collections import Counter, defaultdict
from dataclasses import dataclass

from runner.common import Failure

SESSION_TIMEOUT_S = 6


class History:
    """`next_offsets` has, for each partition, the offset below which all records were processed."""

    def __init__(self, path):
        self.path, self.position = path, 0
        self.next_offsets = Counter()
        path.touch()

    def append(self, *words):
        with self.path.open("a") as file:
            file.write(" ".join(map(str, words)) + "\n")

    def update(self):
        """Checks the new events."""
        with self.path.open("rb") as file:
            file.seek(self.position)
            text, end, _ = file.read().rpartition(b"\n")
        self.position += len(text + end)
        for line in text.decode().splitlines():
            member, event, *numbers = line.split()
            try:
                getattr(self, f"on_{event}")(member, *map(int, numbers))
            except Failure as failure:
                raise Failure(f"{self.path.name}: {line}: {failure}") from None


@dataclass
class Ownership:
    member: str
    # The highest confirmed commit before the assignment.
    floor: int
    has_read: bool = False
    end: str | None = None


class ConsumerHistory(History):
    """No partition has two owners, no record is skipped, and a new owner does not read below a confirmed commit.

    Two assignments of a partition may overlap in two cases, with Kafka too:
    - One of the members reads nothing. librdkafka can apply an assignment after a heartbeat has reported that it does not have it.
    - The session of the earlier member has expired: a session timeout has passed since the last fault, and it reports the partition as lost.
    """

    def __init__(self, path, clock=time.monotonic):
        super().__init__(path)
        self.clock, self.fault_at = clock, clock()
        self.owners = defaultdict(dict)  # partition: {member: ownership}
        self.overlaps = defaultdict(list)  # partition: (earlier, later, whether a session can have expired)
        self.commits = Counter()
        self.releases = Counter()  # of each member: how often it gave up its last partition
        self.reads = Counter()

    def on_fault(self, _):
        self.fault_at = self.clock()

    def on_assigned(self, member, *partitions):
        can_have_expired = self.clock() - self.fault_at >= SESSION_TIMEOUT_S
        for partition in set(partitions) - self.partitions(member):
            new = Ownership(member, self.commits[partition])
            self.overlaps[partition] += [
                (earlier, new, can_have_expired) for earlier in self.owners[partition].values()
            ]
            self.owners[partition][member] = new

    def on_revoked(self, member, *partitions, end="revoked"):
        had = self.partitions(member)
        for partition in had & set(partitions):
            self.owners[partition].pop(member).end = end
            self.check_overlaps(partition)
        self.releases[member] += bool(had) and not self.partitions(member)

    def on_lost(self, member, *partitions):
        self.on_revoked(member, *partitions, end="lost")

    def on_ended(self, member):
        self.on_revoked(member, *self.partitions(member))

    def on_read(self, member, partition, offset):
        if not (ownership := self.owners[partition].get(member)):
            raise Failure("the member does not own the partition")
        if offset > self.next_offsets[partition]:
            raise Failure(f"no member has read offset {self.next_offsets[partition]}")
        if offset < ownership.floor:
            raise Failure(f"offset {ownership.floor} was committed before the assignment")
        ownership.has_read = True
        self.check_overlaps(partition)
        self.next_offsets[partition] = max(self.next_offsets[partition], offset + 1)
        self.reads[member] += 1

    def on_committed(self, _, partition, offset):
        self.commits[partition] = max(self.commits[partition], offset)

    def check_overlaps(self, partition):
        for earlier, later, can_have_expired in self.overlaps[partition]:
            if earlier.has_read and later.has_read and (earlier.end == "revoked" or not can_have_expired):
                raise Failure(f"{later.member} received partition {partition} while {earlier.member} owned it")

    def partitions(self, member):
        return {partition for partition, owners in self.owners.items() if member in owners}

    def is_balanced(self, members, partitions):
        parts = [self.partitions(member) for member in members]
        return len(set().union(*parts)) == partitions and all(len(part) == partitions // len(members) for part in parts)

    def __str__(self):
        owners = {partition: list(owners) for partition, owners in self.owners.items()}
        return f"{self.path.name}: owners {owners}, read up to {dict(self.next_offsets)}"


class ShareHistory(History):
    """A record is completed at most once, so an accepted one never returns. Only rejected records become dead letters.

    A client can still hold a record from a leader that has failed. So a delivery after the completion is no fault by itself, but the
    broker must refuse its acknowledgement. Only confirmed acknowledgements are events.
    """

    def __init__(self, path):
        super().__init__(path)
        self.delivered = defaultdict(set)  # partition: offsets
        self.completions = {}  # (partition, offset): (event, member)
        self.late = set()  # (member, partition, offset): deliveries after the completion
        self.reads = Counter()
        self.redeliveries = 0

    def on_fault(self, _):
        pass

    on_ended = on_fault

    def on_read(self, member, partition, offset, delivery_count):
        self.delivered[partition].add(offset)
        while self.next_offsets[partition] in self.delivered[partition]:
            self.next_offsets[partition] += 1
        if (partition, offset) in self.completions:
            self.late.add((member, partition, offset))
        self.reads[member] += 1
        self.redeliveries += delivery_count > 1

    def on_released(self, member, partition, offset):
        if (member, partition, offset) in self.late:
            raise Failure(f"the record returned after {self.completions[partition, offset]}")

    def on_accepted(self, member, partition, offset, event="accepted"):
        if (partition, offset) in self.completions:
            raise Failure(f"the record returned after {self.completions[partition, offset]}")
        self.completions[partition, offset] = event, member

    def on_rejected(self, member, partition, offset):
        self.on_accepted(member, partition, offset, "rejected")

    def is_balanced(self, _members, _partitions):
        return True

    def missing_letters(self, letters):
        """Checks the (partition, offset) of all dead letters. Returns the rejected records that have none."""
        for record in letters:
            if self.completions.get(record, [None])[0] == "accepted":
                raise Failure(f"{self.path.name}: the accepted record {record} is a dead letter")
        return {record for record, (event, _) in self.completions.items() if event == "rejected"} - letters

    def __str__(self):
        return f"{self.path.name}: delivered up to {dict(self.next_offsets)}, {self.redeliveries} redeliveries"
