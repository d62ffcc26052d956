"""The operations of a client."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Mapping
from typing import Any

from ..errors import Disconnected, SynodError, error_of
from ..results import (
    Answer,
    Change,
    Committed,
    Entry,
    EventError,
    FactChange,
    Facts,
    Message,
    Reply,
    Transacted,
)
from .effects import Emit, Flow, Ready, Steps
from .http import Request
from .identity import PerIdentity
from .link import Link
from .places import end_of
from .streams import Changes, Live, Log, Messages, watch, watch_log
from .writes import Writer, WriterState

Values = Mapping[str, str | float]
# For how many seconds it counts which space a write is for.
MAX_AGE = 5.0
# For how many seconds a sender waits for the handler.
DEFAULT_WAIT = 30.0
LOST = Reply("unknown", "the event is committed, and its reply got lost")
# By the fields of answers.
WARNINGS = {
    "stale_ms": ("stale", "the answer may be stale: the node has followed no leader for {} ms"),
    "agent_behind": ("agent_behind", "the agent has not handled all events that the client has seen"),
    "has_written": ("has_written", "the goal has failed, and what its transaction/1 had committed stays"),
}


class Operations:
    """What a node can be asked for. Each call or stream has an instance of its own."""

    def __init__(self, link: Link, label: str, states: PerIdentity[WriterState]) -> None:
        self._link = link
        self._label = label
        self._states = states

    def identified(self) -> Operations:
        """Decides now whose call it is, for one that begins later."""
        self._link.bearer.identity()
        return self

    def query(
        self, variables: Values, on_output: Callable[[str], object] | None, **body: Any
    ) -> Flow[Answer]:
        # A goal may have effects, so it is not sent twice.
        body["bindings"] = _checked(variables)
        # Without marks: a goal has an event for its end, and heartbeats would put off the time-out.
        request = Request("POST", "/v1/query", body, {}, "text/event-stream", False)
        return self._solve(request, on_output)

    def _solve(self, request: Request, on_output: Callable[[str], object] | None) -> Flow[Answer]:
        exchange = yield from self._link.begin(request, self._link.timeout)
        try:
            yield Ready()
            has_ended = False
            told: set[str] = set()
            while (event := (yield from exchange.event(self._link.timeout))) is not None:
                self._warn(event, told)
                if event["event"] == "answer":
                    yield Emit(Answer.of(event))
                elif event["event"] == "output" and on_output is not None:
                    on_output(event["text"])
                elif event["event"] == "error":
                    raise error_of(event)
                has_ended = event["event"] == "end"
            if not has_ended:
                raise Disconnected("the answers broke off", True)
        finally:
            exchange.close()

    def _warn(self, answer: Mapping[str, Any], told: set[str]) -> None:
        """Passes on the warnings of an answer whose codes are not among those that were told."""
        for field, (code, message) in WARNINGS.items():
            if field in answer and code not in told:
                told.add(code)
                self._link.warn(SynodError(code, message.format(answer[field])))

    def live(self, variables: Values, **body: Any) -> Flow[Change]:
        live = Live({**body, "bindings": _checked(variables)}, self._link.nodes.are_several)
        return watch(self._link, live, live.fail)

    def facts(self, **body: Any) -> Steps[Facts]:
        limit = body["limit"]
        try:
            answer = yield from self._link.fetch(Request("POST", "/v1/facts", body))
        except SynodError as error:
            if error.code != "too_large":
                raise
            answer = None
        if answer is None or (answer["more"] and len(answer["facts"]) != limit):
            answer = yield from self._facts_in_parts(body, limit)
        self._warn(answer, set())
        return Facts.of(answer)

    def _facts_in_parts(self, body: Mapping[str, Any], limit: int | None) -> Steps[Any]:
        """Reads the facts of one moment that are too many for one answer."""
        request = Request("POST", "/v1/facts", {**body, "all": True}, accept="text/event-stream")
        exchange = yield from self._link.begin(request, self._link.timeout)
        try:
            facts: list[Any] = []
            while (part := (yield from exchange.event(self._link.timeout))) is not None:
                facts += part["facts"]
                if not part["more"] or (limit is not None and len(facts) >= limit):
                    self._link.saw(part)
                    page = facts[:limit]
                    return {**part, "facts": page, "more": part["more"] or len(page) < len(facts)}
            raise Disconnected("the facts broke off", True)
        finally:
            exchange.close()

    def broadcast(
        self, variables: Values, space: str | None, term: str, wait: bool | float, agent: str | None
    ) -> Steps[Committed]:
        body: dict[str, Any] = {"term": term, "bindings": _checked(variables)}
        if wait is not False:
            seconds = DEFAULT_WAIT if wait is True else wait
            body["wait"] = {"agent": agent, "timeout_ms": math.ceil(seconds * 1000)}
        elif agent is not None:
            raise ValueError("agent= says whose reply to wait for: add wait=True")
        space = space or (yield from self._space(self._default_space, "/"))
        answer = yield from self._writer().write("/v1/broadcast", body, space)
        if wait is False:
            return Committed(answer["index"])
        reply = Reply.of(answer["reply"]) if "reply" in answer else LOST
        if reply.status not in ("replied", "handled"):
            raise EventError(answer["index"], reply)
        return Committed(answer["index"], reply)

    def transact(self, variables: Values, space: str | None, **body: Any) -> Steps[Transacted]:
        body["bindings"] = _checked(variables)
        agent = body["agent"]
        space = space or (yield from self._space(lambda: self._space_of(agent), agent or ""))
        answer = yield from self._writer().write("/v1/transact", body, space)
        self._warn(answer, set())
        answers = answer["answers"]
        first = Answer.of(answers[0]) if answers else None
        return Transacted(answer["succeeded"], first, answer["index"], answer.get("output", ""))

    def outcome(self, id: str, space: str | None) -> Steps[Committed | None]:
        index = yield from self._writer().outcome(id, space)
        return None if index is None else Committed(index)

    def changes(
        self, predicate: str | None, space: str | None, after: int | None
    ) -> Flow[FactChange]:
        space = space or (yield from self._default_space())
        now = yield from end_of(self._link, space)
        if after is None:
            # Said explicitly, so that nothing is missed if a connection breaks before any change.
            after = now["index"]
        yield from watch_log(self._link, Changes(predicate, space, after, now), space)

    def log(
        self, start: int | None, end: int | None, space: str | None, **query: Any
    ) -> Flow[Entry]:
        space = space or (yield from self._default_space())
        now = yield from end_of(self._link, space)
        log = Log({"from": start, "to": end, "space": space, **query}, now)
        yield from watch_log(self._link, log, space)

    def subscribe(self, topic: str) -> Flow[Message]:
        return watch(self._link, Messages(topic))

    def publish(self, topic: str, term: str) -> Steps[None]:
        body = {"topic": topic, "term": term, "from": self._label}
        yield from self._link.fetch(Request("POST", "/v1/publish", body, is_repeatable=False))

    def request(
        self, method: str, path: str, body: Mapping[str, Any] | None, query: Mapping[str, Any]
    ) -> Steps[Any]:
        request = Request(method, path, body, query, is_repeatable=method == "GET")
        return (yield from self._link.fetch(request))

    def _state(self) -> WriterState:
        return self._states.get(self._link.bearer.identity())

    def _writer(self) -> Writer:
        return Writer(self._link, self._state())

    def _space(self, find: Callable[[], Steps[str | None]], key: str) -> Steps[str | None]:
        """Names the space of a write, which is looked up every few seconds.

        If the node chose it, it might choose another one than that of the session, where the
        session's number is someone else's.
        """
        space, until = self._state().spaces.get(key, (None, 0.0))
        if time.monotonic() > until:
            space = yield from find()
            self._state().spaces[key] = (space, time.monotonic() + MAX_AGE)
        return space

    def _default_space(self) -> Steps[str | None]:
        """Names the space that the node would choose."""
        spaces = yield from self._readable("/v1/spaces")
        if spaces is None:
            return None
        # If it has left that space, the node says what to do.
        return next((space["name"] for space in spaces if space["default"]), None)

    def _space_of(self, agent: str | None) -> Steps[str | None]:
        """Names the space of an agent, or of the only one that runs."""
        agents = yield from self._readable("/v1/agents")
        if agents is None:
            # A token for one space or agent names the space in all requests.
            return None
        spaces = {
            found["space"]
            for found in agents
            if found["state"] == "running" and agent in (None, found["name"])
        }
        if len(spaces) > 1:
            why = "agents run in several spaces: name the agent and its space"
            raise SynodError("ambiguous", why)
        return spaces.pop() if spaces else (yield from self._default_space())

    def _readable(self, path: str) -> Steps[Any]:
        """Fetches what a token for one space or agent may not see, and None then."""
        try:
            return (yield from self._link.fetch(Request("GET", path)))
        except SynodError as error:
            if error.code == "forbidden":
                return None
            raise


def _checked(variables: Values) -> Values:
    for name, value in variables.items():
        is_integer = isinstance(value, int) and not isinstance(value, bool)
        is_float = isinstance(value, float) and math.isfinite(value)
        if not (isinstance(value, str) or is_integer or is_float):
            raise TypeError(f"{name} is to be text or a number, and is {value!r}")
    return variables
