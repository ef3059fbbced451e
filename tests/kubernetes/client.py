"""A minimal, thread-safe client of the Kubernetes API."""

import json
import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from http.client import HTTPException, HTTPSConnection
from queue import Empty, LifoQueue

from .credentials import Credentials, User
from .errors import HarnessError
from .network import API_PORT, HOST

JsonObject = Mapping[str, object]

# About twice etcd's request timeout of 7 s, so that the server fails a request first.
TIMEOUT_SECONDS = 15


@dataclass(frozen=True)
class Request:
    user: User
    method: str
    path: str
    body: JsonObject | None = None


class RequestError(HarnessError):
    """A request that got no response, or one with an error status."""


class Client:
    """A pool of connections, which keeps TLS handshakes out of most requests."""

    def __init__(self, credentials: Credentials) -> None:
        self._tokens = credentials.tokens
        self._tls = ssl.create_default_context(cafile=credentials.certificate)
        self._idle: LifoQueue[HTTPSConnection] = LifoQueue()

    def send(self, request: Request) -> bytes:
        """Returns the response body, or raises `RequestError`."""
        subject = f"{request.method} {request.path}"
        body = None if request.body is None else json.dumps(request.body).encode()

        connection = self._connection()
        try:
            connection.request(request.method, request.path, body, self._headers(request))
            response = connection.getresponse()
            content = response.read()
        except (OSError, HTTPException) as error:
            connection.close()
            raise RequestError(f"{subject} failed: {error}") from error
        self._idle.put(connection)

        if response.status >= 300:
            raise RequestError(f"{subject} returned {response.status}: {content.decode()}")
        return content

    def create(self, collection: str, name: str, fields: JsonObject) -> None:
        body = {"metadata": {"name": name}, **fields}
        self.send(Request(User.ADMIN, "POST", collection, body))

    def reset_pool(self, connections: int) -> None:
        """Replaces the idle connections, which the server drops after 90 s, by open ones."""
        while not self._idle.empty():
            self._idle.get().close()

        for _ in range(connections):
            connection = self._new_connection()
            connection.connect()
            self._idle.put(connection)

    def _connection(self) -> HTTPSConnection:
        try:
            return self._idle.get_nowait()
        except Empty:
            return self._new_connection()

    def _new_connection(self) -> HTTPSConnection:
        return HTTPSConnection(HOST, API_PORT, context=self._tls, timeout=TIMEOUT_SECONDS)

    def _headers(self, request: Request) -> dict[str, str]:
        subtype = "merge-patch+json" if request.method == "PATCH" else "json"
        return {
            "Authorization": f"Bearer {self._tokens[request.user]}",
            "Content-Type": f"application/{subtype}",
            "User-Agent": f"{request.user.value}/1.0",
        }
