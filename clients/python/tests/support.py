"""What the tests share: the node, and a proxy that breaks connections."""

from __future__ import annotations

import faulthandler
import os
import socket
import sys
import threading
import time
import unittest
import uuid
from collections.abc import Callable
from pathlib import Path
from urllib.parse import urlsplit

# The tests are for the package beside them, not for an installed one.
sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

import synod

URL = os.environ.get("SYNOD_URL", "")
TOKEN = os.environ.get("SYNOD_TOKEN", "")
LIMIT = 20.0


def eventually(condition: Callable[[], bool], what: str) -> None:
    """Waits until a condition holds."""
    end = time.monotonic() + LIMIT
    while not condition():
        if time.monotonic() > end:
            raise AssertionError(f"not in time: {what}")
        time.sleep(0.01)


class NodeTest(unittest.TestCase):
    """A test with a client of the node, whose agent `bank` runs clients/bank.pl."""

    def setUp(self) -> None:
        if not URL or not TOKEN:
            self.fail("SYNOD_URL and SYNOD_TOKEN name the node to test with, see README.md")
        # A stream that never tells what is expected ends the tests, and says where.
        faulthandler.dump_traceback_later(6 * LIMIT, exit=True)
        self.addCleanup(faulthandler.cancel_dump_traceback_later)
        self.client = synod.Client(URL, TOKEN, timeout=LIMIT)
        self.addCleanup(self.client.close)

    def through(self, proxy: Proxy, timeout: float = LIMIT) -> synod.Client:
        """Returns a client whose connections a proxy can break."""
        client = synod.Client(proxy.url, TOKEN, timeout=timeout)
        self.addCleanup(client.close)
        return client

    def account(self, balance: int = 0) -> str:
        """Opens an account with a name of its own."""
        name = f"account {uuid.uuid4()}"
        done = self.client.broadcast("open(Name)", Name=name)
        self.opened = done.index
        if balance:
            done = self.client.broadcast(f"deposit(Name, {balance})", Name=name)
        eventually(lambda: self.balance(name) == balance, f"account after {done.index}")
        return name

    def deposits(self, name: str) -> int:
        """How many deposits to the last account are in the log."""
        entries = self.client.log(start=self.opened, functor="deposit/2")
        return sum(synod.quote(name) in str(e.data["effects"][0]["term"]) for e in entries)

    def balance(self, name: str) -> synod.Term | None:
        facts = self.client.facts(f"account({synod.quote(name)}, _)")
        return facts[0].args[1] if facts else None


class Proxy:
    """Passes connections on to the node, and breaks them when told to."""

    def __init__(self) -> None:
        parts = urlsplit(URL)
        self._node = (parts.hostname or "", parts.port or 80)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        self.seen: list[str] = []
        # The statuses with which it answers the next requests itself, as a reverse proxy does.
        self.refusals: list[int] = []
        # While it is frozen, connections stay and nothing passes.
        self.is_frozen = False
        self._lost: dict[str, str] = {}
        self._is_away = False
        self._open: list[socket.socket] = []
        self._lock = threading.Lock()
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self) -> Proxy:
        return self

    def __exit__(self, *_: object) -> None:
        _end(self._listener)
        self.cut()

    def lose(self, path: str, what: str) -> None:
        """Breaks the connection at the next request for a path.

        Its `request` or its `answer` gets lost. With `all` the node is also away from then on.
        """
        self._lost[path] = what

    def cut(self, is_away: bool = False) -> None:
        """Breaks all connections, and further ones while the node `is_away`."""
        with self._lock:
            self._is_away = is_away
            sockets, self._open = self._open, []
        for sock in sockets:
            _end(sock)

    def come_back(self) -> None:
        self._is_away = False

    def _accept(self) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                return
            with self._lock:
                if self._is_away:
                    self.seen.append("refused")
                    client.close()
                    continue
                node = socket.create_connection(self._node)
                self._open += [client, node]
            state = {"loses": ""}
            for source, sink, is_request in ((client, node, True), (node, client, False)):
                args = (source, sink, is_request, state)
                threading.Thread(target=self._pass_on, args=args, daemon=True).start()

    def _pass_on(
        self, source: socket.socket, sink: socket.socket, is_request: bool, state: dict[str, str]
    ) -> None:
        try:
            while data := source.recv(65536):
                if is_request and b" HTTP/1.1\r\n" in data:
                    path = data.split(b" ", 2)[1].decode().partition("?")[0]
                    self.seen.append(path)
                    state["loses"] = self._lost.pop(path, "")
                    if self.refusals and not state["loses"]:
                        head = b"HTTP/1.1 %d Sorry\r\nConnection: close\r\n\r\n"
                        source.sendall(head % self.refusals.pop(0))
                        break
                if state["loses"] == ("request" if is_request else "answer"):
                    break
                if state["loses"] == "all" and not is_request:
                    self._is_away = True
                    break
                if not self.is_frozen:
                    sink.sendall(data)
        except OSError:
            pass
        _end(source)
        _end(sink)


def _end(sock: socket.socket) -> None:
    try:
        sock.shutdown(socket.SHUT_RDWR)
    except OSError:
        pass
    sock.close()
