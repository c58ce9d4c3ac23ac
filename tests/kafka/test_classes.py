"""Each class of the plan has exactly the failures that reasons.tsv explains."""

import re

import jvm
import outcomes
import pytest
from harness import OPTIONS

PLAN = outcomes.read_plan()
REASONS = outcomes.read_reasons()


def is_selected(method):
    return re.fullmatch(OPTIONS.method, method) is not None


@pytest.mark.parametrize("name", PLAN)
def test_class(name, tmp_path, record_property):
    test_class = PLAN[name]
    results = (OPTIONS.results or tmp_path) / name
    jvm.run_class(test_class, OPTIONS.method, results, scratch=tmp_path)

    runs = [run for run in outcomes.read_runs(results) if is_selected(run.method)]
    reasons = [reason for reason in REASONS if reason.test_class == name and is_selected(reason.method)]
    for run in runs:
        record_property("run", (test_class.part, run.layout, outcomes.outcome_of(run, reasons)))

    assert runs, f"no test of {name} ran"
    if mismatches := outcomes.mismatches(runs, reasons):
        pytest.fail("\n".join([*mismatches, f"logs and stack traces: {results}"]), pytrace=False)


def test_reasons_name_a_planned_class_and_a_kind():
    for reason in REASONS:
        assert reason.test_class in PLAN, reason
        assert reason.kind in outcomes.KINDS, reason
