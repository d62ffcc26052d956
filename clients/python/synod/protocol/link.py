"""Exchanges requests and answers with a node, and turns to the next one when it fails."""

from __future__ import annotations

import copy
import json
import logging
import math
import random
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from typing import Any, TypeVar

from ..errors import Disconnected, OutcomeUnknown, SynodError, error_of
from .effects import Connect, Connection, Receive, Send, Sleep, Steps
from .http import Events, Malformed, Mark, Request, Response
from .identity import Bearer
from .nodes import Node, Nodes

T = TypeVar("T")
# For how many seconds a busy node is asked again.
MAX_BUSY = 30.0
# After how many seconds without a byte a node is asked whether it is still there.
SILENCE = 30.0
# The same if there are other nodes, and how long its answer or a connection may take then.
SHORT_SILENCE = 3.0
# The same for streams, whose heartbeat comes every 10 s.
MISSED_HEARTBEAT = 12.0
PROBE = Request("GET", "/v1/agents")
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


def is_unbegun(error: SynodError) -> bool:
    """Whether no node has begun with the request, so that any request can be sent again."""
    if isinstance(error, Disconnected):
        return not error.was_sent
    return error.code in ("busy", "behind")


def log_warning(warning: SynodError) -> None:
    """Without any configuration of `logging`, this prints to stderr."""
    logging.getLogger("synod").warning("synod: %s", warning)


class Link:
    """The way to a node, or to any of several, for one identity: that of its first token."""

    def __init__(
        self, urls: str | Sequence[str], token: str | Callable[[], str], timeout: float | None
    ) -> None:
        self.nodes = Nodes(urls)
        self.timeout = timeout
        self.warn: Callable[[SynodError], object] = log_warning
        self.bearer = Bearer(token)

    def for_call(self, token: str | None = None) -> Link:
        """Returns the link of a new call or stream, which may be another user's."""
        link = copy.copy(self)
        link.bearer = Bearer(token or self.bearer.source)
        return link

    def saw(self, answer: object) -> None:
        """Notes the index of an answer, if it has one."""
        self.nodes.saw(self.bearer.identity(), answer)

    def close(self) -> None:
        """Closes the connections that nothing uses."""
        for node in self.nodes.all:
            node.close()

    def open(self, node: Node, request: Request, timeout: float | None) -> Steps[Exchange]:
        """Sends a request and waits for the head of its answer."""
        token, identity = self.bearer.token(), self.bearer.identity()
        data = self.nodes.not_older(identity, request).encode(node.prefix, node.named, token)
        brief = min(timeout or math.inf, SHORT_SILENCE) if self.nodes.are_several else timeout
        while True:
            connection = node.take()
            is_new = connection is None
            if connection is None:
                try:
                    connection = yield Connect(node, brief)
                except OSError as error:
                    why = f"{node.host}:{node.port} cannot be reached: {_why(error)}"
                    raise Disconnected(why) from error
            response = Response()
            try:
                yield Send(connection, data, timeout)
                while not response.status:
                    response.feed((yield from self.receive(node, connection, timeout)))
            except (OSError, Malformed) as error:
                connection.close()
                # The node may have closed the connection while nothing used it.
                if request.is_repeatable and not is_new and not isinstance(error, TimeoutError):
                    continue
                raise Disconnected(f"no answer has come: {_why(error)}", True) from error
            except BaseException:
                connection.close()
                raise
            return Exchange(self, node, connection, response)

    def fetch(self, request: Request, timeout: float | None = None) -> Steps[Any]:
        """Returns the JSON of an answer, or raises the API's error."""
        timeout = self.timeout if timeout is None else timeout

        def ask(node: Node) -> Steps[Any]:
            exchange = yield from self._begin_at(node, request, timeout)
            try:
                body = yield from exchange.json(timeout)
            finally:
                exchange.close()
            if isinstance(body, NotJson):
                raise error_of(body, exchange.status)
            if request.key is not None and exchange.index is not None:
                body["index"] = exchange.index
            self.saw(body)
            return body

        return (yield from self._anywhere(request, timeout, ask))

    def begin(
        self, request: Request, timeout: float | None, is_patient: bool = True
    ) -> Steps[Exchange]:
        """Returns an answer whose status is good, or raises the API's error.

        Unless it `is_patient`, each of several nodes is asked only once.
        """
        patience = timeout if is_patient or not self.nodes.are_several else 0
        return self._anywhere(request, patience, lambda at: self._begin_at(at, request, timeout))

    def _begin_at(self, node: Node, request: Request, timeout: float | None) -> Steps[Exchange]:
        exchange = yield from self.open(node, request, timeout)
        if exchange.status < 400:
            return exchange
        try:
            raise error_of((yield from exchange.json(timeout)), exchange.status)
        finally:
            exchange.close()

    def _anywhere(
        self, request: Request, patience: float | None, ask: Callable[[Node], Steps[T]]
    ) -> Steps[T]:
        """Asks the nodes in turn for a while, as long as that cannot make anything happen twice."""
        end = time.monotonic() + (MAX_BUSY if patience is None else min(patience, MAX_BUSY))
        for pause in pauses():
            for _ in self.nodes.all:
                node = self.nodes.current
                try:
                    return (yield from ask(node))
                except SynodError as error:
                    if is_passing(error):
                        self.nodes.leave(node)
                    if not self._may_ask_again(request, error):
                        raise
                    failure = error
            if time.monotonic() + pause > end:
                raise failure
            # Clients that were refused together are not to come back together.
            yield Sleep(pause * random.uniform(0.5, 1.5))
        raise AssertionError("the pauses do not end")

    def _may_ask_again(self, request: Request, error: SynodError) -> bool:
        if not self.nodes.are_several:
            return error.code == "busy"
        return is_passing(error) if request.is_repeatable else is_unbegun(error)

    def receive(
        self,
        node: Node,
        connection: Connection | None,
        timeout: float | None,
        has_heartbeat: bool = False,
    ) -> Steps[bytes]:
        """Returns the next bytes. One of several nodes is waited for only while it is there."""
        silence = MISSED_HEARTBEAT if has_heartbeat else SHORT_SILENCE
        while self.nodes.are_several and (timeout is None or timeout > silence):
            try:
                return bytes((yield Receive(connection, silence)))
            except TimeoutError as error:
                if error.errno:
                    raise
            yield from self.probe(node)
            timeout = None if timeout is None else timeout - silence
        return bytes((yield Receive(connection, timeout)))

    def probe(self, node: Node) -> Steps[None]:
        """Raises `Disconnected` unless a node that was asked answers, if only by a refusal."""
        timeout = SHORT_SILENCE if self.nodes.are_several else SILENCE
        try:
            # An expired token will do. The token function must not end a request under way.
            (yield from self.for_call(self.bearer.last).open(node, PROBE, timeout)).close()
        except Disconnected as gone:
            self.nodes.leave(node)
            raise Disconnected(gone.message, True) from gone


class NotJson:
    """Stands for a body that is no JSON."""


class Exchange:
    """An answer whose head has come."""

    def __init__(self, link: Link, node: Node, connection: Connection, response: Response) -> None:
        self.status = response.status
        self.index = response.index
        self.node = node
        self._link = link
        self._connection: Connection | None = connection
        self._response = response
        self._events = Events()
        # The answers of a goal have an event for their end, and are read without marks.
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
                self._link.saw(self._waiting[0])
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
            error = error_of(json.loads(mark.text))
            self._link.warn(error)
            if self._link.nodes.are_several:
                raise error
        elif mark.name == "connected":
            self._link.warn(SynodError("connected", "the node follows a leader again"))

    def close(self) -> None:
        """Ends the exchange. The connection is kept if all of the answer has come."""
        connection, self._connection = self._connection, None
        if connection is None:
            return
        if self._response.is_complete and self._response.can_be_followed:
            self.node.keep(connection)
        else:
            connection.close()

    def _receive(self, timeout: float | None) -> Steps[None]:
        try:
            wait = SILENCE if timeout is None else timeout
            receiving = self._link.receive(self.node, self._connection, wait, self._awaits_end)
            self._response.feed((yield from receiving))
            self._silence = 0.0
        except (OSError, Malformed) as error:
            # A time-out with a number is the system's, which has given the connection up.
            if timeout is not None or not isinstance(error, TimeoutError) or error.errno:
                raise Disconnected(f"the answer broke off: {_why(error)}", True) from error
            self._silence += SILENCE
            if self._awaits_end and self._silence >= MAX_SILENCE:
                raise Disconnected("the answer broke off: no heartbeat has come", True) from error
            # Streams may be silent for long, but so is a frozen node, whose host keeps the connection.
            yield from self._link.probe(self.node)


def _why(error: Exception) -> str:
    if isinstance(error, TimeoutError):
        return "the time is up"
    return str(error) or type(error).__name__
