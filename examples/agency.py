"""A travel agency to try trip.pl with. It has no car for trips whose number is a multiple of 13."""

from http.server import BaseHTTPRequestHandler, HTTPServer


class Agency(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        _, action, what, trip = self.path.split("/")
        is_sold_out = (action, what) == ("book", "car") and int(trip) % 13 == 0
        self.send_response(409 if is_sold_out else 200)
        self.send_header("Content-Type", "text/plain")
        if is_sold_out:
            self.send_header("Stripe-Should-Retry", "false")
        self.end_headers()
        self.wfile.write(b"sold out" if is_sold_out else f"{what}-{trip}".encode())


with HTTPServer(("127.0.0.1", 8098), Agency) as server:
    print("listening on http://127.0.0.1:8098", flush=True)
    server.serve_forever()
