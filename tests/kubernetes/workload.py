"""A seeded, open-loop workload of reads and writes with Poisson arrivals."""

import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from itertools import cycle
from random import Random

from .client import TIMEOUT_SECONDS, Client, Request, RequestError
from .credentials import User
from .objects import APP_OBJECTS, CONFIG_MAPS, LEASES

# Over a hundred requests per fault, at a load that does not saturate two cores.
REQUESTS_PER_SECOND = 14


@dataclass(frozen=True)
class Outcome:
    """A request as its client saw it."""

    latency_seconds: float
    error: str | None


def run_workload(client: Client, seconds: float, seed: str, second_reader: User) -> list[Outcome]:
    random = Random(seed)
    names = cycle(APP_OBJECTS)
    start = time.monotonic()
    offset_seconds = 0.0

    pending = []
    with ThreadPoolExecutor(REQUESTS_PER_SECOND * TIMEOUT_SECONDS) as pool:
        while offset_seconds < seconds:
            time.sleep(max(0.0, start + offset_seconds - time.monotonic()))
            request = _choose_request(random, next(names), second_reader)
            pending.append(pool.submit(_measure, client, request))
            offset_seconds += random.expovariate(REQUESTS_PER_SECOND)
    return [outcome.result() for outcome in pending]


def update(user: User, path: str) -> Request:
    """Returns a PATCH with a new value: one that changes nothing is not written to etcd."""
    annotations = {"updated": str(time.monotonic_ns())}
    return Request(user, "PATCH", path, {"metadata": {"annotations": annotations}})


def _choose_request(random: Random, name: str, second_reader: User) -> Request:
    config_map = f"{CONFIG_MAPS}/{name}"
    lease = f"{LEASES}/{name}"
    requests = [
        Request(User.APP, "GET", config_map),
        Request(second_reader, "GET", config_map),
        Request(User.APP, "GET", lease),
        Request(User.APP, "GET", f"{CONFIG_MAPS}?limit=500"),
        update(User.APP, config_map),
        update(User.APP, lease),
    ]
    return random.choice(requests)


def _measure(client: Client, request: Request) -> Outcome:
    start = time.monotonic()
    try:
        client.send(request)
    except RequestError as error:
        return Outcome(time.monotonic() - start, str(error))
    return Outcome(time.monotonic() - start, None)
