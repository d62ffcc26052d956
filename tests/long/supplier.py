"""The other system of fees.pl and errands.pl: supplier.py FOLDER

It is unavailable for /GATE/... until FOLDER has a file GATE, and then answers with the path. It prints the path, the
idempotency key and the status of each attempt.
"""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path


class Supplier(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        status = 200 if Path(sys.argv[1], self.path.split("/")[1]).exists() else 503
        print(self.path, self.headers["Idempotency-Key"], status, flush=True)
        self.send_response_only(status)
        self.end_headers()
        self.wfile.write(self.path.encode())


HTTPServer.request_queue_size = 256
HTTPServer(("127.0.0.1", 8099), Supplier).serve_forever()
