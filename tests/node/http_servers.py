"""Servers on loopback for http.rs: HTTP, which is also a proxy, and HTTPS. Prints their ports, and a line for each request."""

import json
import os
import ssl
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
TLS.load_cert_chain(sys.argv[1], sys.argv[2])


def say(line: str) -> None:
    os.write(1, f"{line}\n".encode())


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        key = self.headers.get("Authorization")
        say(f"{self.command} {self.path} {key}")
        if self.path == "/hang":
            self.rfile.read()
            say("hung up")
            return
        bodies = {"/bytes": b"\xff\0", "/large": b"a" * 900_000, "/echo": sent.encode()}
        body = bodies.get(self.path, json.dumps({"key": key}).encode())
        self.send_response(404 if self.path == "/missing" else 200)
        self.send_header("Content-Type", self.headers.get("Content-Type", "application/json"))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        self.do_GET()

    def do_CONNECT(self) -> None:
        """Stands in for the other end of the tunnel, too."""
        say(f"CONNECT {self.path}")
        self.send_response(200)
        self.end_headers()
        with TLS.wrap_socket(self.connection.dup(), server_side=True) as inner:
            Handler(inner, self.client_address, self.server)

    def log_message(self, format: str, *args: object) -> None:
        pass


plain, secure = (ThreadingHTTPServer(("127.0.0.1", 0), Handler) for _ in range(2))
secure.socket = TLS.wrap_socket(secure.socket, server_side=True)
say(f"{plain.server_port} {secure.server_port}")
threading.Thread(target=secure.serve_forever).start()
plain.serve_forever()
