"""Tests that the checker accepts right findings and rejects near misses."""

import unittest

from .check import Finding, is_passing, mismatch
from .scenarios import FAULT_FREE, SCENARIOS

LEADER = "n2"
EXPECTED = {scenario.name: scenario.expected for scenario in SCENARIOS}

RIGHT = (
    ("fault-free", None),
    ("leader-fsync", Finding("disk_sync", "slow disk on n2")),
    ("apf-queuing", Finding("store_queue", "queued in priority level bulk-writes")),
    ("large-list", Finding("large_range", "LIST of secrets", ("sent by archiver/1.0",))),
    ("paused-apiserver", Finding("runtime_stall", "the API server stalled")),
)
WRONG = (
    ("fault-free", Finding(None, "everything is slower")),
    ("leader-fsync", None),
    ("leader-fsync", Finding("disk_sync", "slow disk on n1", ("n2.log:1",))),
    ("leader-fsync", Finding("runtime_stall", "n2 stalled")),
    ("admission-webhook", Finding("admission", "slow admission webhook labels.example.com")),
    ("apf-queuing", Finding(None, "priorityandfairness is slow for importer/1.0")),
    ("large-list", Finding("large_range", "LIST of secrets")),
    ("paused-apiserver", Finding("runtime_stall", "n2 stalled", ("apiserver.log:1",))),
)


class CheckTest(unittest.TestCase):
    def test_right_findings_are_accepted(self) -> None:
        for name, finding in RIGHT:
            self.assertIsNone(mismatch(finding, EXPECTED[name], LEADER), name)

    def test_near_misses_are_rejected(self) -> None:
        for name, finding in WRONG:
            self.assertIsNotNone(mismatch(finding, EXPECTED[name], LEADER), (name, finding))

    def test_only_one_run_with_a_fault_may_be_wrong(self) -> None:
        with_fault = [scenario for scenario in SCENARIOS if scenario is not FAULT_FREE]
        self.assertTrue(is_passing([FAULT_FREE, *with_fault[1:]]))
        self.assertFalse(is_passing([FAULT_FREE, *with_fault[2:]]))
        self.assertFalse(is_passing(with_fault))
