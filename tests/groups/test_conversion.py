"""Two running classic groups change to the consumer protocol member by member, and back.

`harness.group_history` has the checks. In the cooperative group, the other members also never pause: each keeps a partition during the whole step.
Members of the eager group give up all partitions in each rebalance, as long as they have the classic protocol.

As leader of a cooperative group, librdkafka writes user data into the assignments, and brokers convert no such group. So its member
leaves first, and returns when another leader has assigned the partitions.
"""

import time

from application import TIMEOUT_S, Application
from harness import Failure, await_state, clients
from harness.programs import MEMBERS

CLASSIC = {"eager": "eager", "cooperative": "cooperative"}
CONSUMER = dict.fromkeys(CLASSIC, "consumer")


def test_conversion(environment):
    with Application(environment, "conversion", CLASSIC) as application:
        kinds = dict.fromkeys(MEMBERS, CLASSIC)
        for name in MEMBERS:
            application.start(name, CLASSIC)
        application.await_work()
        for protocol, new in [("consumer", CONSUMER), ("classic", CLASSIC)] * (5 if environment.long else 1):
            for name in ["python", *environment.random.sample(["java", "go"], 2)]:
                began = time.monotonic()
                kinds[name] = new
                restart(application, name, kinds)
                print(
                    f"  {name} has the {protocol} protocol: all members work after {time.monotonic() - began:.1f} s",
                    flush=True,
                )
                if environment.long and environment.random.random() < 0.5:
                    application.announce("-", "fault")
                    print(f"  {environment.kill_node()}", flush=True)
                    application.await_work()
        application.finish()


def restart(application, name, kinds):
    """Restarts the members of one program with their new kinds."""
    # When a group becomes classic again, a member that has not yet joined the last rebalance loses its partitions.
    await_state(
        "stable groups",
        lambda: all(clients.is_stable(application.bootstrap, group) for group in CLASSIC),
        TIMEOUT_S,
        every_s=0.1,
    )
    application.announce("-", "fault")
    releases = {group: history.releases.copy() for group, history in application.histories.items()}
    application.stop(name)
    if name == "python":
        application.await_work()
    application.start(name, kinds[name])
    application.await_work()
    for group, history in application.histories.items():
        for other in kinds.keys() - {name}:
            if kinds[other][group] != "eager" and history.releases[other] > releases[group][other]:
                raise Failure(f"{group}: {other} gave up all partitions during the restart of {name}")
        wanted = "consumer" if CONSUMER in kinds.values() else "classic"
        if (found := clients.group_type(application.bootstrap, group)) != wanted:
            raise Failure(f"{group} has the type {found}, not {wanted}")
