"""The client for programs with asyncio."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from typing import Any, TypeVar

from ._base import Base
from ._sockets import connect_async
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


class AsyncStream(AsyncIterator[T]):
    """Like `Stream`, for `async for` and `async with`."""

    def __init__(self, client: AsyncClient, flow: Flow[T]) -> None:
        self._client = client
        self._course = Course(flow)

    async def __anext__(self) -> T:
        while (step := await self._advance()) is not None:
            if isinstance(step, Emit):
                return step.item
        raise StopAsyncIteration

    async def __aenter__(self) -> AsyncStream[T]:
        await self._advance()
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the stream."""
        self._course.close()

    async def _advance(self) -> Ready | Emit[T] | None:
        step = self._course.resume()
        while not (step is None or isinstance(step, (Ready, Emit))):
            try:
                value = await self._client._perform(step)
            except OSError as error:
                step = self._course.fail(error)
            except BaseException:
                self._course.interrupt()
                raise
            else:
                step = self._course.go(value)
        return step


class AsyncClient(Base):
    """Like `Client`, for asyncio. Streams are for `async for`, and all else is awaited.

    Writes are sent one at a time, in the order in which they begin.
    """

    # A lock serves one event loop, and a client may outlive that.
    _turns: tuple[asyncio.AbstractEventLoop, asyncio.Lock] | None = None

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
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
    ) -> AsyncStream[Answer]:
        """Like `Client.query`."""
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
        return AsyncStream(self, flow)

    def live(
        self,
        goal: str,
        *,
        agent: str | None = None,
        space: str | None = None,
        **variables: str | float,
    ) -> AsyncStream[Change]:
        """Like `Client.live`."""
        flow = self._operations().live(variables, goal=goal, agent=agent, space=space)
        return AsyncStream(self, flow)

    async def rpc(
        self,
        agent: str,
        name: str,
        inputs: Mapping[str, Any] | None = None,
        *,
        key: str | None = None,
    ) -> Answers:
        """Like `Client.rpc`. It does not wait for earlier calls."""
        return await self._run(rpc.call(self._link.for_call(), agent, name, inputs, key))

    async def wait_rpc(
        self,
        agent: str,
        name: str,
        inputs: Mapping[str, Any] | None = None,
        *,
        key: str | None = None,
        timeout: float | None = None,
    ) -> Answers:
        """Like `Client.wait_rpc`."""
        return await self._run(rpc.wait(self._link.for_call(), agent, name, inputs, key, timeout))

    def live_rpc(
        self, agent: str, name: str, inputs: Mapping[str, Any] | None = None
    ) -> AsyncStream[RpcChange]:
        """Like `Client.live_rpc`."""
        return AsyncStream(self, rpc.follow(self._link.for_call(), agent, name, inputs))

    async def facts(
        self,
        pattern: str,
        *,
        space: str | None = None,
        limit: int | None = None,
        min_index: int | None = None,
        local: bool = False,
    ) -> Facts:
        """Like `Client.facts`."""
        steps = self._operations().facts(
            pattern=pattern, space=space, limit=limit, min_index=min_index, local=local
        )
        return await self._run(steps)

    async def broadcast(
        self,
        term: str,
        *,
        space: str | None = None,
        wait: bool | float = False,
        agent: str | None = None,
        **variables: str | float,
    ) -> Committed:
        """Like `Client.broadcast`."""
        operations = self._operations().identified()
        return await self._write(operations.broadcast(variables, space, term, wait, agent))

    async def transact(
        self,
        goal: str,
        *,
        agent: str | None = None,
        space: str | None = None,
        min_index: int = 0,
        **variables: str | float,
    ) -> Transacted:
        """Like `Client.transact`."""
        steps = self._operations().identified().transact(
            variables, space, goal=goal, agent=agent, min_index=min_index
        )
        return await self._write(steps)

    async def outcome(self, id: str, *, space: str | None = None) -> Committed | None:
        """Like `Client.outcome`."""
        return await self._run(self._operations().outcome(id, space))

    def changes(
        self, predicate: str | None = None, *, space: str | None = None, after: int | None = None
    ) -> AsyncStream[FactChange]:
        """Like `Client.changes`."""
        return AsyncStream(self, self._operations().changes(predicate, space, after))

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
    ) -> AsyncStream[Entry]:
        """Like `Client.log`."""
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
        return AsyncStream(self, flow)

    async def status(self) -> dict[str, Any]:
        """Like `Client.status`."""
        status: dict[str, Any] = await self.request("GET", "/v1/status")
        return status

    async def publish(self, topic: str, term: str) -> None:
        """Like `Client.publish`."""
        await self._run(self._operations().publish(topic, term))

    def subscribe(self, topic: str) -> AsyncStream[Message]:
        """Like `Client.subscribe`."""
        return AsyncStream(self, self._operations().subscribe(topic))

    async def request(
        self, method: str, path: str, body: Mapping[str, Any] | None = None, **query: Any
    ) -> Any:
        """Like `Client.request`."""
        return await self._run(self._operations().request(method, path, body, query))

    async def _write(self, steps: Steps[T]) -> T:
        """Waits for earlier writes: requests overtake each other, and an older edit would win."""
        loop = asyncio.get_running_loop()
        if self._turns is None or self._turns[0] is not loop:
            self._turns = (loop, asyncio.Lock())
        async with self._turns[1]:
            return await self._run(steps)

    async def _run(self, steps: Steps[T]) -> T:
        with_one = AsyncStream(self, one(steps))
        try:
            return await with_one.__anext__()
        finally:
            with_one.close()

    async def _perform(self, effect: Effect) -> Any:
        if isinstance(effect, Connect):
            return await connect_async(effect.node, self._tls.get(effect.node), effect.timeout)
        if isinstance(effect, Send):
            return await effect.connection.send(effect.data, effect.timeout)
        if isinstance(effect, Receive):
            return await effect.connection.receive(effect.timeout)
        return await asyncio.sleep(effect.seconds)
