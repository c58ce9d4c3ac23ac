"""The section "Restore a deleted topic" of docs/undo.md, with the default times of uploads and running applications."""

from fixture import USERS, Fixture, Plan
from harness.checks import expect
from layouts import layouts

STORE_DELAY_S = 0.07
# Only a topic with a backup can be restored.
BACKUP = {"remote.log.backup.enable": "true"}


@layouts(quick="combined")
def test_undo(plan: Plan) -> None:
    with Fixture(plan) as fixture:
        store = fixture.store(STORE_DELAY_S)
        site = fixture.chronik("main", USERS, store.settings | BACKUP)
        fixture.open(site)
        fixture.age(site)

        # Kafka Streams ends when its source topic is missing, and a producer of librdkafka refuses records for such a topic.
        # The other clients keep running.
        interrupted = [fixture.adder, fixture.tracker]
        fixture.stop(*interrupted)
        fixture.await_progress(fixture.checkout, fixture.billing)
        site.run("topic", "delete", "orders", "clicks", "--yes")
        deleted = site.json("topic", "list", "--deleted")
        expect("the offsets that cannot return", [topic["missing"] for topic in deleted], [[], []])

        # The running clients create both topics again, and the producer of `orders` continues in the newer one.
        fixture.wait_for(
            "the new topics", lambda: {"orders", "clicks"} <= {one["topic"] for one in site.json("topic", "list")}
        )
        fixture.await_progress(fixture.checkout)

        for topic in "orders", "clicks":
            site.refused("topic", "restore", topic, "--yes", naming="--keep-newer")
            plan_of_restore = site.json("topic", "restore", topic, "--keep-newer", "--dry-run")
            expect(f"whether the positions in {topic} are final", plan_of_restore["has_final_positions"], True)
            site.run("topic", "restore", topic, "--keep-newer", "--yes")

        fixture.start(site, *interrupted)
        fixture.finish(site)
