"""Records each scenario on one running cluster.

The directory NAME holds a run's logs, traces and metrics. NAME.json, which raftlens does not get,
holds the leader, the time of the fault, and what the clients measured.
"""

import json
import os
import shutil
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

from .cluster import API_SERVER, EXPORT_INTERVAL_MS, TRACES, Cluster, Programs
from .credentials import User
from .errors import HarnessError
from .faults import FAULT_SECONDS
from .network import enable_loopback
from .objects import populate
from .scenarios import SCENARIOS, Scenario
from .workload import run_workload

# A run has as much time without the fault as with it, most of it before.
RUN_SECONDS = 2 * FAULT_SECONDS
FAULT_START_SECONDS = 7
# About one request for each object, which also opens the connections to the webhooks.
WARM_UP_SECONDS = 3
# Two export intervals, after which every finished span is in the file.
FLUSH_SECONDS = 2 * EXPORT_INTERVAL_MS / 1000
# The directory of the uncut logs. It also marks its parent as a recording.
FULL_LOGS = "cluster-logs"


def record_all(programs: Programs, directory: Path) -> None:
    enable_loopback()
    _prepare_directory(directory)

    with ExitStack() as cleanup:
        scratch = Path(cleanup.enter_context(TemporaryDirectory(dir=directory)))
        cleanup.callback(_copy_logs, scratch, directory / FULL_LOGS)
        cluster = Cluster(programs, scratch, cleanup)
        try:
            cluster.start()
            populate(cluster.client, cluster.credentials.certificate)
            run_workload(cluster.client, WARM_UP_SECONDS, "warm-up", User.APP)
            for scenario in SCENARIOS:
                _record(cluster, scenario, directory / scenario.name)
        except HarnessError as error:
            raise HarnessError(f"{error}; see the logs in {directory / FULL_LOGS}") from error


def recorded_leader(run: Path) -> str:
    summary = run.with_suffix(".json")
    try:
        return str(json.loads(summary.read_text())["leader"])
    except (OSError, ValueError, KeyError) as error:
        raise HarnessError(
            f"cannot read the leader from {summary} ({error}); record again without --check-only"
        ) from error


def _prepare_directory(directory: Path) -> None:
    """Removes all earlier runs, so that an interrupted recording cannot mix with them."""
    directory.mkdir(parents=True, exist_ok=True)
    if any(directory.iterdir()) and not (directory / FULL_LOGS).is_dir():
        raise HarnessError(f"{directory} is neither empty nor a recording; name another directory")

    (directory / FULL_LOGS).mkdir(exist_ok=True)
    for scenario in SCENARIOS:
        run = directory / scenario.name
        run.with_suffix(".json").unlink(missing_ok=True)
        if run.exists():
            shutil.rmtree(run)


def _record(cluster: Cluster, scenario: Scenario, run: Path) -> None:
    print(f"recording {run}", file=sys.stderr)
    run.mkdir()
    cluster.client.reset_pool(scenario.connections)
    leader = cluster.leader()
    _save_metrics(cluster, run, "before")
    time.sleep(FLUSH_SECONDS)

    files = cluster.output_files()
    offsets = {name: len(_complete_lines(path)) for name, path in files.items()}
    summary = _run_scenario(cluster, scenario, leader)
    time.sleep(FLUSH_SECONDS)
    cluster.require_running()

    for name, path in files.items():
        (run / name).write_bytes(_complete_lines(path)[offsets[name] :])
    if (run / TRACES).stat().st_size == 0:
        raise HarnessError(f"no spans arrived during {scenario.name}")

    _save_metrics(cluster, run, "after")
    run.with_suffix(".json").write_text(json.dumps(summary, indent=2) + "\n")


def _run_scenario(cluster: Cluster, scenario: Scenario, leader: str) -> dict[str, object]:
    """Injects the fault under the workload, and returns the summary of the run."""
    with ThreadPoolExecutor() as pool:
        workload = pool.submit(
            run_workload, cluster.client, RUN_SECONDS, scenario.name, scenario.second_reader
        )
        time.sleep(FAULT_START_SECONDS)
        fault_start = time.time()
        # On its own thread, a fault is undone even if the test is interrupted.
        pool.submit(scenario.fault, cluster, leader).result()

    outcomes = workload.result()
    errors = [outcome.error for outcome in outcomes if outcome.error]
    if errors and scenario.expected is None:
        raise HarnessError(f"{len(errors)} requests failed without a fault, first: {errors[0]}")

    latencies_ms = [round(1000 * outcome.latency_seconds) for outcome in outcomes]
    return {
        "leader": leader,
        "fault_start_unix_seconds": fault_start,
        "load_average": os.getloadavg()[0],
        "requests": len(outcomes),
        "p50_ms": statistics.median(latencies_ms),
        "max_ms": max(latencies_ms),
        "errors": errors,
    }


def _complete_lines(path: Path) -> bytes:
    """Returns the contents of a growing file, without a partly written last line."""
    content = path.read_bytes()
    return content[: content.rfind(b"\n") + 1]


def _save_metrics(cluster: Cluster, run: Path, suffix: str) -> None:
    scrapes = cluster.member_metrics()
    # The API server asks one member for the database size, and blocks if that member is down.
    cluster.start_missing_members()
    scrapes[API_SERVER] = cluster.api_server_metrics()

    for name, scrape in scrapes.items():
        (run / f"{name}-{suffix}.txt").write_bytes(scrape)


def _copy_logs(source: Path, target: Path) -> None:
    for log in source.glob("*.log"):
        shutil.copy(log, target)
