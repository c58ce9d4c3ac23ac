"""The section "Move a cluster" of docs/migrating.md, from a Kafka that has an authorizer and at first no ACLs."""

from dataclasses import dataclass, replace

from fixture import Fixture, Plan
from harness import Failure
from harness.checks import expect
from layouts import layouts
from sites import Site

# The user reads and writes its topic, and reads its group.
ACLS_OF_WEB = 3
MOVE_WEB = ["mirror", "move", "old", "--user", "web", "--group", "analytics", "--topic", "clicks"]


@layouts()
def test_move(plan: Plan) -> None:
    with Fixture(plan, records_per_s=250) as fixture:
        kafka = fixture.kafka()
        chronik = fixture.chronik("chronik")
        fixture.open(kafka)
        fixture.start_site(chronik)

        move = Move(fixture, kafka, chronik)
        move.start_copy()
        fixture.age(chronik)
        chronik.run("mirror", "verify", "old", "--from", "kafka")

        move.restrict_web()
        move.rehearse()
        move.move_web()
        move.clean_up_web()
        move.move_shop()

        move.check_rights_of_web()
        fixture.finish(chronik)


@dataclass
class Move:
    """The applications of the user `web` move first, and those of `shop` later."""

    fixture: Fixture
    kafka: Site
    chronik: Site

    def start_copy(self) -> None:
        """The mirror needs no grants, because the source allows everyone to use resources without ACLs."""
        self.chronik.add_profile("kafka", self.kafka, "mirror")
        self.chronik.run("mirror", "check", "--from", "kafka")
        self.chronik.create_users(["shop", "web"])
        self.chronik.run("schema", "import", self.kafka.registry_as_admin, "--keep-import-mode")

        self.chronik.run("mirror", "create", "old", "--from", "kafka")
        self.fixture.wait_for("the offsets of all groups", self.has_copied_groups)

    def restrict_web(self) -> None:
        """Gives one topic and one group ACLs. A temporary entry for everyone keeps the access between the grants."""
        for resource in "topic:clicks", "group:analytics":
            self.kafka.run("acl", "grant", "*", "all", resource, "--yes")

        self.kafka.run("acl", "grant", "web", "read,write", "topic:clicks")
        self.kafka.run("acl", "grant", "web", "read", "group:analytics")
        self.kafka.run("acl", "grant", "mirror", "describe,read,describe-configs", "topic:clicks")
        self.kafka.run("acl", "grant", "mirror", "describe", "group:analytics")
        self.kafka.run("acl", "revoke", "*", "--yes")

        self.fixture.wait_for("the copied ACLs", lambda: self.count_acls("web") == ACLS_OF_WEB)

    def rehearse(self) -> None:
        """A second instance of a consumer commits on the copy, while the first one continues in the source."""
        rehearsal = replace(self.fixture.analytics, name="rehearsal", runs=[])
        self.fixture.start(self.chronik, rehearsal)
        self.fixture.await_progress(rehearsal)
        self.fixture.stop(rehearsal)

        self.fixture.await_progress()
        self.fixture.wait_for("the detached group in the status", lambda: self.detached_groups() == ["analytics"])
        status = self.chronik.run("mirror", "status", "old")
        if "analytics" not in status or "mirror follow" not in status:
            raise Failure(f"the status must name the group and `mirror follow`:\n{status}")

    def move_web(self) -> None:
        self.fixture.stop(self.fixture.tracker)
        self.fixture.stop(self.fixture.analytics)

        steps = self.chronik.json("mirror", "plan", "old")["steps"]
        suggested = [step["command"] for step in steps if "User:web" in step["users"]]
        expect("the suggested command", suggested, [" ".join(["chronik", *MOVE_WEB])])

        self.fixture.wait_for(
            "a refusal that names the detached group", lambda: "analytics" in self.refusal_of_promotion()
        )
        self.chronik.run("mirror", "follow", "old", "analytics", "--yes")
        self.fixture.wait_for("a status without detached groups", lambda: not self.detached_groups())

        self.chronik.run(*MOVE_WEB, "--yes")
        self.fixture.start(self.chronik, self.fixture.tracker, self.fixture.analytics)
        self.fixture.await_progress()

    def clean_up_web(self) -> None:
        self.kafka.run("group", "delete", "analytics", "--yes")
        self.kafka.run("topic", "delete", "clicks", "--yes")
        self.kafka.run("acl", "revoke", "web", "--yes")
        self.kafka.run("acl", "revoke", "mirror", "--yes")

        # When a later entry has arrived, the mirror has seen the deletions.
        self.kafka.run("acl", "grant", "marker", "read", "group:unused", "--yes")
        self.fixture.wait_for("the copy of a later ACL", lambda: self.count_acls("marker"))
        self.check_rights_of_web()
        self.fixture.await_progress()

    def move_shop(self) -> None:
        shop = [application for application in self.fixture.applications if application.user == "shop"]
        self.fixture.stop(self.fixture.checkout, self.fixture.scheduler)
        self.fixture.stop(*shop)

        self.chronik.run("schema", "import", self.kafka.registry_as_admin)

        # No ACL tells which groups and topics belong to the user, but they are all that is left.
        left = self.chronik.json("mirror", "plan", "old")
        groups = [f"--group={group}" for group in [*left["groups"], "workers"]]
        topics = [f"--topic={topic}" for topic in left["topics"]]
        self.chronik.run("mirror", "move", "old", "--user", "shop", *groups, *topics, "--yes")

        self.fixture.start(self.chronik, *shop)
        self.fixture.await_progress()
        self.chronik.run("mirror", "delete", "old")
        self.kafka.kill()

    def check_rights_of_web(self) -> None:
        expect("the number of ACLs of the moved application", self.count_acls("web"), ACLS_OF_WEB)

    def refusal_of_promotion(self) -> str:
        done = self.chronik.attempt(*MOVE_WEB, "--yes", "--wait", "1s")
        if done.returncode == 0:
            raise Failure("the topic was promoted although its group is detached")
        return done.stdout + done.stderr

    def has_copied_groups(self) -> bool:
        copied = {group["group"] for group in self.chronik.json("group", "list")}
        return copied >= {application.group for application in [*self.fixture.consumers, self.fixture.adder]}

    def detached_groups(self) -> list[str]:
        return self.chronik.json("mirror", "status", "old")["detached_groups"]

    def count_acls(self, user: str) -> int:
        return sum(entry["principal"] == f"User:{user}" for entry in self.chronik.json("acl", "list"))
