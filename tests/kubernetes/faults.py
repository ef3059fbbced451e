"""The faults. Each takes the cluster and the name of etcd's leader, and returns when it ends."""

import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from .client import Request
from .cluster import API_SERVER, Cluster
from .credentials import User
from .errors import HarnessError
from .objects import IMPORTER_LEASES, LEASES
from .webhooks import Webhook
from .workload import update

Fault = Callable[[Cluster, str], None]

# Longer than etcd's request timeout of 7 s, and short enough for ten runs in five minutes.
FAULT_SECONDS = 10
# An fsync and a round trip both take twice the 100 ms from which etcd logs a request.
FSYNC_DELAY_MICROSECONDS = 200_000
ONE_WAY_DELAY_SECONDS = 0.1
# Below etcd's election timeout of 1 s, so that the leader does not change.
LEADER_PAUSE_SECONDS = 0.7
# The API server logs a request from 500 ms: the first delay is above that, and the others below.
ADMISSION_DELAY_SECONDS = 0.7
AUTHORIZATION_DELAY_SECONDS = 0.3
API_SERVER_PAUSE_SECONDS = 0.4


def no_fault(_cluster: Cluster, _leader: str) -> None:
    """Leaves the cluster alone."""


def delay_fsync(cluster: Cluster, leader: str) -> None:
    command = ["strace", "-f", "-qq", "-o", os.devnull, "-e", "trace=fsync,fdatasync"]
    command += ["-e", f"inject=fsync,fdatasync:delay_exit={FSYNC_DELAY_MICROSECONDS}"]
    command += ["-p", str(cluster.processes[leader].pid)]

    with subprocess.Popen(command) as strace:
        time.sleep(FAULT_SECONDS)
        if strace.poll() is not None:
            raise HarnessError(f"strace did not stay attached to {leader}; allow ptrace")
        strace.terminate()


def delay_peers(cluster: Cluster, _leader: str) -> None:
    for proxy in cluster.proxies:
        proxy.delay_seconds = ONE_WAY_DELAY_SECONDS
    time.sleep(FAULT_SECONDS)
    for proxy in cluster.proxies:
        proxy.delay_seconds = 0.0


def pause_leader(cluster: Cluster, leader: str) -> None:
    for _ in _repeat(gap_seconds=1.5):
        _pause(cluster, leader, LEADER_PAUSE_SECONDS)


def pause_api_server(cluster: Cluster, _leader: str) -> None:
    for _ in _repeat(gap_seconds=0.2):
        _pause(cluster, API_SERVER, API_SERVER_PAUSE_SECONDS)


def kill_leader(cluster: Cluster, leader: str) -> None:
    cluster.kill(leader)


def delay_admission(cluster: Cluster, _leader: str) -> None:
    _delay_webhook(cluster, Webhook.VALIDATING, ADMISSION_DELAY_SECONDS)


def delay_authorization(cluster: Cluster, _leader: str) -> None:
    _delay_webhook(cluster, Webhook.AUTHORIZATION, AUTHORIZATION_DELAY_SECONDS)


def overload_priority_level(cluster: Cluster, _leader: str) -> None:
    with ThreadPoolExecutor(len(IMPORTER_LEASES)) as pool:
        for _ in _repeat(gap_seconds=3.0):
            burst = [update(User.IMPORTER, f"{LEASES}/{name}") for name in IMPORTER_LEASES]
            pending = [pool.submit(cluster.client.send, request) for request in burst]
            for response in pending:
                response.result()


def list_all_secrets(cluster: Cluster, _leader: str) -> None:
    for _ in _repeat(gap_seconds=0.5):
        cluster.client.send(Request(User.ARCHIVER, "GET", "/api/v1/secrets"))


def _repeat(gap_seconds: float) -> Iterator[None]:
    """Yields until `FAULT_SECONDS` have passed, and sleeps after each iteration."""
    deadline = time.monotonic() + FAULT_SECONDS
    while time.monotonic() < deadline:
        yield
        time.sleep(gap_seconds)


def _pause(cluster: Cluster, name: str, seconds: float) -> None:
    process = cluster.processes[name]
    process.send_signal(signal.SIGSTOP)
    time.sleep(seconds)
    process.send_signal(signal.SIGCONT)


def _delay_webhook(cluster: Cluster, webhook: Webhook, seconds: float) -> None:
    cluster.webhooks.delay_seconds[webhook] = seconds
    time.sleep(FAULT_SECONDS)
    cluster.webhooks.delay_seconds[webhook] = 0.0
