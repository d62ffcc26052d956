"""Exchanges requests and answers with a node, over connections that are kept for the next."""

from __future__ import annotations

import json
import logging
import os
import random
import time
from collections import deque
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import urlsplit

from ..errors import Disconnected, OutcomeUnknown, SynodError, error_of
from .effects import Connect, Connection, Receive, Send, Sleep, Steps
from .http import Events, Malformed, Mark, Request, Response

MAX_IDLE = 64
# For how many seconds a busy node is asked again.
MAX_BUSY = 30.0
# After how many seconds without a byte a node is asked whether it is still there.
SILENCE = 30.0
# After how many seconds without a heartbeat a connection counts as lost.
MAX_SILENCE = 60.0
# What a node answers while it cannot do something that it may do later.
PASSING = frozenset({"behind", "busy", "no_quorum", "rebuilding", "stopping", "unreachable"})


def pauses(most: float = 2.0) -> Iterator[float]:
    """How long to wait before each further attempt."""
    pause = 0.02
    while True:
        yield pause
        pause = min(pause * 2, most)


def is_passing(error: SynodError) -> bool:
    """Whether the same request may succeed later."""
    return isinstance(error, (Disconnected, OutcomeUnknown)) or error.code in PASSING


def log_warning(warning: SynodError) -> None:
    """Without any configuration of `logging`, this prints to stderr."""
    logging.getLogger("synod").warning("synod: %s", warning)


class Link:
    """The way to a node."""

    def __init__(self, url: str, token: str, timeout: float | None) -> None:
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise ValueError(f"{url!r} is no address of a node, such as http://127.0.0.1:7600")
        if not token.isascii() or not token.isprintable() or not token:
            raise ValueError("the token has characters that no token has")
        self.is_encrypted = parts.scheme == "https"
        self.host = parts.hostname
        self.port = parts.port or (443 if self.is_encrypted else 80)
        self.timeout = timeout
        self.warn: Callable[[SynodError], object] = log_warning
        self._named = parts.netloc.rpartition("@")[2]
        self._prefix = parts.path.rstrip("/")
        self._token = token
        self._idle: deque[Connection] = deque()
        self._process = os.getpid()

    def close(self) -> None:
        """Closes the connections that nothing uses."""
        while self._idle:
            self._idle.pop().close()

    def open(self, request: Request, timeout: float | None) -> Steps[Exchange]:
        """Sends a request and waits for the head of its answer."""
        data = request.encode(self._prefix, self._named, self._token)
        while True:
            connection = self._take()
            is_new = connection is None
            if connection is None:
                try:
                    connection = yield Connect(timeout)
                except OSError as error:
                    why = f"{self.host}:{self.port} cannot be reached: {_why(error)}"
                    raise Disconnected(why) from error
            response = Response()
            try:
                yield Send(connection, data, timeout)
                while not response.status:
                    response.feed((yield Receive(connection, timeout)))
            except (OSError, Malformed) as error:
                connection.close()
                # The node may have closed the connection while nothing used it.
                if request.is_repeatable and not is_new and not isinstance(error, TimeoutError):
                    continue
                raise Disconnected(f"no answer has come: {_why(error)}", True) from error
            except BaseException:
                connection.close()
                raise
            return Exchange(self, connection, response)

    def fetch(self, request: Request, timeout: float | None = None) -> Steps[Any]:
        """Returns the JSON of an answer, or raises the API's error."""
        timeout = self.timeout if timeout is None else timeout
        exchange = yield from self.begin(request, timeout)
        try:
            body = yield from exchange.json(timeout)
        finally:
            exchange.close()
        if isinstance(body, NotJson):
            raise error_of(body, exchange.status)
        return body

    def begin(self, request: Request, timeout: float | None) -> Steps[Exchange]:
        """Returns an answer whose status is good, or raises the API's error.

        A node that is busy has not begun with the request, so it is asked again for a while.
        """
        end = time.monotonic() + (MAX_BUSY if timeout is None else min(timeout, MAX_BUSY))
        for pause in pauses():
            exchange = yield from self.open(request, timeout)
            if exchange.status < 400:
                return exchange
            try:
                error = error_of((yield from exchange.json(timeout)), exchange.status)
            finally:
                exchange.close()
            if error.code != "busy" or time.monotonic() + pause > end:
                raise error
            # Clients that were refused together are not to come back together.
            yield Sleep(pause * random.uniform(0.5, 1.5))
        raise AssertionError("the pauses do not end")

    def probe(self) -> Steps[None]:
        """Raises `Disconnected` unless the node answers, if only by a refusal."""
        exchange = yield from self.open(Request("GET", "/v1/agents"), SILENCE)
        exchange.close()

    def _take(self) -> Connection | None:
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


class NotJson:
    """Stands for a body that is no JSON."""


class Exchange:
    """An answer whose head has come."""

    def __init__(self, link: Link, connection: Connection, response: Response) -> None:
        self.status = response.status
        self._link = link
        self._connection: Connection | None = connection
        self._response = response
        self._events = Events()
        # Nodes up to 0.2.0 promise no marks.
        self._awaits_end = response.has_marks
        self._silence = 0.0
        self._waiting: deque[Any] = deque()

    def json(self, timeout: float | None) -> Steps[Any]:
        """Returns the whole body."""
        while not self._response.is_complete:
            yield from self._receive(timeout)
        try:
            return json.loads(self._response.take())
        except ValueError:
            return NotJson()

    def event(self, timeout: float | None) -> Steps[Any]:
        """Returns the next event, or None at the end of a stream that is whole."""
        while True:
            try:
                self._waiting.extend(self._events.feed(self._response.take()))
                while self._waiting and isinstance(self._waiting[0], Mark):
                    self._note(self._waiting.popleft())
            except ValueError as error:
                raise SynodError("http", "the answer is not the API's") from error
            if self._waiting:
                return self._waiting.popleft()
            if self._response.is_complete:
                if self._awaits_end:
                    raise Disconnected("the answer broke off: it lacks its end", True)
                return None
            yield from self._receive(timeout)

    def _note(self, mark: Mark) -> None:
        if mark.name == "end":
            self._awaits_end = False
        elif mark.name == "broken":
            raise Disconnected(f"the answer broke off: {error_of(json.loads(mark.text))}", True)
        elif mark.name == "cut_off":
            self._link.warn(error_of(json.loads(mark.text)))
        elif mark.name == "connected":
            self._link.warn(SynodError("connected", "the node follows a leader again"))

    def close(self) -> None:
        """Ends the exchange. The connection is kept if all of the answer has come."""
        connection, self._connection = self._connection, None
        if connection is None:
            return
        if self._response.is_complete and self._response.can_be_followed:
            self._link.keep(connection)
        else:
            connection.close()

    def _receive(self, timeout: float | None) -> Steps[None]:
        try:
            wait = SILENCE if timeout is None else timeout
            self._response.feed((yield Receive(self._connection, wait)))
            self._silence = 0.0
        except (OSError, Malformed) as error:
            # A time-out with a number is the system's, which has given the connection up.
            if timeout is not None or not isinstance(error, TimeoutError) or error.errno:
                raise Disconnected(f"the answer broke off: {_why(error)}", True) from error
            self._silence += SILENCE
            if self._awaits_end and self._silence >= MAX_SILENCE:
                raise Disconnected("the answer broke off: no heartbeat has come", True) from error
            # Streams may be silent for long, but so is a frozen node, whose host keeps the connection.
            try:
                yield from self._link.probe()
            except Disconnected as gone:
                raise Disconnected(gone.message, True) from gone


def _why(error: Exception) -> str:
    if isinstance(error, TimeoutError):
        return "the time is up"
    return str(error) or type(error).__name__
