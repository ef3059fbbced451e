"""Starts and stops the trace receiver, three etcd members and kube-apiserver."""

import subprocess
import time
from contextlib import ExitStack, closing
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from socketserver import BaseServer
from threading import Thread

from .client import TIMEOUT_SECONDS, Client, Request, RequestError
from .configuration import AUDIT_LOG, api_server_flags, etcd_flags, write_api_server_files
from .credentials import User, create_credentials
from .errors import HarnessError
from .network import HOST, MEMBERS, OTLP_ADDRESS, Member
from .proxy import PeerProxy
from .webhooks import WebhookServer

API_SERVER = "apiserver"
TRACES = "traces.otlp.jsonl"
# A tenth of OpenTelemetry's default, so that spans arrive before their run is saved.
EXPORT_INTERVAL_MS = 500
# Only ends a hang: the API server starts in seconds.
START_TIMEOUT_SECONDS = 90


@dataclass(frozen=True)
class Programs:
    """The absolute paths of the binaries."""

    raftlens: Path
    etcd: Path
    api_server: Path


class Cluster:
    """A control plane with its files in `directory`. Closing `cleanup` stops it."""

    def __init__(self, programs: Programs, directory: Path, cleanup: ExitStack) -> None:
        self._programs = programs
        self._directory = directory
        self._cleanup = cleanup
        self.credentials = create_credentials(directory)
        self.client = Client(self.credentials)
        self.webhooks = WebhookServer(self.credentials)
        self.proxies = [PeerProxy(member) for member in MEMBERS]
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def start(self) -> None:
        self._serve(self.webhooks)
        for proxy in self.proxies:
            self._serve(proxy)

        receiver_flags = ["record", "--listen", OTLP_ADDRESS, "--output", TRACES]
        self._spawn("receiver", self._programs.raftlens, receiver_flags)
        self.start_missing_members()

        write_api_server_files(self._directory, self.credentials)
        self._spawn(API_SERVER, self._programs.api_server, api_server_flags(self.credentials))
        self._wait_until_ready()

    def start_missing_members(self) -> None:
        for member in MEMBERS:
            if member.name not in self.processes:
                self._spawn(member.name, self._programs.etcd, etcd_flags(member))

    def kill(self, name: str) -> None:
        process = self.processes.pop(name)
        process.kill()
        process.wait()

    def require_running(self) -> None:
        """Fails if a process has exited other than through `kill`."""
        for name, process in self.processes.items():
            if process.poll() is not None:
                raise HarnessError(f"{name} exited with status {process.returncode}")

    def output_files(self) -> dict[str, Path]:
        """Returns the growing logs and traces, by their file names in a recording."""
        logs = [AUDIT_LOG, f"{API_SERVER}.log"]
        logs += [f"{member.name}.log" for member in MEMBERS]

        files = {name: self._directory / name for name in logs}
        files[TRACES] = self._directory / f"{TRACES}.part"
        return files

    def member_metrics(self) -> dict[str, bytes]:
        """Returns `/metrics` of each running member, by its name."""
        return {member.name: _scrape(member) for member in self._running_members()}

    def api_server_metrics(self) -> bytes:
        return self.client.send(Request(User.ADMIN, "GET", "/metrics"))

    def leader(self) -> str:
        for member in self._running_members():
            if b"etcd_server_is_leader 1" in _scrape(member).splitlines():
                return member.name
        raise HarnessError("etcd has no leader; run the test again on an idle machine")

    def _running_members(self) -> list[Member]:
        return [member for member in MEMBERS if member.name in self.processes]

    def _serve(self, server: BaseServer) -> None:
        Thread(target=server.serve_forever, daemon=True).start()
        self._cleanup.callback(server.server_close)
        self._cleanup.callback(server.shutdown)

    def _spawn(self, name: str, program: Path, flags: list[str]) -> None:
        # An inherited ETCD_*, OTEL_* or proxy variable would reconfigure the program.
        environment = {"OTEL_BSP_SCHEDULE_DELAY": str(EXPORT_INTERVAL_MS)}
        with (self._directory / f"{name}.log").open("ab") as log:
            process = subprocess.Popen(
                [program, *flags], cwd=self._directory, env=environment, stdout=log, stderr=log
            )

        self.processes[name] = process
        self._cleanup.callback(process.wait)
        self._cleanup.callback(process.kill)

    def _wait_until_ready(self) -> None:
        deadline = time.monotonic() + START_TIMEOUT_SECONDS
        while True:
            self.require_running()
            try:
                self.client.send(Request(User.ADMIN, "GET", "/readyz"))
                return
            except RequestError as error:
                if time.monotonic() > deadline:
                    raise HarnessError(f"kube-apiserver did not become ready: {error}") from error
            time.sleep(0.5)


def _scrape(member: Member) -> bytes:
    with closing(HTTPConnection(HOST, member.client_port, timeout=TIMEOUT_SECONDS)) as connection:
        try:
            connection.request("GET", "/metrics")
            return connection.getresponse().read()
        except OSError as error:
            raise HarnessError(f"GET /metrics failed on {member.name}: {error}") from error
