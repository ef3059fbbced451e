"""Scores the first finding of `raftlens slow` on each recorded run."""

import json
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

from .errors import HarnessError
from .recording import recorded_leader
from .scenarios import FAULT_FREE, SCENARIOS, Expected, Scenario

# The latencies are real, so other load on the machine may disturb one of the ten runs.
REQUIRED_RIGHT = 9


@dataclass(frozen=True)
class Finding:
    """The checked fields of a finding in the JSON report."""

    cause: str | None
    headline: str
    evidence: tuple[str, ...] = ()


def check_all(raftlens: Path, directory: Path) -> bool:
    """Prints one line per run and the score, and returns whether the test passed."""
    right = []
    for scenario in SCENARIOS:
        run = directory / scenario.name
        leader = recorded_leader(run)
        finding = _first_finding(raftlens, run)
        headline = finding.headline if finding else "no finding"

        problem = mismatch(finding, scenario.expected, leader)
        if problem:
            print(f"WRONG {scenario.name}: {headline} [{problem}]")
            continue
        print(f"ok    {scenario.name}: {headline}")
        right.append(scenario)

    passed = is_passing(right)
    print(
        f"{'PASSED' if passed else 'FAILED'}: {len(right)} of {len(SCENARIOS)} right; "
        f"{REQUIRED_RIGHT} are required, including {FAULT_FREE.name}. Recordings: {directory}"
    )
    return passed


def is_passing(right: list[Scenario]) -> bool:
    return len(right) >= REQUIRED_RIGHT and FAULT_FREE in right


def mismatch(finding: Finding | None, expected: Expected | None, leader: str) -> str | None:
    """Returns the first requirement that a finding misses, or `None` if it is right."""
    if expected is None:
        return "expected no finding" if finding else None
    if finding is None:
        return "expected a finding"

    if finding.cause not in expected.causes:
        return f"the cause is {json.dumps(finding.cause)}, not in {json.dumps(expected.causes)}"
    if expected.names_leader and not _has_word(finding.headline, leader):
        return f"the headline does not name the leader, {leader}"
    for pattern in expected.headline:
        if not re.search(pattern, finding.headline, re.IGNORECASE):
            return f"the headline does not match /{pattern}/"

    text = "\n".join([finding.headline, *finding.evidence])
    missing = [name for name in expected.mentions if not _has_word(text, name)]
    if missing:
        return f"missing from the headline and the evidence: {', '.join(missing)}"
    return None


def _has_word(text: str, word: str) -> bool:
    return re.search(rf"\b{re.escape(word)}\b", text, re.IGNORECASE) is not None


def _first_finding(raftlens: Path, run: Path) -> Finding | None:
    if not run.is_dir():
        raise HarnessError(f"{run} is missing; record again without --check-only")

    # Reports quote their input paths, so the name of the run could otherwise satisfy a check.
    command = [str(raftlens), "slow", ".", "--json"]
    result = subprocess.run(command, cwd=run, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise HarnessError(
            f"`raftlens slow .` exited with status {result.returncode} in {run}:\n{result.stderr}"
        )

    findings = json.loads(result.stdout)["findings"]
    if not findings:
        return None
    first = findings[0]
    return Finding(first["cause"], first["headline"], tuple(first["evidence"]))
