"""Creates the Kubernetes objects that the workload and the faults use."""

import base64
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .client import Client
from .credentials import User
from .webhooks import Webhook

NAMESPACE = "shop"
CONFIG_MAPS = f"/api/v1/namespaces/{NAMESPACE}/configmaps"
SECRETS = f"/api/v1/namespaces/{NAMESPACE}/secrets"
LEASES = f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases"

# Differs from the names of the user and the FlowSchema, so that neither passes for the level.
PRIORITY_LEVEL = "bulk-writes"
# About three seconds of the workload, so that delayed writes do not conflict.
APP_OBJECTS = [f"app-{index}" for index in range(40)]
# One burst. At a few milliseconds per write, one seat needs hundreds of milliseconds for it.
IMPORTER_LEASES = [f"import-{index}" for index in range(70)]
# 30 MB in total, chosen for a LIST above the 500 ms from which the API server logs a request.
SECRET_COUNT = 1200
SECRET_BYTES = 25_000


def populate(client: Client, certificate: Path) -> None:
    client.create("/api/v1/namespaces", NAMESPACE, {})
    _bind_users(client)
    _create_priority_level(client)
    _create_flow_schema(client)
    _register_webhook(client, Webhook.VALIDATING, certificate)
    _register_webhook(client, Webhook.MUTATING, certificate)
    _create_secrets(client)

    for name in APP_OBJECTS:
        client.create(CONFIG_MAPS, name, {})
    for name in APP_OBJECTS + IMPORTER_LEASES:
        client.create(LEASES, name, {})


def _bind_users(client: Client) -> None:
    group = "rbac.authorization.k8s.io"
    users = [user for user in User if user is not User.EXTERNAL]
    binding = {
        "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "User", "name": user.value} for user in users],
    }
    client.create(f"/apis/{group}/v1/clusterrolebindings", "clients", binding)


def _create_priority_level(client: Client) -> None:
    """Creates a level with one seat, and a queue that holds a whole burst."""
    queuing = {"queues": 1, "handSize": 1, "queueLengthLimit": 2 * len(IMPORTER_LEASES)}
    limited = {
        "nominalConcurrencyShares": 1,
        "borrowingLimitPercent": 0,
        "limitResponse": {"type": "Queue", "queuing": queuing},
    }
    collection = "/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations"
    client.create(collection, PRIORITY_LEVEL, {"spec": {"type": "Limited", "limited": limited}})


def _create_flow_schema(client: Client) -> None:
    everything = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"]}
    importer = {"kind": "User", "user": {"name": User.IMPORTER.value}}
    spec = {
        "priorityLevelConfiguration": {"name": PRIORITY_LEVEL},
        "rules": [{"subjects": [importer], "resourceRules": [everything]}],
    }
    client.create("/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas", "imports", {"spec": spec})


def _register_webhook(client: Client, webhook: Webhook, certificate: Path) -> None:
    rule = {
        "operations": ["UPDATE"],
        "apiGroups": [""],
        "apiVersions": ["v1"],
        "resources": ["configmaps"],
    }
    ca_bundle = base64.b64encode(certificate.read_bytes()).decode()
    registration = {
        "name": webhook.registered_name,
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "clientConfig": {"url": webhook.url, "caBundle": ca_bundle},
        "rules": [rule],
    }

    resource = f"{webhook.name.lower()}webhookconfigurations"
    collection = f"/apis/admissionregistration.k8s.io/v1/{resource}"
    client.create(collection, webhook.value, {"webhooks": [registration]})


def _create_secrets(client: Client) -> None:
    fields = {"stringData": {"payload": "x" * SECRET_BYTES}}
    names = [f"release-{index}" for index in range(SECRET_COUNT)]
    with ThreadPoolExecutor() as pool:
        pending = [pool.submit(client.create, SECRETS, name, fields) for name in names]

    for creation in pending:
        creation.result()
