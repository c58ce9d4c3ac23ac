"""The list of tests for `run`, and the table it prints."""

import subprocess
import sys
import time
import traceback

import clusterfaults
import diskfaults
import kill9
import powercut
import hostile_client
from cycles import Plan
from rig import HERE, Failure, LoopDisk, SetupError
from runner.common import choose_seed

CYCLES = {"quick": 4, "default": 20, "full": 100}
# The first kinds of faults (a kill, a power cut and a network partition), or each kind once, or three times.
CLUSTER_CYCLES = {"quick": 3, "default": len(clusterfaults.KINDS), "full": 3 * len(clusterfaults.KINDS)}
DAMAGES = {"default": 100, "full": 1000}
QUICK_DISK_FAULTS = ["a_failed_sync_of_any_file_ends_the_broker", "a_disk_without_any_space_refuses_writes_only", "a_damaged_journal_stops_the_start"]
# The exit code of a test that this machine cannot run.
CANNOT_RUN = 3
# Files whose skipped syncs the test must detect.
LEFT_OUT = {"quick": {"all files": None}, "default": {"all files": None, "the journal": ".journal"},
            "full": {"all files": None, "the journal": ".journal", "segments": "/chaos-"}}


def judged(result):
    for line in result.lines():
        print(f"    {line}")
    if not result.good():
        raise Failure("the history has violations")


def test_checker(_):
    done = subprocess.run([sys.executable, "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", HERE / "test_checker.py"],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    print(f"    {done.stdout.splitlines()[-1]}")
    if done.returncode:
        raise Failure(done.stdout)


def cut(options, fs, cycles):
    judged(powercut.run(Plan("chronik", cycles, options.seed, dict(powercut.SMALL_JOURNAL)), fs, options.keep))


def kill(options, cycles):
    judged(kill9.run(Plan("chronik", cycles, options.seed, dict(powercut.SMALL_JOURNAL)), options.keep))


def without_fsync(options, path):
    """Unsynced segments often reach the disk anyway. The loss must show within as many cuts as the full test has."""
    cycles = len(powercut.PowerCut.KINDS)
    for number in range(CYCLES["full"] // cycles):
        plan = Plan("chronik", cycles, options.seed + number, dict(powercut.FREQUENT_FLUSHES))
        _, why = powercut.run_without_fsync(plan, path, options.keep)
        if why:
            print(f"    data loss detected, as expected: {why}")
            return
    raise Failure("syncs were skipped, but no data loss was detected")


def cluster(options, program, *arguments):
    """Runs in a separate process with a private network."""
    keep = ["--keep"] if options.keep else []
    done = subprocess.run([sys.executable, "-B", HERE / program, *map(str, arguments), "--seed", str(options.seed), *keep],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    lines = done.stdout.splitlines()
    if done.returncode == CANNOT_RUN:
        raise SetupError(lines[-1])
    if done.returncode:
        raise Failure(done.stdout)
    print("\n".join(f"    {line}" for line in lines))


def kafka_loses(options):
    result = powercut.run(Plan("kafka", 1, options.seed), keep=options.keep)
    if powercut.checker.LOST_WRITE not in result.report.labels:
        raise Failure("no data loss was detected although Kafka acknowledges before it syncs")
    print(f"    data loss detected, as expected: {result.report.counts[powercut.checker.LOST_WRITE]} acknowledged records lost")


def hostile_clients(options):
    hostile_client.run(options.seed, keep=options.keep)


def disk(name):
    def test(_):
        wrong = diskfaults.run(name)
        if wrong is not None:
            raise Failure(wrong)
    return test


def tests(level):
    """(name, function of the options) in the order of the run."""
    cycles = CYCLES[level]
    yield "the checker detects each anomaly", test_checker
    if level != "quick":
        yield "hostile clients do not affect other clients", hostile_clients
    yield "the power cut of this machine loses unsynced data", lambda _: powercut.sample()
    for fs in LoopDisk.OPTIONS if level == "full" else ["ext4"]:
        yield f"{cycles} power cuts on {fs}", lambda options, fs=fs: cut(options, fs, cycles)
    for what, path in LEFT_OUT[level].items():
        yield f"skipped syncs of {what} are detected", lambda options, path=path: without_fsync(options, path)
    yield f"{cycles} times kill -9", lambda options: kill(options, cycles)
    cluster_cycles = CLUSTER_CYCLES[level]
    yield f"{cluster_cycles} faults of a cluster of three", lambda options: cluster(options, "clusterfaults.py", "--cycles", cluster_cycles)
    if damages := DAMAGES.get(level):
        yield f"{damages} damaged files in a cluster of three", lambda options: cluster(options, "damage.py", "--damages", damages)
    for name in QUICK_DISK_FAULTS if level == "quick" else diskfaults.TESTS:
        if level == "full" or name not in diskfaults.WITH_CLUSTER:
            yield name.replace("_", " "), disk(name)
    if level == "full":
        yield "floods of handshakes and logins do not stop other clients", lambda options: cluster(options, "hostile_logins.py")
        yield "the time of a login does not reveal whether the user exists", lambda options: cluster(options, "login_timing.py")
        yield "no write fails during rotations of certificates and secrets", lambda options: cluster(options, "rotation.py")
        yield "lost records of Kafka after a power cut are detected", kafka_loses


def outcome(test, options):
    try:
        test(options)
    except Failure as failure:
        return "FAILED", str(failure)
    except SetupError as missing:
        if options.allow_skips:
            return "skipped", str(missing)
        return "FAILED", f"{missing}. Provide the requirements in tests/chaos/README.md, or pass --allow-skips"
    except Exception:
        return "FAILED", traceback.format_exc()
    return "passed", ""


def main(options):
    options.seed = choose_seed(options.seed, is_long=options.level != "quick")
    chosen = [(name, test) for name, test in tests(options.level or "default") if not options.only or any(text in name for text in options.only)]
    if not chosen:
        sys.exit("run: --only matches no test; --list prints the names")
    if options.list:
        print("\n".join(name for name, _ in chosen))
        return 0
    print(f"seed {options.seed}", flush=True)
    counts = {"passed": 0, "FAILED": 0, "skipped": 0}
    for name, test in chosen:
        print(f"{name} …", flush=True)
        began = time.monotonic()
        verdict, text = outcome(test, options)
        counts[verdict] += 1
        print(f"{verdict} ({time.monotonic() - began:.1f} s){': ' + text if text else ''}", flush=True)
    skipped = f", {counts['skipped']} skipped" if counts["skipped"] else ""
    print(f"{counts['passed']} passed, {counts['FAILED']} failed{skipped}")
    return 1 if counts["FAILED"] else 0
