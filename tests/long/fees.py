"""A provider for fees.pl. It prints each attempt with its idempotency key, and accepts the fees up to the number in a file."""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path


class Provider(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        fee = int(self.rfile.read(int(self.headers["Content-Length"])))
        print(fee, self.headers["Idempotency-Key"], flush=True)
        self.send_response_only(200 if fee <= int(Path(sys.argv[1]).read_text()) else 503)
        self.end_headers()


HTTPServer(("127.0.0.1", 8099), Provider).serve_forever()
