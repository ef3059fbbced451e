"""Admission and authorization webhooks that allow every request, after an adjustable delay."""

import json
import socket
import ssl
import time
from contextlib import suppress
from enum import Enum
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

from .credentials import Credentials
from .network import HOST, WEBHOOK_PORT


class Webhook(Enum):
    """A webhook. The value is its URL path."""

    VALIDATING = "policy"
    MUTATING = "labels"
    AUTHORIZATION = "access"

    @property
    def url(self) -> str:
        return f"https://{HOST}:{WEBHOOK_PORT}/{self.value}"

    @property
    def registered_name(self) -> str:
        return f"{self.value}.example.com"


class WebhookServer(ThreadingHTTPServer):
    request_queue_size = socket.SOMAXCONN

    def __init__(self, credentials: Credentials) -> None:
        super().__init__((HOST, WEBHOOK_PORT), _Review)
        self.delay_seconds = dict.fromkeys(Webhook, 0.0)

        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(credentials.certificate, credentials.key)
        self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)


class _Review(BaseHTTPRequestHandler):
    server: WebhookServer
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        # The API server resets its idle connections when it is killed.
        with suppress(ConnectionResetError):
            super().handle()

    def do_POST(self) -> None:
        webhook = Webhook(urlsplit(self.path).path.lstrip("/"))
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        time.sleep(self.server.delay_seconds[webhook])

        if webhook is Webhook.AUTHORIZATION:
            review["status"] = {"allowed": True}
        else:
            request = review.pop("request")
            review["response"] = {"uid": request["uid"], "allowed": True}

        body = json.dumps(review).encode()
        self.send_response_only(HTTPStatus.OK)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
