"""A TCP proxy that adds latency to the peer port of an etcd member."""

import socket
import time
from contextlib import suppress
from queue import SimpleQueue
from socketserver import BaseRequestHandler, ThreadingTCPServer
from threading import Thread
from typing import NamedTuple

from .network import HOST, Member

# The MTU of loopback.
CHUNK_BYTES = 65536


class Chunk(NamedTuple):
    """Bytes in transit, and the monotonic time in seconds at which to deliver them."""

    data: bytes
    due: float


class PeerProxy(ThreadingTCPServer):
    """Delays each direction by `delay_seconds`, without limiting the throughput."""

    daemon_threads = True
    request_queue_size = socket.SOMAXCONN

    def __init__(self, member: Member) -> None:
        super().__init__((HOST, member.proxy_port), _Connection)
        self.member = member
        self.delay_seconds = 0.0


class _Connection(BaseRequestHandler):
    server: PeerProxy

    def handle(self) -> None:
        try:
            upstream = socket.create_connection((HOST, self.server.member.peer_port))
        except ConnectionError:
            # The member is down, which its peer learns from the closed connection.
            return

        with upstream:
            replies = Thread(target=self._forward, args=(upstream, self.request), daemon=True)
            replies.start()
            self._forward(self.request, upstream)
            replies.join()

    def _forward(self, source: socket.socket, target: socket.socket) -> None:
        in_transit: SimpleQueue[Chunk | None] = SimpleQueue()
        sender = Thread(target=_deliver, args=(in_transit, target), daemon=True)
        sender.start()

        with suppress(ConnectionError):
            while data := source.recv(CHUNK_BYTES):
                in_transit.put(Chunk(data, time.monotonic() + self.server.delay_seconds))

        in_transit.put(None)
        sender.join()


def _deliver(in_transit: SimpleQueue[Chunk | None], target: socket.socket) -> None:
    """Sends each chunk when it is due. `None` or a reset ends the connection."""
    target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    with suppress(ConnectionError):
        while chunk := in_transit.get():
            time.sleep(max(0.0, chunk.due - time.monotonic()))
            target.sendall(chunk.data)

    # Fails if the other end has already disconnected.
    with suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)
