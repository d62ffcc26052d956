"""What the methods of a client return."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from .errors import SynodError
from .terms import Term, term_of


@dataclass(frozen=True)
class Answer:
    """An answer of a goal: its text, and the values of the goal's variables.

    `stale_ms` says for how long the node has followed no leader, if so. With `agent_behind` the
    agent had not handled all events that the client has seen.
    """

    text: str
    bindings: Mapping[str, Term]
    residuals: tuple[str, ...] = ()
    stale_ms: int | None = field(default=None, compare=False)
    agent_behind: bool = field(default=False, compare=False)

    def __getitem__(self, variable: str) -> Term:
        return self.bindings[variable]

    @classmethod
    def of(cls, body: Mapping[str, Any]) -> Answer:
        bindings = {name: term_of(value) for name, value in body["bindings"].items()}
        residuals = tuple(body.get("residuals") or ())
        return cls(body["text"], bindings, residuals, body.get("stale_ms"), "agent_behind" in body)


@dataclass(frozen=True)
class Change:
    """How the answers of a live goal have changed.

    With an `error` the goal cannot be solved now, or the node cannot be reached. Its answers stay
    until the next change without one, which may be empty.
    """

    added: tuple[Answer, ...]
    removed: tuple[Answer, ...]
    index: int
    error: SynodError | None = None


class Answers(list[dict[str, Any]]):
    """The answers of a typed export, as of `log_index`."""

    # From `wait_rpc`: the answer of the call whose result these are.
    started: dict[str, Any] | None = None

    def __init__(self, answers: Iterable[dict[str, Any]], log_index: int) -> None:
        super().__init__(answers)
        self.log_index = log_index


@dataclass(frozen=True)
class RpcChange:
    """Like `Change`, for the answers of a typed export."""

    added: tuple[dict[str, Any], ...]
    removed: tuple[dict[str, Any], ...]
    index: int
    error: SynodError | None = None


@dataclass(frozen=True)
class Fact:
    """A fact of a space."""

    text: str
    args: tuple[Term, ...]


@dataclass(frozen=True)
class Facts:
    """The facts that match a pattern. `more`: there are others beyond the limit."""

    facts: tuple[Fact, ...]
    more: bool
    is_known: bool
    index: int
    stale_ms: int | None = field(default=None, compare=False)

    def __iter__(self) -> Iterator[Fact]:
        return iter(self.facts)

    def __len__(self) -> int:
        return len(self.facts)

    def __getitem__(self, position: int) -> Fact:
        return self.facts[position]

    @classmethod
    def of(cls, body: Mapping[str, Any]) -> Facts:
        facts = (Fact(fact["text"], tuple(map(term_of, fact["args"]))) for fact in body["facts"])
        stale_ms = body.get("stale_ms")
        return cls(tuple(facts), body["more"], body["is_known"], body["index"], stale_ms)


@dataclass(frozen=True)
class Reply:
    """What has become of an event. `value` is the term of `reply/1` or `refuse/1`.

    `status` is replied, handled, refused, failed, unhandled, pending or unknown.
    """

    status: str
    text: str
    value: Term | None = None
    agent: str | None = None
    letter: bool = False

    @classmethod
    def of(cls, body: Mapping[str, Any]) -> Reply:
        value = term_of(body["value"]) if "value" in body else None
        return cls(body["status"], body["text"], value, body.get("agent"), "letter" in body)


class EventError(SynodError):
    """An event is committed at `index`, but no handler is known to have succeeded."""

    def __init__(self, index: int, reply: Reply) -> None:
        super().__init__("event", f"{reply.status}: {reply.text}")
        self.args = (index, reply)
        self.index = index
        self.reply = reply
        self.reason = reply.status


@dataclass(frozen=True)
class Committed:
    """An event in the log. A query with `min_index=` this index waits for its handler."""

    index: int
    reply: Reply | None = None


@dataclass(frozen=True)
class Transacted:
    """The result of a transaction, which is true if the goal succeeded.

    `answer` is None if it failed, and also if it was lost on its way after the commit.
    """

    succeeded: bool
    answer: Answer | None
    index: int
    output: str = ""

    def __bool__(self) -> bool:
        return self.succeeded


@dataclass(frozen=True)
class FactChange:
    """A fact that was asserted or retracted, and by whom."""

    is_asserted: bool
    fact: str
    by: str
    index: int
    n: int


@dataclass(frozen=True)
class Entry:
    """A command of a space's log. `data` has all that the API tells about it."""

    index: int
    time: str
    kind: str
    by: str
    data: Mapping[str, Any] = field(repr=False)


@dataclass(frozen=True)
class Message:
    """A message to a topic. `missed` others were dropped before it: the client read too slowly.

    Any peer can publish, under any `sender` and `node`. `stranger` is the id of the peer that has
    signed the message, unless that is the node itself or a member of its default space.
    """

    topic: str
    sender: str
    node: str
    term: str
    missed: int = 0
    stranger: str | None = None
