"""The ten runs: the fault of each, and the first finding that is right for it."""

import re
from dataclasses import dataclass

from . import faults
from .credentials import User
from .objects import IMPORTER_LEASES, PRIORITY_LEVEL
from .webhooks import Webhook


@dataclass(frozen=True)
class Expected:
    """The requirements on a first finding."""

    # The accepted values of `cause`. A finding from traces alone has the cause `None`.
    causes: tuple[str | None, ...]
    # Regular expressions that the headline must all match, in any letter case.
    headline: tuple[str, ...] = ()
    # Whether the headline must name the member that was the leader before the fault.
    names_leader: bool = False
    # Names that must appear in the headline or the evidence.
    mentions: tuple[str, ...] = ()


@dataclass(frozen=True)
class Scenario:
    """One run. If `expected` is `None`, its report must have no finding."""

    name: str
    fault: faults.Fault
    expected: Expected | None
    # The user of half of the ConfigMap GETs.
    second_reader: User = User.APP
    # Connections to open before the run: a burst of TLS handshakes would be a second fault.
    connections: int = 1


FAULT_FREE = Scenario("fault-free", faults.no_fault, None)

SCENARIOS = (
    FAULT_FREE,
    Scenario("leader-fsync", faults.delay_fsync, Expected(("disk_sync",), names_leader=True)),
    Scenario(
        "admission-webhook",
        faults.delay_admission,
        Expected(("admission", None), headline=(re.escape(Webhook.VALIDATING.registered_name),)),
    ),
    Scenario("peer-delay", faults.delay_peers, Expected(("quorum_network",))),
    Scenario(
        "apf-queuing",
        faults.overload_priority_level,
        Expected(
            ("store_queue", "store_busy", None),
            headline=("priority ?and ?fairness|priority level|APF",),
            mentions=(PRIORITY_LEVEL,),
        ),
        connections=len(IMPORTER_LEASES),
    ),
    Scenario("paused-leader", faults.pause_leader, Expected(("runtime_stall",), names_leader=True)),
    Scenario(
        "authorization-webhook",
        faults.delay_authorization,
        Expected(("authorization", None), headline=("authorization",)),
        # Only here: even a fast webhook slows this user down, which would be a true finding.
        second_reader=User.EXTERNAL,
    ),
    Scenario(
        "paused-apiserver",
        faults.pause_api_server,
        Expected(("runtime_stall", None), headline=("stall|pause", "API ?server")),
    ),
    Scenario(
        "large-list",
        faults.list_all_secrets,
        Expected(("large_range", None), mentions=("secrets", User.ARCHIVER.value)),
    ),
    # Last, because the member's restart would disturb the next run.
    Scenario("killed-leader", faults.kill_leader, Expected(("leader_change", "no_leader"))),
)
