"""What streams say about themselves, and warnings."""

from __future__ import annotations

import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

from support import NodeTest

import synod

MARKED = "text/event-stream; marks=1"


def command(index: int) -> str:
    return f'data: {{"index": {index}, "micros": 1, "time": "", "kind": "transaction"}}\n\n'


class Marks(NodeTest):
    def answered(self, *streams: str, kind: str = MARKED) -> synod.Client:
        """Returns a client that gets these streams in turn, each ended as HTTP/1.0 does."""
        left = list(streams)

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self.rfile.read(int(self.headers["Content-Length"] or 0))
                if "/place" in self.path:
                    body = '{"index": 2, "micros": 1}'
                elif "event-stream" not in self.headers["Accept"]:
                    body = '[{"index": 1, "micros": 1}]'
                else:
                    body = left.pop(0)
                self.wfile.write(f"HTTP/1.0 200 OK\r\nContent-Type: {kind}\r\n\r\n{body}".encode())

            do_POST = do_GET

        server = HTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return synod.Client(f"http://127.0.0.1:{server.server_port}", "token")

    def test_a_stream_without_its_end_is_read_on(self) -> None:
        for cut in ("", ': broken {"code": "stopping", "message": "why"}\n\n'):
            client = self.answered(command(1) + cut, command(2) + ": alive\n\n: end\n\n")
            self.assertEqual([entry.index for entry in client.log(space="a")], [1, 2])

    def test_a_node_that_promises_no_end_needs_none(self) -> None:
        client = self.answered(command(1), kind="text/event-stream")
        self.assertEqual([entry.index for entry in client.log(space="a")], [1])

    def test_a_node_that_is_cut_off_is_told(self) -> None:
        client = self.answered(': cut_off {"code": "no_quorum", "message": "why"}\n\n: end\n\n')
        with self.assertLogs("synod") as told:
            list(client.log(space="a"))
        self.assertIn("why [no_quorum]", told.output[0])

    def test_a_stale_answer_says_so(self) -> None:
        answer = 'data: {"event": "answer", "text": "true", "bindings": {}, "stale_ms": 7}\n\n'
        end = 'data: {"event": "end", "stale_ms": 8}\n\n'
        client = self.answered(answer + end, kind="text/event-stream")
        with self.assertLogs("synod") as told:
            self.assertEqual([it.stale_ms for it in client.query("true")], [7])
        self.assertEqual(len(told.output), 1)
