"""A payment provider to try orders.pl with. It charges up to 1,000 cents, and is unavailable for more."""

import json
from http.server import BaseHTTPRequestHandler, HTTPServer

# The first of "/charge" and "/void" that was done for an order decides it, so both can be repeated.
decided: dict[int, str] = {}
REFUSALS = {"/charge": 402, "/void": 409}


class Provider(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path not in REFUSALS:
            status = 404
        elif request.get("cents", 0) > 1000:
            status = 503
        elif decided.setdefault(request["order"], self.path) == self.path:
            status = 200
        else:
            status = REFUSALS[self.path]
        self.send_response(status)
        if status == 409:
            self.send_header("Stripe-Should-Retry", "false")
        self.end_headers()
        self.wfile.write(b"paid" if status == 409 else b"")


with HTTPServer(("127.0.0.1", 8099), Provider) as server:
    print("listening on http://127.0.0.1:8099", flush=True)
    server.serve_forever()
