"""What an operation asks its client to do."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any, Generic, Protocol, TypeVar

T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)


class Address(Protocol):
    """Where a node listens."""

    host: str
    port: int


class Connection(Protocol):
    """A connection of a client. These methods never wait."""

    def is_usable(self) -> bool:
        """Whether another request can be sent: the node has not closed it."""

    def close(self) -> None: ...

    def abandon(self) -> None:
        """Lets go of a connection that a fork has copied, and which the parent goes on using."""


@dataclass(frozen=True)
class Connect:
    """Returns a new `Connection`."""

    node: Address
    timeout: float | None


@dataclass(frozen=True)
class Send:
    connection: Any
    data: bytes
    timeout: float | None


@dataclass(frozen=True)
class Receive:
    """Returns the next bytes, which are empty at the end."""

    connection: Any
    timeout: float | None


@dataclass(frozen=True)
class Sleep:
    seconds: float


@dataclass(frozen=True)
class Emit(Generic[T_co]):
    """Hands an item to the user of a stream."""

    item: T_co


@dataclass(frozen=True)
class Ready:
    """Says that a stream has begun, before its first item."""


Effect = Connect | Send | Receive | Sleep
Steps = Generator[Effect, Any, T]
"""An operation with one result."""
Flow = Generator[Effect | Ready | Emit[T], Any, None]
"""An operation with a stream of results."""


def one(steps: Steps[T]) -> Flow[T]:
    """Makes a stream of an operation with one result."""
    yield Emit((yield from steps))


class Course(Generic[T]):
    """Takes a stream from one effect to the next. `effect` is None at its beginning and its end."""

    def __init__(self, flow: Flow[T]) -> None:
        self._flow = flow
        self._is_closed = False
        self.effect: Effect | Ready | Emit[T] | None = None

    def resume(self) -> Effect | Ready | Emit[T] | None:
        """Returns what is to be done first: an effect that was interrupted, or the next one."""
        if self._is_closed or self.effect is None or isinstance(self.effect, (Ready, Emit)):
            return self.go(None)
        return self.effect

    def go(self, value: Any) -> Effect | Ready | Emit[T] | None:
        """Hands over what an effect has returned."""
        return self._step(lambda: self._flow.send(value))

    def fail(self, error: OSError) -> Effect | Ready | Emit[T] | None:
        """Hands over the error of an effect."""
        return self._step(lambda: self._flow.throw(error))

    def interrupt(self) -> None:
        """Notes that an effect was interrupted. Only waiting can be done again."""
        if not isinstance(self.effect, (Receive, Sleep)):
            self.close()

    def close(self) -> None:
        """Ends the stream, also while another thread or task waits for an effect of it."""
        self._is_closed = True
        # If another thread runs the flow at this moment, that one closes it.
        with contextlib.suppress(ValueError):
            self._flow.close()

    def _step(
        self, step: Callable[[], Effect | Ready | Emit[T]]
    ) -> Effect | Ready | Emit[T] | None:
        self.effect = None
        if not self._is_closed:
            with contextlib.suppress(StopIteration):
                self.effect = step()
        if self._is_closed:
            self.close()
            self.effect = None
        return self.effect
