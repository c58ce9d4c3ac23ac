"""No acknowledged or read record is lost by power cuts, kills, faults of a cluster or damaged files."""

import checker
import clusterfaults
import damage
import kill9
import powercut
import pytest
from cycles import Plan
from harness import OPTIONS, installation
from harness.disks import SMALL_JOURNAL

LONG_CYCLES = 100


def cycles(quick, default, long):
    if OPTIONS.cycles:
        return OPTIONS.cycles
    if OPTIONS.quick:
        return quick
    return long if OPTIONS.long else default


def plan_of_one_node():
    return Plan("chronik", cycles(4, 20, LONG_CYCLES), OPTIONS.seed, dict(SMALL_JOURNAL))


def test_a_power_cut_of_this_machine_loses_unsynced_data():
    powercut.sample()


def test_power_cuts_on_ext4():
    powercut.run(plan_of_one_node(), "ext4").require_good()


@pytest.mark.long
def test_power_cuts_on_xfs():
    powercut.run(plan_of_one_node(), "xfs").require_good()


@pytest.mark.parametrize(
    "path",
    [
        pytest.param(None, id="all-files"),
        pytest.param(".journal", id="journal", marks=pytest.mark.not_quick),
        pytest.param("/chaos-", id="segments", marks=pytest.mark.long),
    ],
)
def test_skipped_syncs_are_detected(path):
    """Unsynced segments often reach the disk anyway. The loss must show within as many cuts as the long test has."""
    cuts = len(powercut.PowerCut.KINDS)
    for number in range(LONG_CYCLES // cuts):
        plan = Plan("chronik", cuts, OPTIONS.seed + number, dict(powercut.FREQUENT_FLUSHES))
        _, why = powercut.run_without_fsync(plan, path, OPTIONS.keep)
        if why:
            print(f"    data loss detected, as expected: {why}")
            return
    pytest.fail("syncs were skipped, but no data loss was detected")


def test_kill_9():
    kill9.run(plan_of_one_node()).require_good()


def test_faults_in_a_cluster_of_three(private_network):
    """The first kinds (a kill, a power cut and a network partition), or each kind once, or three times."""
    kinds = len(clusterfaults.KINDS)
    plan = clusterfaults.plan_of(cycles(3, kinds, 3 * kinds), OPTIONS.seed)
    clusterfaults.run(plan, OPTIONS.kind).require_good()


@pytest.mark.not_quick
def test_damaged_files_in_a_cluster_of_three(private_network):
    damage.run_clusters(cycles(100, 100, 1000), OPTIONS.kind, OPTIONS.seed)


@pytest.mark.long
def test_lost_records_of_kafka_after_a_power_cut_are_detected(request):
    installation.install_kafka()
    request.getfixturevalue("private_network")

    report = powercut.run(Plan("kafka", 1, OPTIONS.seed)).report
    assert checker.LOST_WRITE in report.labels, "Kafka acknowledges before it syncs"
    print(f"    data loss detected, as expected: {report.counts[checker.LOST_WRITE]} acknowledged records lost")
