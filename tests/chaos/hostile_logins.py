"""Floods of TLS handshakes, logins and connections against the real binary: a normal client must continue to write, read and log in.

A flood lasts until the normal client has completed its rounds, so the speed of the machine does not matter. The 99th percentile of
the time in which a connected client writes a record and reads it back is printed, not asserted; it is meaningful on a quiet machine only.
All traffic stays on the loopback interface of a private network namespace.
"""

import asyncio
import math
import multiprocessing
import os
import resource
import selectors
import signal
import socket
import ssl
import struct
import time
from contextlib import suppress

from brokers import Chronik
from cycles import create_topics
from hostile_client import MEMORY, MIB, RSS_MAX, require
from harness import Failure, await_state, wire
from harness.disks import Workspace
from rotation import Authority

ROUNDS = 5
# Of each write, read and login of the normal client.
CLIENT_TIMEOUT_S = 60
FLOOD_TIMEOUT_S = 600
MEASUREMENT_S = 6
# A fork would copy the locks of the threads of the normal client.
PROCESSES = multiprocessing.get_context("spawn")
TOPIC = "normal"
SASL_HANDSHAKE, SASL_AUTHENTICATE, LOGIN_FAILED = 17, 36, 58
LOGIN_BYTES_MAX = 512 << 10
TLS_HANDSHAKE_RECORD = b"\x16"
# Without this option of Linux, the search for a free port is slow.
IP_BIND_ADDRESS_NO_PORT = 24
# The addresses of the hostile clients, which differ from that of the normal client. The last one has an own limit.
ADDRESSES = [f"127.0.1.{number}" for number in range(1, 9)]
LIMITED_ADDRESS = "127.0.2.1"
CONNECTIONS_MAX = 100
USERS = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";'


class RsaAuthority(Authority):
    """With RSA, a handshake costs the broker much more than the attacker."""

    NEW_KEY = ("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "30")


class Target(Chronik):
    """A broker with a listener for each kind of attack. The normal client uses the one with TLS and a login."""

    def __init__(self, folder):
        self.authority = RsaAuthority(folder)
        super().__init__(folder / "broker", folder / "data", {
            **MEMORY,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LIMITED:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CLIENTS:SASL_SSL",
            "ssl.keystore.location": self.authority.store, "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.login.plain.sasl.jaas.config": USERS, "listener.name.clients.plain.sasl.jaas.config": USERS,
            "listener.name.limited.max.connections": CONNECTIONS_MAX,
            "max.connections.per.ip.overrides": f"{LIMITED_ADDRESS}:{CONNECTIONS_MAX}",
        })
        self.listeners += ["LIMITED", "LOGIN", "CLIENTS"]


class NormalClient:
    """Writes and reads over connections that existed before the flood, and over new ones."""

    def __init__(self, target):
        from confluent_kafka import Consumer, TopicPartition
        self.config = {
            "bootstrap.servers": target.address_of("CLIENTS"), "security.protocol": "sasl_ssl", "sasl.mechanism": "PLAIN",
            "sasl.username": "alice", "sasl.password": "secret", "ssl.ca.location": str(target.authority.trusted),
            "ssl.endpoint.identification.algorithm": "none", "log_level": 0,
        }
        self.connected = self.producer()
        self.reader = Consumer({**self.config, "group.id": "normal", "enable.auto.commit": False})
        self.reader.assign([TopicPartition(TOPIC, 0, 0)])
        self.written = 0

    def producer(self):
        from confluent_kafka import Producer
        return Producer({**self.config, "enable.idempotence": True, "message.timeout.ms": CLIENT_TIMEOUT_S * 1000})

    def work(self, rounds):
        for _ in range(rounds):
            self.write_and_read(self.connected)
            self.write_and_read(self.producer())

    def p99_ms(self, is_enough=lambda: True):
        """Of a write and its read over existing connections."""
        times, end = [], time.monotonic() + MEASUREMENT_S
        while (began := time.monotonic()) < end or not is_enough():
            self.write_and_read(self.connected)
            times.append(time.monotonic() - began)
            time.sleep(0.002)
        return sorted(times)[len(times) * 99 // 100] * 1000

    def write_and_read(self, producer):
        value, outcomes = str(self.written).encode(), []
        producer.produce(TOPIC, value, on_delivery=lambda error, _: outcomes.append(error.name() if error else "written"))
        producer.flush(CLIENT_TIMEOUT_S + 10)
        require(outcomes == ["written"], f"a write of the normal client failed: {outcomes}")
        self.written += 1

        def read():
            message = self.reader.poll(1)
            return message if message is not None and message.error() is None else None
        found = await_state("the normal client reads its record", read, CLIENT_TIMEOUT_S)
        require(found.value() == value, f"the normal client reads {found.value()} instead of {value}")


class Flood:
    """Many clients that repeat an attack, in a process with the lowest priority: real attackers do not use the CPUs of the broker."""

    listener, addresses, at_once, attacks_min = None, ADDRESSES, 3_000, 6_000

    def __init__(self, target):
        self.port, self.attacks = target.port_of(self.listener), PROCESSES.RawValue("q")
        self.started = PROCESSES.RawValue("b")

    async def attack(self, reader, writer):
        """Counts itself in `attacks` as soon as the broker has reacted as expected."""
        raise NotImplementedError

    async def repeat(self, address):
        while True:
            writer = None
            try:
                reader, writer = await asyncio.open_connection("127.0.0.1", self.port, local_addr=(address, 0))
                await self.attack(reader, writer)
            except (OSError, asyncio.IncompleteReadError):
                pass  # The broker may close each of these connections at any time.
            finally:
                if writer is not None:
                    writer.transport.abort()

    async def await_close(self, reader, what):
        with suppress(ConnectionError):
            require(not await reader.read(1), f"{what} has a response")
        self.attacks.value += 1

    def send(self):
        async def clients():
            await asyncio.gather(*(self.repeat(self.addresses[n % len(self.addresses)]) for n in range(self.at_once)))
        asyncio.run(clients())

    def run(self):
        signal.alarm(FLOOD_TIMEOUT_S)  # Ends this process, even without its parent.
        os.nice(19)
        self.started.value = True
        self.send()

    def summary(self, seconds):
        return f"{self.attacks.value} attacks in {seconds:.0f} s"

    def beside(self, client):
        """Continues until the client has completed its rounds. Returns its p99, and the summary of the attacks during that measurement."""
        process = PROCESSES.Process(target=self.run)
        process.start()
        try:
            await_state("the start of the attackers", lambda: self.started.value, CLIENT_TIMEOUT_S)
            began = time.monotonic()
            p99_ms = client.p99_ms(lambda: self.attacks.value >= self.attacks_min or not process.is_alive())
            summary = self.summary(time.monotonic() - began)
            client.work(ROUNDS)
            require(process.is_alive(), f"the attackers failed or ran out of time: exit code {process.exitcode}, {summary}")
            return p99_ms, summary
        finally:
            process.kill()
            process.join()


class HalfOpenHandshakes(Flood):
    """TLS handshakes that end after the response of the broker, which contains its signature."""

    listener = "CLIENTS"

    def __init__(self, target):
        super().__init__(target)
        outgoing = ssl.MemoryBIO()
        try:
            ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="localhost").do_handshake()
        except ssl.SSLWantReadError:
            self.hello = outgoing.read()

    async def attack(self, reader, writer):
        writer.write(self.hello)
        require(await reader.readexactly(1) == TLS_HANDSHAKE_RECORD, "the broker rejects the ClientHello")
        self.attacks.value += 1
        while await reader.read(1 << 12):
            pass


class HandshakeOverload(HalfOpenHandshakes):
    """Twice as many ClientHellos per second as the broker can answer. Plain sockets, because asyncio is too slow for this rate."""

    # More than the broker keeps before their login.
    at_once = 12_000

    def __init__(self, target):
        super().__init__(target)
        self.answers = PROCESSES.RawValue("q")
        self.replay(MEASUREMENT_S, rate=math.inf, at_once=64)
        self.capacity = self.answers.value / MEASUREMENT_S
        require(self.capacity, "the broker answers no ClientHello")
        self.attacks.value = self.answers.value = 0

    def send(self):
        self.replay(FLOOD_TIMEOUT_S, 2 * self.capacity, self.at_once)

    def replay(self, seconds, rate, at_once):
        began = time.monotonic()
        with selectors.DefaultSelector() as waiting:
            while (elapsed := time.monotonic() - began) < seconds:
                if is_due := self.attacks.value < elapsed * rate and len(waiting.get_map()) < at_once:
                    with suppress(ConnectionError):
                        connection = socket.socket()
                        connection.setsockopt(socket.IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1)
                        connection.bind((self.addresses[self.attacks.value % len(self.addresses)], 0))
                        connection.connect(("127.0.0.1", self.port))
                        connection.sendall(self.hello)
                        waiting.register(connection, selectors.EVENT_READ)
                    self.attacks.value += 1
                for key, _ in waiting.select(0 if is_due else 0.001):
                    with waiting.unregister(key.fileobj).fileobj as ready, suppress(ConnectionError):
                        self.answers.value += ready.recv(1) == TLS_HANDSHAKE_RECORD
            for key in waiting.get_map().values():
                key.fileobj.close()

    def summary(self, seconds):
        offered, answered = self.attacks.value / seconds, self.answers.value / seconds
        return f"capacity {self.capacity:.0f}/s, offered {offered:.0f}/s ({offered / self.capacity:.1f} times), answered {answered:.0f}/s"


class FailedLogins(Flood):
    """Logins with a wrong password."""

    listener, at_once, attacks_min = "LOGIN", 900, 10_000
    credentials = b"\0alice\0wrong"
    login = (wire.request(SASL_HANDSHAKE, 1, 1, wire.string("PLAIN"))
             + wire.request(SASL_AUTHENTICATE, 0, 2, struct.pack(">i", len(credentials)) + credentials))

    async def attack(self, reader, writer):
        writer.write(self.login)
        for _ in range(2):
            length, = struct.unpack(">i", await reader.readexactly(4))
            response = await reader.readexactly(length)
        error, = struct.unpack_from(">h", response, 4)
        require(error == LOGIN_FAILED, f"the response to a wrong password is error {error}")
        self.attacks.value += 1


class IncompleteFrames(Flood):
    """Frames of the maximum size before a login, without their last bytes."""

    listener = "LOGIN"
    frame = struct.pack(">i", LOGIN_BYTES_MAX) + wire.header(SASL_AUTHENTICATE, 0, 1) + bytes(LOGIN_BYTES_MAX - 100)

    async def attack(self, reader, writer):
        writer.write(self.frame)
        await self.await_close(reader, "an incomplete frame")


class OversizedFrames(Flood):
    """Frames with one byte more than the maximum before a login, and the beginnings of much larger ones."""

    listener, at_once = "LOGIN", 900
    request = wire.header(wire.API_VERSIONS, 0, 1).ljust(LOGIN_BYTES_MAX + 1, b"\0")
    sizes = (len(request), 100 * MIB, 2**31 - 1)

    def __init__(self, target):
        super().__init__(target)
        # With one byte less the request has a response, so only its size causes the rejection.
        with wire.Connection(self.port, CLIENT_TIMEOUT_S) as connection:
            connection.send(wire.frame(self.request[:-1]))
            connection.answer()

    async def attack(self, reader, writer):
        writer.write(struct.pack(">i", self.sizes[self.attacks.value % len(self.sizes)]) + self.request)
        await self.await_close(reader, "an oversized frame")


class LimitOfAddress(Flood):
    """More connections than an address may have. The broker closes the others."""

    listener, addresses, attacks_min = "PLAINTEXT", [LIMITED_ADDRESS], 10_000

    async def attack(self, reader, writer):
        await self.await_close(reader, "a connection without a request")


class LimitOfListener(Flood):
    """More connections than a listener may have. The others wait, so that none ends."""

    listener, attacks_min = "LIMITED", CONNECTIONS_MAX

    async def attack(self, reader, writer):
        writer.write(wire.request(wire.API_VERSIONS, 0, 1, b""))
        with suppress(ConnectionError):
            if await reader.read(1):
                self.attacks.value += 1
                require(self.attacks.value <= CONNECTIONS_MAX, "the listener serves more connections than its limit")
                await reader.read()
        raise Failure("the listener closed a connection")


CASES = {"half-open handshakes": HalfOpenHandshakes, "handshake overload": HandshakeOverload, "failed logins": FailedLogins,
         "incomplete frames": IncompleteFrames, "oversized frames": OversizedFrames,
         "limit of an address": LimitOfAddress, "limit of a listener": LimitOfListener}


def run(words):
    require(all(any(word in name for name in CASES) for word in words), f"the kinds are {list(CASES)}")
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with Workspace("logins") as workspace, Target(workspace.dir) as target:
        target.start()
        create_topics(target.bootstrap, {TOPIC: 1}, {})
        client = NormalClient(target)
        client.work(1)
        quiet_ms = client.p99_ms()
        print(f"no flood: p99 {quiet_ms:.1f} ms", flush=True)
        for name, case in CASES.items():
            if not words or any(word in name for word in words):
                print(f"{name}: {check(target, client, case(target), quiet_ms)}", flush=True)
        target.stop()


def check(target, client, flood, quiet_ms):
    target.forget_peak()
    p99_ms, summary = flood.beside(client)
    require(target.alive() and not target.panics(), f"the broker failed:\n{target.tail()}")
    peak = target.memory("VmHWM")
    require(peak <= RSS_MAX, f"{peak // MIB} MiB of memory, {RSS_MAX // MIB} are allowed")
    return f"p99 {p99_ms:.1f} ms ({p99_ms / quiet_ms:.1f} times), {summary}, peak {peak // MIB} MiB"
