"""A cluster in use: applications that keep running while a test operates on their clusters. See README.md."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path

from applications import HERE, Application, Host
from harness import Failure, Late, await_state
from harness.checks import expect
from harness.object_store import Proxy, Store
from harness.settings import Settings
from observations import different_records, different_totals, lost_position, wrong_order
from sites import BROKERS, TIMEOUT_S, ChronikSite, KafkaSite, Site
from watch import Watch

USERS = ["shop", "web", "mirror"]
TOPICS = ["orders", "totals", "jobs", "clicks"]
REPARTITION_TOPIC = "adder-digits-repartition"
POLL_S = 0.3
# The number of new records with which an application shows that it works.
PROGRESS_RECORDS = 20
# The partitions of a killed node are offline until they have new leaders.
NODE_DOWN_KINDS = ["node_down", "node_inactive", "under_replicated", "partitions_offline", "below_min_isr", "no_quorum"]

# The client settings that differ from the defaults. A consumer must not skip the records from before its first start.
FROM_START = {"auto.offset.reset": "earliest"}
# The totals of aborted transactions are not exact.
COMMITTED = FROM_START | {"isolation.level": "read_committed"}
EXACTLY_ONCE = {
    "processing.guarantee": "exactly_once_v2",
    # On busy cores, a transaction can take longer than the default of 10 s.
    "transaction.timeout.ms": "60000",
    # Even a short test sees several purges.
    "repartition.purge.interval.ms": "5000",
}
# These are defaults of Java. Without them, librdkafka can reorder records, and notices a new topic late.
ORDERED = {"enable.idempotence": "true"}
CREATING = FROM_START | {"allow.auto.create.topics": "true"}


@dataclass(frozen=True)
class Plan:
    """The folder of a test, the size of its clusters, and the duration of `Fixture.age`.

    `controllers` is the number of separate controllers in each cluster of Chronik.
    """

    dir: Path
    brokers: int = 1
    controllers: int = 0
    age_s: float = 0


class Fixture(ExitStack):
    """Leaving the context ends all processes. `records_per_s` is the rate of each of the three producers."""

    def __init__(self, plan: Plan, records_per_s: int = 50) -> None:
        super().__init__()
        self.plan = plan
        self.watches: dict[Site, Watch] = {}
        self.host = Host(plan.dir / "applications", records_per_s)
        self.callback(self.host.kill)

        self.checkout = Application("checkout", "java", "producer", "shop", "orders")
        self.billing = Application("billing", "java", "consumer", "shop", "orders", "billing", FROM_START)
        self.adder = Application("adder", "java", "streams", "shop", "orders", "adder", EXACTLY_ONCE)
        self.report = Application("report", "java", "consumer", "shop", "totals", "report", COMMITTED)
        self.scheduler = Application("scheduler", "librdkafka", "producer", "shop", "jobs")
        self.workers = Application("workers", "java", "worker", "shop", "jobs", "workers")
        self.tracker = Application("tracker", "librdkafka", "producer", "web", "clicks", properties=ORDERED)
        self.analytics = Application("analytics", "librdkafka", "consumer", "web", "clicks", "analytics", CREATING)

        self.producers = [self.checkout, self.scheduler, self.tracker]
        self.consumers = [self.billing, self.report, self.analytics]
        self.applications = [*self.producers, *self.consumers, self.adder, self.workers]

    def chronik(self, name: str, users: Sequence[str] = (), settings: Settings | None = None) -> Site:
        """A cluster that has not started."""
        site = ChronikSite(self.plan.dir / name, self.plan.brokers, self.plan.controllers, users, settings or {})
        return self.enter_context(site)

    def kafka(self) -> Site:
        """A cluster that has not started. A separate node of Chronik is its schema registry."""
        registry_site = self.enter_context(
            ChronikSite(self.plan.dir / "registry", brokers=1, controllers=0, users=USERS, settings={})
        )
        registry_site.start()
        return self.enter_context(KafkaSite(self.plan.dir / "kafka", self.plan.brokers, USERS, registry_site.registry))

    def store(self, delay_s: float) -> Proxy:
        """A running object store. Its `settings` connect a cluster."""
        minio = self.enter_context(Store(self.plan.dir / "minio"))
        proxy = self.enter_context(Proxy(minio))
        proxy.delay_s = delay_s
        return proxy

    def open(self, site: Site) -> None:
        """Starts all applications, and then their first cluster, which must have `USERS`."""
        self.start(site, *self.applications)
        self.start_site(site)

        # The producers wait for their schemas, so the queue has its setting before its first record.
        site.run("config", "set", f"group/{self.workers.group}", "share.auto.offset.reset=earliest")
        site.run("topic", "create", *TOPICS, "--if-missing")
        for topic in TOPICS:
            site.run("schema", "register", f"{topic}-value", HERE / "event.avsc")
        self.await_progress()

        for topic in TOPICS:
            partitions = site.json("topic", "describe", topic)["partitions"]
            expect(f"the partitions of {topic}", len(partitions), BROKERS["num.partitions"])

    def start_site(self, site: Site) -> None:
        """Starts a new cluster. If it is Chronik, a problem fails the test from now on."""
        site.start()
        if isinstance(site, ChronikSite):
            watch = Watch(site)
            watch.await_health()
            watch.start()
            self.callback(watch.stop)
            self.watches[site] = watch

    def start(self, site: Site, *applications: Application) -> None:
        for application in applications:
            self.host.start(application, site)
        self.wait_for("the start of the applications", lambda: all(one.runs[-1].has_started for one in applications))

    def stop(self, *applications: Application) -> None:
        for application in applications:
            application.request_stop()
        self.wait_for("the stop of the applications", lambda: not any(one.is_running for one in applications))

    def age(self, site: Site) -> None:
        """Lets the applications work. If this cluster of Chronik has several brokers, one is down for a third of the time."""
        third_s = self.plan.age_s / 3
        self.work_for(third_s)
        with self.node_down(site) if len(site.brokers) > 1 else nullcontext():
            self.work_for(third_s)
        self.work_for(third_s)

    @contextmanager
    def node_down(self, site: Site) -> Iterator[None]:
        """Kills the last broker, because the applications use the registry of the first one."""
        with self.watches[site].expecting(*NODE_DOWN_KINDS):
            site.brokers[-1].kill()
            yield
            site.start()

    def work_for(self, duration_s: float) -> None:
        end = time.monotonic() + duration_s
        self.await_progress()
        while time.monotonic() < end:
            self.await_progress()

    def await_progress(self, *applications: Application) -> None:
        """Waits until these applications, or all that run, have handled new records. `report` shows the progress of Streams."""
        self.check_running()
        runs = [one.runs[-1] for one in applications or self.applications if one.is_running and one.role != "streams"]
        goals = [len(run.records) + PROGRESS_RECORDS for run in runs]

        for run, goal in zip(runs, goals):
            self.wait_for(f"new records of {run.folder.name}", lambda run=run, goal=goal: len(run.records) >= goal)

    def drain(self) -> None:
        """Stops the producers, and checks all that the applications have seen since their first start."""
        self.stop(*self.producers)
        try:
            self.wait_for("complete results", lambda: not self.difference())
        except Late as late:
            raise Failure(f"{late}: {self.difference()}") from None

        for consumer in self.consumers:
            if fault := wrong_order(consumer) or lost_position(consumer):
                raise Failure(fault)

    def difference(self) -> str | None:
        return (
            different_records(self.checkout, self.billing)
            or different_records(self.scheduler, self.workers)
            or different_records(self.tracker, self.analytics)
            or different_totals(self.checkout, self.report)
        )

    def await_commits(self, site: Site) -> None:
        """After `drain`, waits until the consumers would repeat nothing if they were killed."""
        for consumer in self.consumers:
            site.await_output(
                f"the commit of {consumer.name}", ["group", "describe", consumer.group], lambda group: group["lag"] == 0
            )

    def finish(self, site: Site) -> None:
        """The last step of a test: all applications work on this cluster, their results are exact, and the cluster is healthy."""
        self.await_progress()
        self.drain()
        self.watches[site].await_health()
        self.check_running()

    def wait_for(self, what: str, condition: Callable[[], object]) -> None:
        """A failed application or a false problem ends the wait at once."""

        def is_reached() -> object:
            self.check_running()
            return condition()

        await_state(what, is_reached, TIMEOUT_S, POLL_S)

    def check_running(self) -> None:
        for run in self.host.runs:
            run.read_journal()
        for watch in self.watches.values():
            watch.check()
