"""The history of a group, and its checks.

All members append their events to one file, each with one write, so the order of the lines is the order in time. A line is
`MEMBER EVENT NUMBER…`. A member reports what it has received afterwards, and what it gives up before.
"""

import time
from collections import Counter, defaultdict
from collections.abc import Callable, Collection
from dataclasses import dataclass
from pathlib import Path

from .errors import Failure

SESSION_TIMEOUT_S = 6


class History:
    """`next_offsets` has, for each partition, the offset below which all records were processed."""

    def __init__(self, path: Path) -> None:
        self.path, self.position = path, 0
        self.next_offsets: Counter[int] = Counter()
        path.touch()

    def append(self, *words: object) -> None:
        with self.path.open("a") as file:
            file.write(" ".join(map(str, words)) + "\n")

    def update(self) -> None:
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

    def __init__(self, path: Path, clock: Callable[[], float] = time.monotonic) -> None:
        super().__init__(path)
        self.clock, self.fault_at = clock, clock()
        # By partition and member.
        self.owners: dict[int, dict[str, Ownership]] = defaultdict(dict)
        # By partition: the earlier ownership, the later one, and whether a session can have expired.
        self.overlaps: dict[int, list[tuple[Ownership, Ownership, bool]]] = defaultdict(list)
        self.commits: Counter[int] = Counter()
        # How often each member gave up its last partition.
        self.releases: Counter[str] = Counter()
        self.reads: Counter[str] = Counter()

    def on_fault(self, _: str) -> None:
        self.fault_at = self.clock()

    def on_assigned(self, member: str, *partitions: int) -> None:
        can_have_expired = self.clock() - self.fault_at >= SESSION_TIMEOUT_S
        for partition in set(partitions) - self.partitions(member):
            new = Ownership(member, self.commits[partition])
            self.overlaps[partition] += [
                (earlier, new, can_have_expired) for earlier in self.owners[partition].values()
            ]
            self.owners[partition][member] = new

    def on_revoked(self, member: str, *partitions: int, end: str = "revoked") -> None:
        had = self.partitions(member)
        for partition in had & set(partitions):
            self.owners[partition].pop(member).end = end
            self.check_overlaps(partition)
        self.releases[member] += bool(had) and not self.partitions(member)

    def on_lost(self, member: str, *partitions: int) -> None:
        self.on_revoked(member, *partitions, end="lost")

    def on_ended(self, member: str) -> None:
        self.on_revoked(member, *self.partitions(member))

    def on_read(self, member: str, partition: int, offset: int) -> None:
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

    def on_committed(self, _: str, partition: int, offset: int) -> None:
        self.commits[partition] = max(self.commits[partition], offset)

    def check_overlaps(self, partition: int) -> None:
        for earlier, later, can_have_expired in self.overlaps[partition]:
            if earlier.has_read and later.has_read and (earlier.end == "revoked" or not can_have_expired):
                raise Failure(f"{later.member} received partition {partition} while {earlier.member} owned it")

    def partitions(self, member: str) -> set[int]:
        return {partition for partition, owners in self.owners.items() if member in owners}

    def is_balanced(self, members: Collection[str], partitions: int) -> bool:
        parts = [self.partitions(member) for member in members]
        return len(set().union(*parts)) == partitions and all(len(part) == partitions // len(members) for part in parts)

    def __str__(self) -> str:
        owners = {partition: list(owners) for partition, owners in self.owners.items()}
        return f"{self.path.name}: owners {owners}, read up to {dict(self.next_offsets)}"


class ShareHistory(History):
    """A record is completed at most once, so an accepted one never returns. Only rejected records become dead letters.

    A client can still hold a record from a leader that has failed. So a delivery after the completion is no fault by itself, but the
    broker must refuse its acknowledgement. Only confirmed acknowledgements are events.
    """

    def __init__(self, path: Path) -> None:
        super().__init__(path)
        # The offsets of each partition.
        self.delivered: dict[int, set[int]] = defaultdict(set)
        # Event and member, by partition and offset.
        self.completions: dict[tuple[int, int], tuple[str, str]] = {}
        # Member, partition and offset of the deliveries after a completion.
        self.late: set[tuple[str, int, int]] = set()
        self.reads: Counter[str] = Counter()
        self.redeliveries = 0

    def on_fault(self, _: str) -> None:
        pass

    on_ended = on_fault

    def on_read(self, member: str, partition: int, offset: int, delivery_count: int) -> None:
        self.delivered[partition].add(offset)
        while self.next_offsets[partition] in self.delivered[partition]:
            self.next_offsets[partition] += 1
        if (partition, offset) in self.completions:
            self.late.add((member, partition, offset))
        self.reads[member] += 1
        self.redeliveries += delivery_count > 1

    def on_released(self, member: str, partition: int, offset: int) -> None:
        if (member, partition, offset) in self.late:
            raise Failure(f"the record returned after {self.completions[partition, offset]}")

    def on_accepted(self, member: str, partition: int, offset: int, event: str = "accepted") -> None:
        if (partition, offset) in self.completions:
            raise Failure(f"the record returned after {self.completions[partition, offset]}")
        self.completions[partition, offset] = event, member

    def on_rejected(self, member: str, partition: int, offset: int) -> None:
        self.on_accepted(member, partition, offset, "rejected")

    def is_balanced(self, _members: Collection[str], _partitions: int) -> bool:
        return True

    def missing_letters(self, letters: set[tuple[int, int]]) -> set[tuple[int, int]]:
        """Checks the (partition, offset) of all dead letters. Returns the rejected records that have none."""
        for record in letters:
            if self.completions.get(record, [None])[0] == "accepted":
                raise Failure(f"{self.path.name}: the accepted record {record} is a dead letter")
        return {record for record, (event, _) in self.completions.items() if event == "rejected"} - letters

    def __str__(self) -> str:
        return f"{self.path.name}: delivered up to {dict(self.next_offsets)}, {self.redeliveries} redeliveries"
