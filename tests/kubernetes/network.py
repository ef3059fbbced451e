"""The addresses of the cluster. Ports are fixed, because the network namespace is private."""

import subprocess
from dataclasses import dataclass

from .errors import HarnessError

HOST = "127.0.0.1"
# The default ports of OTLP/gRPC, kube-apiserver and controller-runtime's webhook server.
OTLP_ADDRESS = f"{HOST}:4317"
API_PORT = 6443
WEBHOOK_PORT = 9443


@dataclass(frozen=True)
class Member:
    """An etcd member. Its peers connect to `proxy_port`, which forwards to `peer_port`."""

    name: str
    client_port: int
    peer_port: int
    proxy_port: int


# Arbitrary ports below Linux's ephemeral range.
MEMBERS = (
    Member("n1", 2379, 2380, 2381),
    Member("n2", 2479, 2480, 2481),
    Member("n3", 2579, 2580, 2581),
)


def http_url(port: int) -> str:
    return f"http://{HOST}:{port}"


def enable_loopback() -> None:
    """Brings up loopback, and refuses any network namespace but a new one."""
    active_links = subprocess.check_output(["ip", "link", "show", "up"])
    if active_links.strip():
        raise HarnessError(
            "this network namespace is in use; run .ci/kubernetes, which creates a new one"
        )

    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
