"""The members that a client may ask, whose turn it is, and how far it has seen their log."""

from __future__ import annotations

import os
import re
import threading
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, replace
from urllib.parse import urlsplit

from .effects import Connection
from .http import Request
from .identity import PerIdentity

MAX_IDLE = 64
INDEX_FIELDS = {"/v1/query": "seen_index", "/v1/transact": "seen_index", "/v1/facts": "min_index"}


class Node:
    """The address of a node, and the connections to it that nothing uses."""

    def __init__(self, url: str) -> None:
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise ValueError(f"{url!r} is no address of a node, such as http://127.0.0.1:7600")
        self.is_encrypted = parts.scheme == "https"
        self.host = parts.hostname
        self.port = parts.port or (443 if self.is_encrypted else 80)
        self.named = parts.netloc.rpartition("@")[2]
        self.prefix = parts.path.rstrip("/")
        self._idle: deque[Connection] = deque()
        self._process = os.getpid()

    def take(self) -> Connection | None:
        """Returns a connection that was kept."""
        if self._process != os.getpid():
            # After a fork the connections are the parent's.
            while self._idle:
                self._idle.pop().abandon()
            self._process = os.getpid()
        while True:
            try:
                connection = self._idle.pop()
            except IndexError:
                return None
            if connection.is_usable():
                return connection
            connection.close()

    def keep(self, connection: Connection) -> None:
        """Keeps a connection for the next request."""
        if len(self._idle) < MAX_IDLE:
            self._idle.append(connection)
        else:
            connection.close()

    def close(self) -> None:
        while self._idle:
            self._idle.pop().close()


@dataclass
class Seen:
    """How far an identity has seen the log."""

    index: int = 0


class Nodes:
    """A client stays with one of them until that fails."""

    def __init__(self, urls: str | Sequence[str]) -> None:
        listed = re.split(r",(?=[^/,]*:)", urls) if isinstance(urls, str) else urls
        self.all = [Node(url.strip()) for url in listed]
        if not self.all:
            raise ValueError("give the address of a node, such as http://127.0.0.1:7600")
        self.current = self.all[0]
        self.are_several = len(self.all) > 1
        # One index for each is enough, since a token that holds at several nodes is for one space.
        self._seen = PerIdentity(Seen)
        self._lock = threading.Lock()

    def leave(self, node: Node) -> None:
        """Turns to the next node. Requests that fail together turn only once."""
        if node is self.current:
            self.current = self.all[(self.all.index(node) + 1) % len(self.all)]

    def saw(self, identity: str, answer: object) -> None:
        """Notes the index of an answer, if it has one."""
        if self.are_several and isinstance(answer, dict) and isinstance(answer.get("index"), int):
            with self._lock:
                seen = self._seen.get(identity)
                seen.index = max(seen.index, answer["index"])

    def not_older(self, identity: str, request: Request) -> Request:
        """Has a request ask for no older state than the client has seen."""
        body, seen = request.body or {}, self._seen.get(identity).index
        if not seen or request.path not in INDEX_FIELDS or body.get("as_of") is not None:
            return request
        index = max(seen, body.get("min_index") or 0)
        return replace(request, body={**body, INDEX_FIELDS[request.path]: index})
