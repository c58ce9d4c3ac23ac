"""A bank: tellers on three client libraries execute orders while they, their coordinators and the leaders are killed.

An order moves money from one account to another: a teller reads it from `orders`, writes two legs to `accounts` and commits them
together with the offset of the order in one transaction. Some transactions are aborted on purpose.
The tellers begin with the consumer protocol, and change to the classic one later.

Checked from the view of a read_committed consumer:
- Every order is executed exactly once: both legs become visible, and none appears twice. So the total of all accounts stays 0.
- Legs that a teller committed stay at the offsets that were acknowledged. Aborted legs are never visible.
- After the last order no transaction is open.
"""

import re
import time
from collections import Counter

from confluent_kafka import IsolationLevel, Producer, TopicPartition
from confluent_kafka.admin import OffsetSpec

import applications
from harness import Failure, Late, await_state, clients, programs
from harness.installation import PYTHON

ORDERS, ACCOUNTS, PARTITIONS, NUMBER_OF_ACCOUNTS = "orders", "accounts", 4, 10
ORDERS_PER_ROUND = 200
# Includes the restart of a broker and the rebalance after the end of a teller.
ROUND_TIMEOUT_S = 90
# On a busy machine, a Java program needs a minute to start.
START_TIMEOUT_S = 300
FENCED = 3


def test_bank(environment):
    bank = Bank(environment)
    try:
        bank.open()
        for fault in bank.plan():
            bank.round(fault)
        bank.close()
    finally:
        bank.kill()


class Bank:
    def __init__(self, environment):
        self.broker, self.random, self.long = environment.broker, environment.random, environment.long
        bootstrap = self.broker.bootstrap
        self.kill_leader_of = environment.kill_leader
        commands = {
            "java": applications.java("chronik.transactions.Teller", bootstrap, "teller-java"),
            "python": [PYTHON, "-B", applications.HERE / "teller.py", bootstrap, "teller-python"],
            "go": programs.go("teller", bootstrap, "teller-go"),
        }
        self.tellers = {name: programs.Program(environment.dir / name, [*command, "consumer"]) for name, command in commands.items()}
        self.replaced = []

    def open(self):
        clients.create_topics(self.broker.bootstrap, [ORDERS, ACCOUNTS], PARTITIONS)
        clients.configure_group(self.broker.bootstrap, "tellers", {"consumer.session.timeout.ms": 4500, "consumer.heartbeat.interval.ms": 1500})
        self.ledger = Ledger(self.broker.bootstrap)
        for teller in self.tellers.values():
            teller.launch()
        for name in self.tellers:
            self.await_commit(name)

    def plan(self):
        faults = [self.kill_teller, self.kill_coordinator, self.replace_teller, self.kill_leader]
        if self.long:
            return [*self.random.choices(faults, k=40), self.change_protocol, *self.random.choices(faults, k=40)]
        return [*self.random.sample(faults, 2), self.change_protocol, *self.random.sample(faults, len(faults))]

    def round(self, fault):
        """Places orders, disturbs their execution, and waits until all are executed."""
        self.ledger.place(self.random, ORDERS_PER_ROUND)
        executed = self.ledger.executed()
        self.await_ledger("the first order of the round", lambda: self.ledger.executed() > executed)
        began = time.monotonic()
        print(f"  {len(self.ledger.orders)} orders, {fault()}", end="", flush=True)
        self.await_ledger("all orders", self.ledger.is_complete)
        print(f": executed after {time.monotonic() - began:.1f} s", flush=True)

    def await_ledger(self, what, condition):
        def reached():
            self.ledger.read()
            for teller in self.tellers.values():
                teller.check_alive()
            return condition()
        try:
            await_state(what, reached, ROUND_TIMEOUT_S)
        except Late as late:
            raise Failure(f"{late}: {self.ledger.missing()}") from None

    def kill_teller(self):
        name = self.random.choice(list(self.tellers))
        self.tellers[name].kill()
        self.tellers[name].launch()
        return f"killed the {name} teller"

    def change_protocol(self):
        if (kind := clients.group_type(self.broker.bootstrap, "tellers")) != "consumer":
            raise Failure(f"the group of the tellers has the type {kind}")
        for teller in self.tellers.values():
            teller.kill()
            teller.command[-1] = "classic"
            teller.launch()
        for name in self.tellers:
            self.await_commit(name)
        return "changed to the classic protocol"

    def replace_teller(self):
        """Starts a teller with the transactional ID of a running one, which must end."""
        name = self.random.choice(list(self.tellers))
        self.await_commit(name)
        old = self.tellers[name]
        new = self.tellers[name] = programs.Program(old.folder.with_name(f"{name}-{len(self.replaced)}"), old.command)
        self.replaced.append(old)
        new.launch()
        self.place_until(f"end of the replaced {name} teller", lambda: not old.alive())
        if old.process.returncode != FENCED:
            raise Failure(f"the replaced {name} teller was not fenced:\n{old.tail()}")
        return f"replaced the {name} teller"

    def await_commit(self, name):
        """Waits until the current run of a teller has committed a transaction."""
        teller = self.tellers[name]
        self.place_until(f"first transaction of the {name} teller", lambda: re.search("^commit", teller.log(), re.M))

    def place_until(self, what, condition):
        """Places orders, because an idle teller ends no transaction."""
        def reached():
            for teller in self.tellers.values():
                teller.check_alive()
            return condition() or self.ledger.place(self.random, 20)
        await_state(what, reached, START_TIMEOUT_S, every_s=1)

    def kill_coordinator(self):
        name = self.random.choice(list(self.tellers))
        topic = self.random.choice(["__transaction_state", "__consumer_offsets"])
        key = f"teller-{name}" if topic == "__transaction_state" else "tellers"
        return f"{self.kill_leader_of(topic, clients.partition_of(key, 8))}, coordinator of {key}"

    def kill_leader(self):
        partition = self.random.randrange(PARTITIONS)
        return f"{self.kill_leader_of(ACCOUNTS, partition)}, leader of {ACCOUNTS}-{partition}"

    def close(self):
        """Compares the tellers' own records, and checks that no transaction is open."""
        for teller in self.tellers.values():
            teller.kill()
        self.ledger.read()
        for teller in self.every_teller():
            for line in teller.output():
                self.ledger.check_outcome(teller.folder.name, line)
        self.await_stable_ends()

    def await_stable_ends(self):
        """The killed tellers' transactions are aborted when new producers take their transactional IDs."""
        for name in self.tellers:
            successor = Producer({"bootstrap.servers": self.broker.bootstrap, "transactional.id": f"teller-{name}", "log_level": 0})
            successor.init_transactions(clients.TIMEOUT_S)
        latest = {TopicPartition(ACCOUNTS, partition): OffsetSpec.latest() for partition in range(PARTITIONS)}

        admin = clients.admin(self.broker.bootstrap)

        def ends(isolation):
            found = admin.list_offsets(latest, isolation_level=isolation)
            return {partition.partition: future.result(clients.TIMEOUT_S).offset for partition, future in found.items()}

        try:
            await_state("end of all transactions", lambda: ends(IsolationLevel.READ_COMMITTED) == ends(IsolationLevel.READ_UNCOMMITTED),
                        clients.TIMEOUT_S)
        except Late as late:
            raise Failure(f"{late}: last stable offsets {ends(IsolationLevel.READ_COMMITTED)}, "
                          f"ends {ends(IsolationLevel.READ_UNCOMMITTED)}") from None

    def every_teller(self):
        return [*self.replaced, *self.tellers.values()]

    def kill(self):
        for teller in self.every_teller():
            teller.kill()


class Ledger:
    """The placed orders, and their legs as a read_committed consumer sees them."""

    def __init__(self, bootstrap):
        self.orders = {}        # number of the order: {account: change}
        self.legs = {}          # (order, account): position
        self.positions = set()
        self.balances = Counter()
        self.bootstrap, self.reader = bootstrap, clients.Reader(bootstrap, [ACCOUNTS], PARTITIONS)

    def place(self, random, count):
        records = []
        for number in range(len(self.orders), len(self.orders) + count):
            sender, receiver = random.sample(range(NUMBER_OF_ACCOUNTS), 2)
            amount = random.randint(1, 100)
            self.orders[number] = {sender: -amount, receiver: amount}
            records.append((ORDERS, f"{number},{sender},{receiver},{amount}"))
        clients.write(self.bootstrap, records)

    def read(self):
        for message in self.reader.read():
            position = f"{message.partition()}@{message.offset()}"
            order, change = map(int, message.value().split(b","))
            account = int(message.key())
            if self.orders.get(order, {}).get(account) != change:
                raise Failure(f"{position} was never ordered: account {account}, order {order}, {change}")
            if (order, account) in self.legs:
                raise Failure(f"order {order} was executed twice: account {account} at {self.legs[order, account]} and {position}")
            self.legs[order, account] = position
            self.positions.add(position)
            self.balances[account] += change

    def executed(self):
        return len(self.legs) // 2

    def is_complete(self):
        if len(self.legs) < 2 * len(self.orders):
            return False
        if total := sum(self.balances.values()):
            raise Failure(f"the total of all accounts is {total}: {dict(self.balances)}")
        return True

    def missing(self):
        """The first order that is not or only partly visible."""
        for order, changes in self.orders.items():
            absent = [account for account in changes if (order, account) not in self.legs]
            if absent:
                present = [f"account {a} at {self.legs[order, a]}" for a in changes if a not in absent]
                return f"order {order} has no leg of account {', '.join(map(str, absent))}, but {present or 'none else either'}"
        return "every order is complete"

    def check_outcome(self, teller, line):
        """`line` is `commit` or `abort`, and the legs of the transaction as order:partition@offset."""
        outcome, *legs = line.split()
        for leg in legs if outcome in ("commit", "abort") else []:
            order, position = re.fullmatch(r"(\d+):(\d+@\d+)", leg).groups()
            if (position in self.positions) != (outcome == "commit"):
                raise Failure(f"the {teller} teller {outcome}ed order {order} at {position}, "
                              f"which is {'visible' if outcome == 'abort' else 'not visible'}")
