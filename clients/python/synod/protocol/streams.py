"""Streams that go on after the node was away."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any, Protocol, TypeVar

from ..errors import Disconnected, SynodError, error_of
from ..results import Answer, Change, Entry, FactChange, Message
from . import places
from .effects import Emit, Flow, Ready, Sleep, Steps
from .http import MARKS, Request
from .link import PASSING, Link, pauses

T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)

# What ends when the program or the facts change.
MENDABLE = {"program", "threw", "too_large"}
# What a node, or a proxy before it, may answer while it starts its agents again.
STARTING = PASSING | {"ambiguous", "engine", "http", "not_found", "stopped"} | MENDABLE
PATIENCE = 30.0
STREAM = f"text/event-stream; {MARKS}"


class Source(Protocol[T_co]):
    """What a stream asks for, and what it makes of the events."""

    is_endless: bool

    def request(self) -> Request:
        """The request that goes on where the last one has ended."""

    def take(self, event: Mapping[str, Any]) -> Iterable[T_co]: ...


def watch(
    link: Link,
    source: Source[T],
    fail: Callable[[SynodError], T] | None = None,
    resume: Callable[[], Steps[None]] | None = None,
    complete: Callable[[Mapping[str, Any]], Steps[Mapping[str, Any]]] | None = None,
) -> Flow[T]:
    """Yields what a source makes of its events, over as many connections as it takes.

    It also yields what `fail` makes of each new reason why there is no connection. After a break it
    does `resume` first, which may end it by raising. `complete` adds what an event lacks, and a
    break in it is one of the stream.
    """
    has_begun = False
    told = None
    alone_since = None
    waits = pauses()
    while True:
        exchange = None
        try:
            if has_begun and resume is not None:
                yield from resume()
            exchange = yield from link.begin(source.request(), link.timeout, not has_begun)
            told = None
            try:
                if not has_begun:
                    has_begun = True
                    yield Ready()
                while (event := (yield from exchange.event(None))) is not None:
                    if complete is not None:
                        event = yield from complete(event)
                    for item in source.take(event):
                        alone_since, waits = None, pauses()
                        yield Emit(item)
                    if link.nodes.are_several and event.get("code") == "no_quorum":
                        raise error_of(event)
            finally:
                exchange.close()
            if not source.is_endless:
                return
        except SynodError as error:
            # A token function whose renewal is late gives the expired JWT once more.
            awaits_renewal = error.code == "unauthorized" and link.bearer.is_renewable()
            may_pass = isinstance(error, Disconnected) or error.code in STARTING or awaits_renewal
            if not has_begun or not may_pass:
                raise
            if exchange is not None:
                link.nodes.leave(exchange.node)
            is_cut_off = link.nodes.are_several and error.code == "no_quorum"
            if is_cut_off:
                # All may be, and are then not to be asked in a tight circle.
                yield Sleep(1.0)
            if (is_cut_off or isinstance(error, Disconnected)) and source.is_endless:
                alone_since = None
            elif alone_since is None:
                alone_since = time.monotonic()
            elif time.monotonic() - alone_since > PATIENCE:
                raise
            if fail is not None and exchange is None and told != error.code:
                told = error.code
                yield Emit(fail(error))
        yield Sleep(next(waits))


def watch_log(link: Link, source: Changes | Log, space: str | None) -> Flow[Any]:
    """Watches a source that goes on at an index, which means something in only one history."""
    complete = partial(source.complete, link) if isinstance(source, Changes) else None
    return watch(
        link, source, resume=lambda: places.check(link, space, source.seen), complete=complete
    )


class Live:
    """The answers of a goal, and how they change."""

    is_endless = True

    def __init__(self, body: Mapping[str, Any], never_goes_back: bool = False) -> None:
        self._body = body
        # A single node goes back only by a restore, which its readers are to see.
        self._never_goes_back = never_goes_back
        self._known: Counter[str] = Counter()
        self._answers: dict[str, Answer] = {}
        self._index = 0
        self._is_first = True
        self._has_told = False

    def request(self) -> Request:
        self._is_first = True
        return Request("POST", "/v1/live", self._body, accept=STREAM)

    def fail(self, error: SynodError) -> Change:
        # The next change says that it is over, even if it is empty.
        self._has_told = False
        return Change((), (), self._index, error)

    def take(self, event: Mapping[str, Any]) -> Iterable[Change]:
        if event["event"] == "error":
            yield self.fail(error_of(event))
            return
        if "agent" in event:
            # After a break other agents may run, too.
            self._body = {**self._body, "agent": event["agent"]}
        if self._never_goes_back and event["index"] < self._index:
            raise SynodError("behind", f"the node has not reached index {self._index}")
        self._index = event["index"]
        added = [Answer.of(answer) for answer in event["added"]]
        removed = [Answer.of(answer) for answer in event["removed"]]
        if self._is_first:
            # The first event of a connection has all answers.
            added, removed = self._difference(added)
            self._is_first = False
        for answer in removed:
            self._known[answer.text] -= 1
            if self._known[answer.text] <= 0:
                del self._known[answer.text]
                self._answers.pop(answer.text, None)
        for answer in added:
            self._known[answer.text] += 1
            self._answers[answer.text] = answer
        if added or removed or not self._has_told:
            self._has_told = True
            yield Change(tuple(added), tuple(removed), self._index)

    def _difference(self, answers: list[Answer]) -> tuple[list[Answer], list[Answer]]:
        left = self._known.copy()
        added = []
        for answer in answers:
            if left[answer.text] > 0:
                left[answer.text] -= 1
            else:
                added.append(answer)
        return added, [self._answers[text] for text in left.elements()]


class Changes:
    """The changes of a space's facts after an index.

    The node keeps recent ones at hand. It says `missed` if older ones are needed, which are in the
    log.
    """

    is_endless = True

    def __init__(
        self, predicate: str | None, space: str | None, after: int, end: Mapping[str, Any]
    ) -> None:
        # The last event, or where the log ended before the first.
        self.seen = end
        self._predicate = predicate
        self._space = space
        # All changes up to this index were told, and of later ones those up to the last.
        self._after = after
        self._last = (after, -1)
        self._needs_log = False

    def request(self) -> Request:
        query: dict[str, Any] = {"space": self._space}
        if self._needs_log:
            self._needs_log = False
            return Request(
                "GET", "/v1/log", query={**query, "from": self._after + 1}, accept=STREAM
            )
        query |= {"predicate": self._predicate, "after": self._after}
        return Request("GET", "/v1/changes", query=query, accept=STREAM)

    def complete(self, link: Link, event: Mapping[str, Any]) -> Steps[Mapping[str, Any]]:
        """Gives the exchange of an agent and its rebuild the effects that the log does not list."""
        if event.get("kind") != "exchange":
            return event
        index = event["index"]
        query = {"space": self._space, "from": index - 1, "to": index, "fact": self._predicate}
        request = Request("GET", "/v1/log/diff", query=query, accept=STREAM)
        effects: list[dict[str, Any]] = []
        answer = yield from link.begin(request, link.timeout)
        try:
            while (effect := (yield from answer.event(None))) is not None:
                effects.append({**effect, "n": len(effects)})
        finally:
            answer.close()
        return {**event, "effects": effects}

    def take(self, event: Mapping[str, Any]) -> Iterable[FactChange]:
        if event.get("event") == "missed":
            self._needs_log = True
            return
        self.seen = event
        if "event" in event:
            is_asserted = event["event"] == "asserted"
            yield from self._tell(
                is_asserted, event["fact"], event["by"], event["index"], event["n"]
            )
        else:
            index = event["index"]
            for effect in event.get("effects") or ():
                is_wanted = self._predicate in (None, effect.get("functor"))
                if is_wanted and effect["what"] in ("assert", "retract"):
                    is_asserted = effect["what"] == "assert"
                    yield from self._tell(
                        is_asserted, effect["term"], event.get("by", ""), index, effect["n"]
                    )
            self._after = index

    def _tell(
        self, is_asserted: bool, fact: str, by: str, index: int, n: int
    ) -> Iterable[FactChange]:
        if (index, n) > self._last:
            self._after, self._last = index - 1, (index, n)
            yield FactChange(is_asserted, fact, by, index, n)


class Log:
    """The commands of a space's log."""

    def __init__(self, query: Mapping[str, Any], end: Mapping[str, Any]) -> None:
        # The last command, or where the log ended before the first.
        self.seen = end
        self.is_endless = bool(query.get("follow"))
        self._query = query
        self._last = 0

    def request(self) -> Request:
        query = {**self._query, "from": self._last} if self._last else self._query
        return Request("GET", "/v1/log", query=query, accept=STREAM)

    def take(self, event: Mapping[str, Any]) -> Iterable[Entry]:
        if event["index"] > self._last:
            self._last = event["index"]
            self.seen = {"index": self._last, "micros": event["micros"]}
            yield Entry(self._last, event["time"], event["kind"], event.get("by", ""), event)


class Messages:
    """The messages to a topic. Those that are published while the node is away are lost."""

    is_endless = True

    def __init__(self, topic: str) -> None:
        self._request = Request("GET", "/v1/subscribe", query={"topic": topic}, accept=STREAM)
        self._missed = 0

    def request(self) -> Request:
        return self._request

    def take(self, event: Mapping[str, Any]) -> Iterable[Message]:
        if event["event"] != "message":
            self._missed += event["messages"]
            return
        missed, self._missed = self._missed, 0
        stranger = event.get("stranger")
        yield Message(event["topic"], event["from"], event["node"], event["term"], missed, stranger)
