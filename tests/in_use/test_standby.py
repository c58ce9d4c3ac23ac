"""The section "Disaster recovery" of docs/migrating.md, with a standby that misses records which Kafka Streams has purged."""

import operator
from typing import Literal, NamedTuple

from fixture import NODE_DOWN_KINDS, REPARTITION_TOPIC, USERS, Fixture, Plan
from harness import Failure
from layouts import layouts
from sites import Site


class Position(NamedTuple):
    group: str
    topic: str
    partition: int
    offset: int


@layouts(quick="combined")
def test_standby(plan: Plan) -> None:
    with Fixture(plan) as fixture:
        # With longer transactions, the copy nearly always ends inside one, whose end the purge then deletes.
        fixture.adder.properties = fixture.adder.properties | {"commit.interval.ms": "1000"}

        primary = fixture.chronik("primary", USERS)
        standby = fixture.chronik("standby", USERS)
        fixture.open(primary)
        fixture.start_site(standby)

        standby.add_profile("primary", primary, "mirror")
        standby.run("mirror", "create", "standby", "--from", "primary")
        await_copy(fixture, primary, standby)
        with fixture.watches[standby].expecting("mirror_unreachable"):
            fixture.age(primary)

        miss_purge(fixture, primary, standby)
        fail_over(fixture, primary, standby)
        fixture.finish(standby)


def miss_purge(fixture: Fixture, primary: Site, standby: Site) -> None:
    with fixture.watches[standby].expecting(*NODE_DOWN_KINDS):
        standby.kill()
        ends = offsets(primary, "end")
        fixture.wait_for(
            "a purge beyond the end of the copy", lambda: all(map(operator.gt, offsets(primary, "start"), ends))
        )

        standby.start()
        await_copy(fixture, primary, standby)

    causes = standby.json("mirror", "status", "standby")["causes"]
    # Only the leader that has skipped the records knows of them, and leaders can change after the start of several nodes.
    if len(standby.brokers) == 1 and not any(cause["topic"] == REPARTITION_TOPIC for cause in causes):
        raise Failure(f"the status does not report the gap in {REPARTITION_TOPIC}: {causes}")


def fail_over(fixture: Fixture, primary: Site, standby: Site) -> None:
    """A failover loses the lag. The primary is lost without a lag here, so that the results must be exact."""
    fixture.drain()
    fixture.await_commits(primary)
    await_copy(fixture, primary, standby)
    fixture.wait_for(
        "the copied offsets of the groups", lambda: positions(fixture, standby) == positions(fixture, primary)
    )
    standby.await_output("a copy without lag", ["mirror", "status", "standby"], lambda status: status["lag"] == 0)
    standby.run("mirror", "verify", "standby", "--from", "primary")

    with fixture.watches[standby].expecting("mirror_unreachable"):
        fixture.host.kill()
        primary.lose_disks()
        standby.run("mirror", "failover", "standby", "--yes")

    # A mirror does not copy the offsets of share groups.
    standby.run("group", "seek", "workers", "--share", "--topic", "jobs", "--to", "end", "--yes")
    fixture.start(standby, *fixture.applications)


def await_copy(fixture: Fixture, primary: Site, standby: Site) -> None:
    """Waits until the repartition topic of the standby has the records that the primary has now."""
    ends = offsets(primary, "end")
    fixture.wait_for(
        "the repartition topic", lambda: standby.attempt("topic", "describe", REPARTITION_TOPIC).returncode == 0
    )
    fixture.wait_for("the copy of the repartition topic", lambda: all(map(operator.ge, offsets(standby, "end"), ends)))


def offsets(site: Site, bound: Literal["start", "end"]) -> list[int]:
    """An offset for each partition of the repartition topic; 0 while the partition has no leader."""
    return [partition[bound] or 0 for partition in site.json("topic", "describe", REPARTITION_TOPIC)["partitions"]]


def positions(fixture: Fixture, site: Site) -> set[Position]:
    copied = {application.group for application in [*fixture.consumers, fixture.adder]}
    existing = {group["group"] for group in site.json("group", "list")}
    return {
        Position(group, partition["topic"], partition["partition"], partition["committed"])
        for group in copied & existing
        for partition in site.json("group", "describe", group)["partitions"]
        if partition["committed"] is not None
    }
