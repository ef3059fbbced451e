"""The flags and configuration files of etcd and kube-apiserver."""

import json
from pathlib import Path

from .client import JsonObject
from .credentials import Credentials
from .network import API_PORT, HOST, MEMBERS, OTLP_ADDRESS, Member, http_url
from .webhooks import Webhook

AUDIT_LOG = "audit.log"
# Both programs take the sampling rate per million traces.
SAMPLE_ALL = 1_000_000

TRACING: JsonObject = {
    "apiVersion": "apiserver.config.k8s.io/v1beta1",
    "kind": "TracingConfiguration",
    "endpoint": OTLP_ADDRESS,
    "samplingRatePerMillion": SAMPLE_ALL,
}
AUDIT_POLICY: JsonObject = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["RequestReceived"],
    "rules": [{"level": "Metadata"}],
}


def etcd_flags(member: Member) -> list[str]:
    peers = ",".join(f"{peer.name}={http_url(peer.proxy_port)}" for peer in MEMBERS)
    return [
        f"--name={member.name}",
        f"--initial-cluster={peers}",
        f"--listen-client-urls={http_url(member.client_port)}",
        f"--advertise-client-urls={http_url(member.client_port)}",
        f"--listen-peer-urls={http_url(member.peer_port)}",
        f"--initial-advertise-peer-urls={http_url(member.proxy_port)}",
        "--enable-distributed-tracing",
        f"--distributed-tracing-address={OTLP_ADDRESS}",
        f"--distributed-tracing-instance-id={member.name}",
        f"--distributed-tracing-sampling-rate={SAMPLE_ALL}",
    ]


def write_api_server_files(directory: Path, credentials: Credentials) -> None:
    """Writes the files that `api_server_flags` names into the server's working directory."""
    webhook = {
        "server": Webhook.AUTHORIZATION.url,
        "certificate-authority": str(credentials.certificate),
    }
    kubeconfig = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "webhook", "cluster": webhook}],
        "users": [{"name": "webhook", "user": {}}],
        "contexts": [{"name": "webhook", "context": {"cluster": "webhook", "user": "webhook"}}],
        "current-context": "webhook",
    }

    (directory / "authorization.json").write_text(json.dumps(kubeconfig))
    (directory / "tracing.json").write_text(json.dumps(TRACING))
    (directory / "audit-policy.json").write_text(json.dumps(AUDIT_POLICY))
    (directory / "tokens.csv").write_text(credentials.token_csv())


def api_server_flags(credentials: Credentials) -> list[str]:
    etcd_servers = ",".join(http_url(member.client_port) for member in MEMBERS)
    return [
        f"--etcd-servers={etcd_servers}",
        f"--bind-address={HOST}",
        f"--advertise-address={HOST}",
        f"--secure-port={API_PORT}",
        # The endpoint reconciler rejects a loopback address.
        "--endpoint-reconciler-type=none",
        # Reserved for documentation by RFC 5737; nothing connects to it.
        "--service-cluster-ip-range=192.0.2.0/24",
        "--cert-dir=.",
        f"--tls-cert-file={credentials.certificate}",
        f"--tls-private-key-file={credentials.key}",
        f"--service-account-issuer=https://{HOST}",
        f"--service-account-key-file={credentials.certificate}",
        f"--service-account-signing-key-file={credentials.key}",
        "--token-auth-file=tokens.csv",
        "--authorization-mode=RBAC,Webhook",
        "--authorization-webhook-config-file=authorization.json",
        "--authorization-webhook-version=v1",
        # A cached decision would hide a slow webhook.
        "--authorization-webhook-cache-authorized-ttl=1ms",
        # The default priority levels have 245 shares, so with 240 seats one share is one seat.
        "--max-requests-inflight=160",
        "--max-mutating-requests-inflight=80",
        # Without a watch cache, a LIST of Secrets reaches etcd.
        "--watch-cache-sizes=secrets#0",
        "--tracing-config-file=tracing.json",
        "--audit-policy-file=audit-policy.json",
        f"--audit-log-path={AUDIT_LOG}",
        # The lowest verbosity with `Trace[]` lines.
        "-v=2",
    ]
