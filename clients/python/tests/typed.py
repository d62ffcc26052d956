"""Typed exports, and clients with several nodes."""

from __future__ import annotations

import asyncio
import json
import socket
import threading
import uuid
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

from support import TOKEN, URL, NodeTest, Proxy

import synod

VALUES: list[Any] = ["", [], ["a", "b"], None, True, "true", 1.0, 10**30, "😀", {"b": None, "a": {}}]


def change(index: int, *values: int) -> str:
    added = [{"value": value} for value in values]
    event = {"event": "change", "index": index, "added": added, "removed": []}
    return f"data: {json.dumps(event)}\n\n"


class Several(NodeTest):
    def setUp(self) -> None:
        super().setUp()
        self.note = {"topic": str(uuid.uuid4()), "value": 1}
        self.asked: list[Any] = []

    def of(self, *urls: str) -> synod.Client:
        client = synod.Client(",".join(urls), lambda: TOKEN)
        self.addCleanup(client.close)
        return client

    def canned(self, body: str) -> str:
        """Returns the URL of a node that always answers this."""
        asked = self.asked

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                asked.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
                self.wfile.write(f"HTTP/1.0 200 OK\r\n\r\n{body}".encode())

        server = HTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

    def test_values_come_back_as_they_were_sent(self) -> None:
        for value in VALUES:
            answers = self.client.rpc("bank", "same", {"value": value})
            self.assertEqual(repr(answers), repr([{"same": value}]))

    def failure(self, topic: str, timeout: float | None = None) -> synod.SynodError:
        with self.assertRaises(synod.SynodError) as caught:
            self.client.wait_rpc("bank", "request", {"topic": topic}, timeout=timeout)
        return caught.exception

    def test_errors_of_a_wait_say_whether_the_call_has_committed(self) -> None:
        topic = str(self.note["topic"])
        self.assertIsNone(self.failure("").started)
        late = self.failure(topic, 0)
        self.assertEqual((late.code, late.started), ("pending", {"count": 1}))
        self.assertEqual(late.pending, {"name": "verdict", "inputs": {"topic": topic}})
        self.client.rpc("bank", "add_note", {"topic": topic, "value": -1})
        declined = self.failure(topic)
        self.assertEqual((declined.code, declined.started), ("refused", {"count": 3}))

    def test_a_wait_goes_on_at_another_node_and_starts_nothing_twice(self) -> None:
        inputs = {"topic": self.note["topic"]}
        self.client.rpc("bank", "add_note", self.note)
        with Proxy() as proxy:
            proxy.lose("/v1/rpc/bank/request", "all")
            answers = self.of(proxy.url, URL).wait_rpc("bank", "request", inputs)
        self.assertEqual((answers, answers.started), ([{"value": 1}], {"count": 2}))
        self.assertEqual(self.client.wait_rpc("bank", "verdict", inputs), answers)

    def test_writes_whose_answers_are_lost_happen_once(self) -> None:
        name = self.account()
        with Proxy() as proxy:
            proxy.lose("/v1/rpc/bank/add_note", "all")
            answers = self.of(proxy.url, URL).rpc("bank", "add_note", self.note)
            self.assertEqual(answers, [{"count": 1}])
            proxy.come_back()
            proxy.lose("/v1/broadcast", "all")
            self.of(proxy.url, URL).broadcast("deposit(Name, 1)", Name=name)
            self.assertEqual(self.deposits(name), 1)

    def test_no_copy_of_a_refused_call_commits(self) -> None:
        key = str(uuid.uuid4())
        with Proxy() as proxy, self.assertRaisesRegex(synod.SynodError, "empty"):
            proxy.lose("/v1/rpc/bank/request", "all")
            self.of(proxy.url, URL).rpc("bank", "request", {"topic": ""}, key=key)
        with self.assertRaisesRegex(synod.SynodError, "aborted"):
            self.client.rpc("bank", "request", {"topic": key}, key=key)

    def test_an_unknown_outcome_has_the_key(self) -> None:
        with Proxy() as proxy, self.assertRaises(synod.OutcomeUnknown) as raised:
            proxy.lose("/v1/rpc/bank/add_note", "all")
            self.through(proxy, 1).rpc("bank", "add_note", self.note)
        answers = self.client.rpc("bank", "add_note", self.note, key=raised.exception.key)
        self.assertEqual(answers, [{"count": 1}])

    def test_a_query_is_sent_again_only_if_it_cannot_have_arrived(self) -> None:
        with Proxy() as proxy, socket.socket() as dead:
            dead.bind(("127.0.0.1", 0))
            client = self.of(f"http://127.0.0.1:{dead.getsockname()[1]}", proxy.url, URL)
            self.assertTrue(list(client.query("true")))
            proxy.lose("/v1/query", "all")
            with self.assertRaises(synod.Disconnected):
                list(client.query("true"))
            self.assertTrue(list(client.query("true")))

    def test_the_next_node_is_asked_for_what_was_seen(self) -> None:
        other = self.canned('{"facts": [], "more": false, "is_known": true, "index": 1}')
        with Proxy() as proxy:
            client = self.of(proxy.url, other)
            index = client.rpc("bank", "add_note", self.note).log_index
            proxy.refusals = [503]
            client.facts("note(_, _)", local=True)
        self.assertEqual([it["min_index"] for it in self.asked], [index])

    def test_live_answers_leave_nodes_that_are_cut_off_or_behind(self) -> None:
        for value in (1, 2):
            self.client.rpc("bank", "add_note", {**self.note, "value": value})
        cut_off = 'data: {"event": "error", "code": "no_quorum"}\n\n'
        client = self.of(self.canned(change(2, 1) + cut_off), self.canned(change(1)), URL)
        with client.live_rpc("bank", "notes", {"topic": self.note["topic"]}) as changes:
            told = [next(changes) for _ in range(3)]
        self.assertEqual([it.added for it in told], [({"value": 1},), (), ({"value": 2},)])
        self.assertFalse(any(it.removed for it in told))

    def test_asyncio_leaves_a_node_that_hangs(self) -> None:
        async def run(hung: str) -> None:
            async with synod.AsyncClient([hung, URL], TOKEN) as client:
                await client.rpc("bank", "add_note", self.note)
                async with client.live_rpc("bank", "notes", {"topic": self.note["topic"]}) as live:
                    self.assertEqual((await anext(live)).added, ({"value": 1},))

        with Proxy() as proxy:
            proxy.is_frozen = True
            asyncio.run(run(proxy.url))
