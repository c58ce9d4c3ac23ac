"""The section "Restore a deleted topic" of docs/undo.md, with the default times of uploads and running applications."""

from fixture import USERS, Fixture, Plan
from nodes import expect
from sites import Settings

STORE_DELAY_S = 0.07
BACKUP: Settings = {"remote.log.backup.enable": "true", "auto.create.topics.enable": "false"}


def run(plan: Plan) -> None:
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

        for topic in "orders", "clicks":
            plan_of_restore = site.json("topic", "restore", topic, "--dry-run")
            expect(f"whether the positions in {topic} are final", plan_of_restore["has_final_positions"], True)
            site.run("topic", "restore", topic, "--yes")

        fixture.start(site, *interrupted)
        fixture.finish(site)
