"""The sections "Back up a cluster" and "Restore" of docs/storage.md, with a slow store and many small uploads."""

from fixture import USERS, Fixture, Plan
from harness import clients
from harness.checks import expect
from harness.tier import partitions
from layouts import layouts
from sites import TIMEOUT_S, Site

STORE_DELAY_S = 0.07
BACKUP = {
    # The procedure needs a backup.
    "remote.log.backup.enable": "true",
    # Two seconds have the uploads of 15 minutes with the default settings.
    "remote.log.upload.interval.ms": 2000,
    "remote.log.catalog.interval.ms": 2000,
}


@layouts(quick="separate")
def test_restore(plan: Plan) -> None:
    with Fixture(plan) as fixture:
        store = fixture.store(STORE_DELAY_S)
        lost = fixture.chronik("lost", USERS, store.settings | BACKUP)
        fixture.open(lost)
        lost_id = clients.admin(lost.bootstrap).list_topics(timeout=TIMEOUT_S).cluster_id

        fixture.wait_for(
            "the first upload",
            lambda: any(one["tier_end"] > 0 for one in partitions(lost.json("tier", "status"), "orders")),
        )
        fixture.age(lost)

        # The consumers are members of their groups in the backup.
        fixture.drain()
        fixture.await_commits(lost)
        lost.run("tier", "sync")
        fixture.host.kill()
        lost.lose_disks()

        # Users and schemas must come from the backup.
        new = fixture.chronik("new", settings=store.settings)
        fixture.start_site(new)
        new.refused("group", "describe", "billing", naming="does not exist")
        with fixture.watches[new].expecting("restore_incomplete"):
            restore(new, lost_id)
        check_groups(fixture, new)

        fixture.start(new, *fixture.applications)
        fixture.finish(new)


def restore(new: Site, lost_id: str) -> None:
    expect("whether the catalogs name the lost cluster", lost_id in new.run("tier", "catalogs"), True)

    # A cluster ID can begin with a hyphen.
    new.run("tier", "restore", "--dry-run", "--", lost_id)
    new.run("tier", "restore", "--take-over", "--yes", "--", lost_id)


def check_groups(fixture: Fixture, new: Site) -> None:
    groups = [application.group for application in fixture.applications if application.group]
    for group in groups:
        expect(f"the members of {group} after the restore", new.json("group", "describe", group)["members"], [])

    # The two steps cancel each other, so the consumer still depends on its restored offsets.
    new.run("group", "seek", "billing", "--to=-1", "--yes")
    new.run("group", "seek", "billing", "--to=+1", "--yes")
