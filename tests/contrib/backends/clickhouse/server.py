#!/usr/bin/env python3
"""ClickHouse's own engine, as chdb has it in a process, behind as much of ClickHouse's HTTP interface as raftlens
uses. It prints the port on which it listens, on this machine alone, and ends when its standard input does.

    server.py FOLDER [--user NAME --password WORD] [--frozen-settings] [--late-error STYLE] [--times]

--frozen-settings answers like a server whose user may change no settings; --times says on standard error what each
query cost in CPU time; --late-error cuts span queries off with an error after status 200, as a block, a row or text.
"""
import argparse
import gzip
import json
import os
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qs, urlsplit

from chdb.session import Session

options = argparse.ArgumentParser()
options.add_argument("folder")
options.add_argument("--port", type=int, default=0)
options.add_argument("--user", default="")
options.add_argument("--password", default="")
options.add_argument("--frozen-settings", action="store_true")
options.add_argument("--late-error", choices=["block", "row", "text"])
options.add_argument("--times", action="store_true")
options = options.parse_args()
session = Session(options.folder)


def refused(code, reason, name):
    return f"Code: {code}. DB::Exception: {reason}. ({name})\n".encode()


def with_late_error(rows: bytes, style: str) -> bytes:
    error = refused(159, "Timeout exceeded: elapsed 61 s", "TIMEOUT_EXCEEDED")
    if style == "row":
        return rows + json.dumps([error.decode()]).encode() + b"\n"
    if style == "block":
        return rows[:-9] + b"\r\n__exception__\r\ntag\r\n" + error + b"%d tag\r\n__exception__\r\n" % len(error)
    return rows[:-9] + error


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        sql = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        parameters = parse_qs(urlsplit(self.path).query)
        status, answer = self.answer(sql, parameters)
        headers = {"Content-Length": None}
        wants_gzip = "gzip" in self.headers.get("Accept-Encoding", "")
        if wants_gzip and parameters.get("enable_http_compression") == ["1"]:
            answer = gzip.compress(answer, 1)
            headers["Content-Encoding"] = "gzip"
        headers["Content-Length"] = str(len(answer))
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(answer)

    def answer(self, sql, parameters):
        given = (self.headers.get("X-ClickHouse-User", ""), self.headers.get("X-ClickHouse-Key", ""))
        if options.user and given != (options.user, options.password):
            return 403, refused(516, f"{given[0]}: Authentication failed", "AUTHENTICATION_FAILED")
        if options.frozen_settings and ("SETTINGS" in sql or "enable_http_compression" in parameters):
            return 500, refused(164, "Cannot modify 'max_execution_time' setting in readonly mode", "READONLY")
        form = parameters.get("default_format", ["TabSeparated"])[0]
        before, began = time.process_time(), time.time()
        try:
            rows = session.query(sql, form).bytes()
            is_cut = options.late_error and sql.startswith("SELECT") and "Events.Name" in sql
            return 200, with_late_error(rows, options.late_error) if is_cut else rows
        except Exception as error:
            return 500, str(error).encode()
        finally:
            if options.times:
                spent, took = time.process_time() - before, time.time() - began
                print(f"{spent:6.2f} s of processor time, {took:6.2f} s: {sql[:110]!r}", file=sys.stderr)

    def log_message(self, *_):
        pass


server = HTTPServer(("127.0.0.1", options.port), Handler)
print(server.server_port, flush=True)
if not options.port:
    # Whoever started it is gone then, also if that was killed.
    threading.Thread(target=lambda: (sys.stdin.read(), os._exit(0)), daemon=True).start()
server.serve_forever()
