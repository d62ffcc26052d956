"""The client for programs without asyncio."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any, TypeVar

from ._base import Base
from ._sockets import connect
from .protocol import rpc
from .protocol.effects import Connect, Course, Effect, Emit, Flow, Ready, Receive, Send, Steps, one
from .results import (
    Answer,
    Answers,
    Change,
    Committed,
    Entry,
    FactChange,
    Facts,
    Message,
    RpcChange,
    Transacted,
)

T = TypeVar("T")


class Stream(Iterator[T]):
    """Results that come one by one. `with` waits until the stream has begun, and closes it."""

    def __init__(self, client: Client, flow: Flow[T]) -> None:
        self._client = client
        self._course = Course(flow)

    def __next__(self) -> T:
        while (step := self._advance()) is not None:
            if isinstance(step, Emit):
                return step.item
        raise StopIteration

    def __enter__(self) -> Stream[T]:
        self._advance()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the stream."""
        self._course.close()

    def _advance(self) -> Ready | Emit[T] | None:
        step = self._course.resume()
        while not (step is None or isinstance(step, (Ready, Emit))):
            try:
                value = self._client._perform(step)
            except OSError as error:
                step = self._course.fail(error)
            except BaseException:
                self._course.interrupt()
                raise
            else:
                step = self._course.go(value)
        return step


class Client(Base):
    """A node of Synod, at an address such as `http://127.0.0.1:7600`. Threads may share it.

    With the addresses of several members, as a list or with commas, it turns to the next when one
    fails. A `token` that is a function is called for each request. A call or stream stays with the
    user who began it.

    `timeout` is how many seconds an answer may take, and for how long a write is tried. `label` is
    whom the log names for its writes. `tls` replaces the default settings for https.
    `on_warning` is told of stale answers and the like, in place of the logger `synod`.
    """

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def query(
        self,
        goal: str,
        *,
        agent: str | None = None,
        space: str | None = None,
        limit: int | None = None,
        min_index: int = 0,
        as_of: int | None = None,
        on_output: Callable[[str], object] | None = None,
        **variables: str | float,
    ) -> Stream[Answer]:
        """Solves a goal and yields its answers as they come.

        Each of the `variables` puts text in the place of a variable of the goal, as in
        `query("owner(N, X)", N="O'Hara")`. `on_output` gets what the goal writes. Closing the
        stream stops the goal."""
        flow = self._operations().query(
            variables,
            on_output,
            goal=goal,
            agent=agent,
            space=space,
            limit=limit,
            min_index=min_index,
            as_of=as_of,
        )
        return Stream(self, flow)

    def live(
        self,
        goal: str,
        *,
        agent: str | None = None,
        space: str | None = None,
        **variables: str | float,
    ) -> Stream[Change]:
        """Yields the answers of a goal, and then how they change.

        After the node was away it yields only the difference.
        """
        flow = self._operations().live(variables, goal=goal, agent=agent, space=space)
        return Stream(self, flow)

    def rpc(
        self,
        agent: str,
        name: str,
        inputs: Mapping[str, Any] | None = None,
        *,
        key: str | None = None,
    ) -> Answers:
        """Calls a typed export. A write happens once for its `key`, by default a new one."""
        return self._run(rpc.call(self._link.for_call(), agent, name, inputs, key))

    def wait_rpc(
        self,
        agent: str,
        name: str,
        inputs: Mapping[str, Any] | None = None,
        *,
        key: str | None = None,
        timeout: float | None = None,
    ) -> Answers:
        """Calls a typed export, and waits for its `result`, or for the first answers of a read.

        After `timeout` seconds it raises the code `pending`.
        An error has `started` if the call has committed.
        """
        return self._run(rpc.wait(self._link.for_call(), agent, name, inputs, key, timeout))

    def live_rpc(
        self, agent: str, name: str, inputs: Mapping[str, Any] | None = None
    ) -> Stream[RpcChange]:
        """Like `live`, for a typed export that only reads."""
        return Stream(self, rpc.follow(self._link.for_call(), agent, name, inputs))

    def facts(
        self,
        pattern: str,
        *,
        space: str | None = None,
        limit: int | None = None,
        min_index: int | None = None,
        local: bool = False,
    ) -> Facts:
        """Reads all facts that match a pattern, or the first `limit`. `quote` writes its text."""
        steps = self._operations().facts(
            pattern=pattern, space=space, limit=limit, min_index=min_index, local=local
        )
        return self._run(steps)

    def broadcast(
        self,
        term: str,
        *,
        space: str | None = None,
        wait: bool | float = False,
        agent: str | None = None,
        **variables: str | float,
    ) -> Committed:
        """Appends an event to a space, once.

        With `wait`, which is True or a number of seconds, the result has the `reply` of its
        handler, or of that of `agent`. `EventError` is raised unless one has committed.
        """
        return self._run(self._operations().broadcast(variables, space, term, wait, agent))

    def transact(
        self,
        goal: str,
        *,
        agent: str | None = None,
        space: str | None = None,
        min_index: int = 0,
        **variables: str | float,
    ) -> Transacted:
        """Runs a goal as one transaction, once. The result is true if the goal succeeded."""
        steps = self._operations().transact(
            variables, space, goal=goal, agent=agent, min_index=min_index
        )
        return self._run(steps)

    def outcome(self, id: str, *, space: str | None = None) -> Committed | None:
        """Tells where a write with this id was committed, or None if it is not so far."""
        return self._run(self._operations().outcome(id, space))

    def changes(
        self, predicate: str | None = None, *, space: str | None = None, after: int | None = None
    ) -> Stream[FactChange]:
        """Yields the changes of facts, from now on or after an index.

        `predicate` keeps it to one, such as `account/2`.
        """
        return Stream(self, self._operations().changes(predicate, space, after))

    def log(
        self,
        *,
        start: int | None = None,
        end: int | None = None,
        since: str | None = None,
        until: str | None = None,
        agent: str | None = None,
        functor: str | None = None,
        call: str | None = None,
        caller: str | None = None,
        fact: str | None = None,
        follow: bool = False,
        space: str | None = None,
    ) -> Stream[Entry]:
        """Yields the commands of a space's log, and with `follow` further ones as they come.

        `start` and `end` are indexes, `since` and `until` times in RFC 3339.
        """
        flow = self._operations().log(
            start,
            end,
            since=since,
            until=until,
            agent=agent,
            functor=functor,
            call=call,
            caller=caller,
            fact=fact,
            follow=follow or None,
            space=space,
        )
        return Stream(self, flow)

    def status(self) -> dict[str, Any]:
        """Tells how the node, its spaces and its agents are."""
        status: dict[str, Any] = self.request("GET", "/v1/status")
        return status

    def publish(self, topic: str, term: str) -> None:
        """Sends a term to the subscribers of a topic, at most once."""
        self._run(self._operations().publish(topic, term))

    def subscribe(self, topic: str) -> Stream[Message]:
        """Yields the messages to a topic. `with` listens before the first one is asked for."""
        return Stream(self, self._operations().subscribe(topic))

    def request(
        self, method: str, path: str, body: Mapping[str, Any] | None = None, **query: Any
    ) -> Any:
        """Sends any request of the API and returns its JSON."""
        return self._run(self._operations().request(method, path, body, query))

    def _run(self, steps: Steps[T]) -> T:
        with_one = Stream(self, one(steps))
        try:
            return next(with_one)
        finally:
            with_one.close()

    def _perform(self, effect: Effect) -> Any:
        if isinstance(effect, Connect):
            return connect(effect.node, self._tls.get(effect.node), effect.timeout)
        if isinstance(effect, Send):
            return effect.connection.send(effect.data, effect.timeout)
        if isinstance(effect, Receive):
            return effect.connection.receive(effect.timeout)
        return time.sleep(effect.seconds)
