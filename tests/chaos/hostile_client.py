"""Hostile clients against the real binary: malformed, incomplete, oversized and unread data must not affect other clients.

Every case must end with Kafka's error code or a closed connection. During the test a normal client must work without errors, the memory of
the broker must stay within its limits, and at the end all connections must be closed.
"""

import json
import os
import random
import resource
import struct
import subprocess
import sys
import time
from pathlib import Path

from brokers import Chronik
from harness import Failure, await_state, wire
from harness.disks import Workspace

MIB = 1 << 20
REQUEST_MEMORY = 32 * MIB
CACHED_MEMORY = 32 * MIB
UNFLUSHED_MEMORY = 64 * MIB
DECOMPRESSED_MAX = 64 * MIB
MEMORY = {"memory.request.bytes": str(REQUEST_MEMORY), "memory.cached.bytes": str(CACHED_MEMORY),
          "memory.unflushed.bytes": str(UNFLUSHED_MEMORY), "memory.decompressed.batch.max.bytes": str(DECOMPRESSED_MAX)}
# The configured limits, and an allowance for responses, decoders, connections and the allocator.
RSS_MAX = REQUEST_MEMORY + CACHED_MEMORY + UNFLUSHED_MEMORY + 128 * MIB
SILENT = 4_000
SILENT_BYTES_MAX = 16 << 10
# The timeout for incomplete frames is 30 s, and the broker checks it periodically.
LORIS_LIMIT_S = 45
SETTLED_S = 20
DEAF = 24
PIPELINED = 20_000
COMPLETE_S = 30
TOPIC = "bystander"


def require(condition, text):
    if not condition:
        raise Failure(text)


class HostileClient:
    """The broker, the normal client and the shared state of the cases."""

    def __init__(self, workspace, seed):
        self.random = random.Random(seed)
        self.folder, self.data = workspace.dir, workspace.dir / "data"
        self.broker = Chronik(workspace.dir / "broker", self.data, {**MEMORY, "auto.create.topics.enable": "true"})
        self.report_path = workspace.dir / "bystander.json"
        self.bystander, self.lorises = None, []

    def begin(self):
        self.broker.start()
        self.port = self.broker.port
        with self.connect() as connection:
            self.served = wire.served(connection)
            require(wire.created(connection.ask(wire.CREATE_TOPICS, 2, wire.create_topics([TOPIC, "hostile"]))) == [0, 0], "no topics")
        self.bystander = subprocess.Popen([sys.executable, "-B", Path(__file__).with_name("bystander.py"), str(self.port), TOPIC, self.report_path], stdout=subprocess.PIPE)
        require(self.bystander.stdout.readline() == b"working\n", f"the normal client failed to start: {self.heard()}")
        self.files_at_first = len(self.files())

    def connect(self, **options):
        return wire.Connection(self.port, **options)

    def files(self):
        return os.listdir(f"/proc/{self.broker.process.pid}/fd")

    def metric(self, name):
        lines = self.broker.http("/metrics", timeout_s=wire.TIMEOUT_S).splitlines()
        return next(float(line.rsplit(" ", 1)[1]) for line in lines if line.startswith(name))

    def now_ms(self):
        return int(time.time() * 1000)

    def must_close(self, raw, what, half_close=False):
        """The broker must close the connection, with or without a response."""
        with self.connect() as connection:
            try:
                connection.send(raw)
                if half_close:
                    connection.half_close()
                connection.drain()
            except wire.Closed:
                pass
            except TimeoutError:
                raise Failure(f"{what}: neither a response nor a closed connection") from None

    def answered_or_closed(self, raw, correlation, what):
        """Returns whether there was a response, which must belong to this request."""
        with self.connect() as connection:
            try:
                connection.send(raw)
                connection.half_close()
                answered, _ = connection.answer()
            except wire.Closed:
                return False
            except TimeoutError:
                raise Failure(f"{what}: neither a response nor a closed connection") from None
            require(answered == correlation, f"{what}: asked {correlation}, answered {answered}")
            return True

    def check(self, name):
        """Checks after each case."""
        require(self.broker.alive(), f"{name}: the broker ended with {self.broker.process.poll()}:\n{self.broker.tail()}")
        require(not self.broker.panics(), f"{name}: {self.broker.panics()}")
        require(self.bystander.poll() is None, f"{name}: the normal client failed: {self.heard()}")
        peak = self.broker.memory("VmHWM")
        require(peak <= RSS_MAX, f"{name}: {peak // MIB} MiB of memory, {RSS_MAX // MIB} are allowed")
        return peak

    def heard(self):
        return json.loads(self.report_path.read_text()) if self.report_path.exists() else "it did not say what"

    def end(self):
        for connection in self.lorises:
            connection.close()
        await_state("all connections are closed", lambda: len(self.files()) <= self.files_at_first + 8, SETTLED_S, 0.1)
        self.bystander.terminate()
        self.bystander.wait(wire.TIMEOUT_S)
        report = self.heard()
        require(report["fault"] is None, f"the normal client failed: {report}")
        require(report["rounds"] > 2, f"the well-behaved client hardly worked: {report}")
        for name in ("chronik_produced_bytes_total", "chronik_fetched_bytes_total"):
            require(self.metric(name) > 0, f"{name} counts nothing")
        with self.connect() as halfway:
            halfway.send(b"\0\0")
            self.broker.stop()
        require(not self.broker.panics(), f"{self.broker.panics()}")
        print(f"    the normal client: {report['rounds']} rounds, slowest step {report['slowest_ms']} ms ({report['step']})")

    def close(self):
        for process in (self.bystander, self.broker.process):
            if process is not None and process.poll() is None:
                process.kill()
                process.wait()


# Incomplete frames until the timeout of the broker: the first and the last case.

def case_half_frames_begin(test):
    """Some connections send only a length, others a part of a large frame."""
    for n in range(300):
        connection = test.connect()
        announced = [1_000, 100 * MIB, 64][n % 3]
        connection.send(struct.pack(">i", announced) + wire.header(wire.METADATA, 4, n)[:10 + n % 20])
        test.lorises.append(connection)
    # More than the memory for incomplete frames.
    for _ in range(90):
        connection = test.connect()
        connection.send(struct.pack(">i", 90 * MIB) + bytes(40 << 10))
        test.lorises.append(connection)
    test.lorises_since = time.monotonic()
    return f"{len(test.lorises)} connections in the middle of a frame"


def case_half_frames_end(test):
    waited_for, closed = 0, 0
    for connection in test.lorises:
        connection.socket.settimeout(max(0.01, test.lorises_since + LORIS_LIMIT_S - time.monotonic()))
        try:
            connection.drain()
            closed += 1
        except TimeoutError:
            waited_for += 1
    require(waited_for == 0, f"{waited_for} of {len(test.lorises)} half frames are still waited for after {LORIS_LIMIT_S} s")
    counted = test.metric('chronik_connections_closed_total{reason="slow_frame"}')
    require(counted >= closed, f"{closed} were closed, {counted} are counted")
    return f"{closed} connections closed {time.monotonic() - test.lorises_since:.0f} s after their last byte"


# Malformed frames.

def case_lengths_that_are_none(test):
    lengths = [-1, -2**31, 0, 1, 7, 100 * MIB + 1, 2**31 - 1]
    for length in lengths:
        test.must_close(struct.pack(">i", length) + bytes(64), f"length {length}")
    return f"{len(lengths)} lengths, each closed"


def case_truncated(test):
    whole = wire.request(wire.METADATA, 4, 1, wire.metadata([TOPIC]))
    for length in range(len(whole)):
        test.must_close(whole[:length], f"{length} bytes of {len(whole)}", half_close=True)
    # The length of the frame is correct, but its contents are truncated.
    for length in range(8, len(whole) - 4):
        test.answered_or_closed(wire.frame(whole[4:4 + length]), 1, f"a request cut to {length} bytes")
    return f"a request cut at each of {len(whole)} bytes"


def case_other_protocols(test):
    for raw in (b"GET / HTTP/1.1\r\nHost: a\r\n\r\n", b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + bytes(500), b"SSH-2.0-x\r\n", b"\0" * 4096, b"\n" * 100):
        test.must_close(raw, f"{raw[:8]}", half_close=True)
    return "HTTP, TLS, SSH, zeros"


def case_garbage(test):
    count = 400
    for n in range(count):
        noise = test.random.randbytes(test.random.randrange(1, 2_000))
        test.must_close(wire.frame(noise) if n % 2 else noise, f"garbage {noise[:40]}", half_close=True)
    return f"{count} connections"


# Malformed requests.

def case_unknown_api_or_version(test):
    for key in (-1, -2**15, 2**15 - 1, 999):
        require(not test.answered_or_closed(wire.request(key, 0, 7, b""), 7, f"api {key}"), f"api {key} has an answer")
    with test.connect() as connection:
        for version in (-1, 99, 2**15 - 1):
            correlation = test.random.randrange(2**31)
            connection.send(wire.request(wire.API_VERSIONS, version, correlation, b""))
            answered, rest = connection.answer()
            error, served = wire.served_in(rest)
            require((answered, error) == (correlation, wire.UNSUPPORTED_VERSION), f"ApiVersions {version}: {answered}, error {error}")
            require(served[wire.API_VERSIONS] == test.served[wire.API_VERSIONS], f"ApiVersions {version} does not say what is served")
        require(wire.served(connection) == test.served, "the connection is of no use after an unknown version")
    for key, (low, high) in test.served.items():
        for version in {-1, low - 1, high + 1, 2**15 - 1} if key != wire.API_VERSIONS else ():
            raw = wire.request(key, version, 9, b"")
            require(not test.answered_or_closed(raw, 9, f"api {key} version {version}"), f"api {key} has an answer to version {version}")
    return f"{len(test.served)} APIs, below and above what is served"


def case_hostile_bodies(test):
    """Maximum counts and lengths, random bytes and empty bodies, for every API and version."""
    most = [b"\x7f\xff\xff\xff", b"\xff\xff\xff\xff\x07", b"\xff\xff\xff\xff\x0f", b"\x7f\xff"]
    answered = sent = 0
    for key, (low, high) in test.served.items():
        for version in range(low, high + 1):
            noise = test.random.randbytes(test.random.randrange(4, 60))
            front = bytes(test.random.randrange(0, 24))
            bodies = [b"", most[version % 4] * 8, front + most[(version + 1) % 4] + noise, noise]
            for body in bodies:
                flexible = test.random.random() < 0.7
                answered += test.answered_or_closed(wire.request(key, version, 5, body, flexible), 5, f"api {key} version {version} {body}")
                sent += 1
    return f"{sent} requests, {answered} answered, the others' connections closed"


# Malformed batches.

def case_bad_batches(test):
    def changed(at, raw):
        return sound[:at] + raw + sound[at + len(raw):]
    sound = wire.plain([b"one", b"two"], test.now_ms())
    one = wire.record(0, b"x")
    now = test.now_ms()
    cases = {
        "a corrupt checksum": (changed(wire.COVERED_FROM - 4, b"\0\0\0\0"), {wire.CORRUPT_MESSAGE}),
        "a flipped byte": (sound[:-1] + b"\x01", {wire.CORRUPT_MESSAGE}),
        "magic 0": (changed(16, b"\0"), {wire.INVALID_RECORD}),
        "magic 1": (changed(16, b"\1"), {wire.INVALID_RECORD}),
        "magic 3": (changed(16, b"\3"), {wire.INVALID_RECORD, wire.CORRUPT_MESSAGE}),
        "a length too long": (changed(8, struct.pack(">i", len(sound))), {wire.INVALID_RECORD, wire.CORRUPT_MESSAGE}),
        "a length too short": (changed(8, struct.pack(">i", len(sound) - 13)), {wire.INVALID_RECORD, wire.CORRUPT_MESSAGE}),
        "a negative length": (changed(8, struct.pack(">i", -1)), {wire.INVALID_RECORD, wire.CORRUPT_MESSAGE}),
        "half a header": (sound[:30], {wire.INVALID_RECORD, wire.CORRUPT_MESSAGE}),
        "two batches": (sound + sound, {wire.INVALID_RECORD}),
        "more records said than there are": (wire.batch(one, 2**31 - 1, now), {wire.INVALID_RECORD, wire.CORRUPT_MESSAGE}),
        "a record longer than the batch": (wire.batch(wire.varint(2**31 - 1) + one, 1, now), {wire.INVALID_RECORD, wire.CORRUPT_MESSAGE}),
        "a codec that is none": (wire.batch(one, 1, now, codec=7), {wire.UNSUPPORTED_COMPRESSION, wire.INVALID_RECORD}),
        "no gzip": (wire.batch(one * 9, 9, now, codec=wire.GZIP), {wire.INVALID_RECORD, wire.CORRUPT_MESSAGE}),
        "no zstd": (wire.batch(one * 9, 9, now, codec=wire.ZSTD), {wire.INVALID_RECORD, wire.CORRUPT_MESSAGE}),
        "more than a record may be": (wire.plain([bytes(1_100_000)], now), {wire.MESSAGE_TOO_LARGE}),
    }
    with test.connect() as connection:
        for name, (batch, expected) in cases.items():
            error, _ = wire.produced(connection.ask(wire.PRODUCE, 7, wire.produce("hostile", batch)))
            require(error in expected, f"{name}: error {error}, expected {expected}")
        error, offset = wire.produced(connection.ask(wire.PRODUCE, 7, wire.produce("hostile", sound)))
        require((error, offset) == (0, 0), f"a sound batch after them: error {error}, offset {offset}")
    return f"{len(cases)} batches refused, the log is empty"


def case_compression_bombs(test):
    now = test.now_ms()
    limit = DECOMPRESSED_MAX // (128 << 10)
    bombs = {"gzip": wire.gzip_bomb(2 * DECOMPRESSED_MAX, now), "zstd": wire.zstd_bomb(9 * limit, now),
             "zstd that just fits": wire.zstd_bomb(limit - 1, now)}
    connections = [test.connect(timeout_s=COMPLETE_S) for _ in range(16)]
    try:
        for name, bomb in bombs.items():
            for connection in connections:
                connection.send(wire.request(wire.PRODUCE, 7, 3, wire.produce("hostile", bomb)))
            for connection in connections:
                error, _ = wire.produced(connection.answer()[1])
                fits = "fits" in name
                require((error == 0) == fits, f"{name} of {len(bomb)} bytes: error {error}")
    finally:
        for connection in connections:
            connection.close()
    return ", ".join(f"{name}: {len(bomb) >> 10} KiB" for name, bomb in bombs.items())


# Names.

def case_topic_names(test):
    names = ["a/b", "..", ".", "../up", "/etc/x", "nul\0", "\0", "a" * 250, "", "white space", "new\nline", b"\xff\xfe", "ü", "a\\b", "%2e%2e", "~", "con:"]
    before = {entry.name for entry in self_and_parent(test.data)}
    with test.connect() as connection:
        for name in names:
            for what, ask in (("create", lambda: wire.created(connection.ask(wire.CREATE_TOPICS, 2, wire.create_topics([name])))),
                              ("metadata", lambda: wire.metadata_errors(connection.ask(wire.METADATA, 4, wire.metadata([name]))))):
                try:
                    errors = ask()
                except wire.Closed:
                    require(isinstance(name, bytes), f"{what} {name!r}: closed")
                    connection.socket.close()
                    connection.__init__(test.port)
                    continue
                require(errors == [wire.INVALID_TOPIC], f"{what} {name!r}: errors {errors}")
            try:
                error, _ = wire.produced(connection.ask(wire.PRODUCE, 7, wire.produce(name, wire.plain([b"x"], test.now_ms()))))
            except wire.Closed:
                connection.__init__(test.port)
                continue
            require(error in (wire.INVALID_TOPIC, wire.UNKNOWN_TOPIC), f"produce to {name!r}: error {error}")
    after = {entry.name for entry in self_and_parent(test.data)}
    require(before == after, f"there are new files: {after - before}")
    return f"{len(names)} names, no file anywhere"


def self_and_parent(folder):
    return [*folder.iterdir(), *folder.parent.iterdir()]


# Silent clients, clients that never read, and clients with many requests in flight.

def case_silent_connections(test):
    before = test.broker.memory("VmRSS")
    connections = [test.connect() for _ in range(SILENT)]
    with test.connect() as connection:
        wire.served(connection)
    each = max(0, test.broker.memory("VmRSS") - before) // SILENT
    for connection in connections:
        connection.close()
    require(each <= SILENT_BYTES_MAX, f"a connection that says nothing takes {each} bytes")
    return f"{SILENT} connections, {each} bytes each"


def case_never_read(test):
    """Each client requests 1 MiB repeatedly and never reads a response."""
    value = test.random.randbytes(300_000)
    with test.connect() as connection:
        for _ in range(8):
            batch = wire.plain([value], test.now_ms())
            error, _ = wire.produced(connection.ask(wire.PRODUCE, 7, wire.produce("hostile", batch)))
            require(error == 0, f"produce: error {error}")
    asked = wire.request(wire.FETCH, 4, 1, wire.fetch("hostile", 0)) * 50
    deaf, sent = [], 0
    for _ in range(DEAF):
        connection = test.connect(receive_buffer=4096)
        connection.socket.settimeout(0.3)
        deaf.append(connection)
        try:
            for _ in range(40):
                connection.socket.sendall(asked)
                sent += 50
        except (TimeoutError, ConnectionError):
            pass
    with test.connect() as connection:
        wire.served(connection)
    held = test.broker.memory("VmRSS")
    for connection in deaf:
        connection.close()
    return f"{DEAF} connections sent {sent} requests for {sent} MiB; the broker held {held // MIB} MiB"


def case_pipelining(test):
    """Many more requests than the broker accepts at once; afterwards all responses must arrive in order."""
    asked = b"".join(wire.request(wire.METADATA, 4, n, wire.metadata([TOPIC])) for n in range(PIPELINED))
    with test.connect(timeout_s=COMPLETE_S) as connection:
        child = os.fork()
        if child == 0:
            try:
                connection.send(asked)
            finally:
                os._exit(0)
        for n in range(PIPELINED):
            answered, _ = connection.answer()
            require(answered == n, f"answer {n} is to request {answered}")
        os.waitpid(child, 0)
    return f"{PIPELINED} requests in {len(asked) >> 10} KiB, answered in order"


CASES = {name.removeprefix("case_"): case for name, case in list(globals().items()) if name.startswith("case_")}
# The incomplete frames reach their timeout while the other cases run.
CASES["half_frames_end"] = CASES.pop("half_frames_end")


def run(seed, words=()):
    require(all(any(word in name for name in CASES) for word in words), f"the kinds are {list(CASES)}")
    files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files[1], files[1]))
    require(files[1] > SILENT + 1_000, f"{files[1]} open files are too few")
    with Workspace("hostile") as workspace:
        test = HostileClient(workspace, seed)
        try:
            test.begin()
            for name, case in CASES.items():
                if words and not any(word in name for word in words):
                    continue
                test.broker.forget_peak()
                began = time.monotonic()
                result = case(test)
                peak = test.check(name)
                print(f"    {name.replace('_', ' ')}: {result} ({time.monotonic() - began:.1f} s, peak {peak // MIB} MiB)", flush=True)
            test.end()
        finally:
            test.close()
            resource.setrlimit(resource.RLIMIT_NOFILE, files)
