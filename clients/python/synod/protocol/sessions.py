"""Sessions, in which a client numbers its writes."""

from __future__ import annotations

import os
import threading

from .effects import Sleep, Steps
from .http import Request
from .link import Link

# The node remembers 4096 numbers of a session beyond the first that is in use.
MAX_SPREAD = 1024


class Session:
    """Numbers the writes of a session."""

    def __init__(self, id: int, proof: str | None) -> None:
        self.id = id
        self.proof = proof
        self._last = 0
        self._in_use: set[int] = set()
        self._lock = threading.Lock()

    def take(self) -> Number:
        """Returns the next number."""
        with self._lock:
            self._last += 1
            self._in_use.add(self._last)
            return Number(self, self._last, min(self._in_use) - 1)

    def release(self, seq: int) -> None:
        """Notes that the outcome of a number is known, so that the node can forget it."""
        with self._lock:
            self._in_use.discard(seq)

    def is_crowded(self) -> bool:
        """Whether a number has been in use for so long that the node may soon refuse others."""
        with self._lock:
            return bool(self._in_use) and self._last - min(self._in_use) >= MAX_SPREAD


class Number:
    """The number of a write."""

    def __init__(self, session: Session, seq: int, acked: int) -> None:
        self.session = session
        self.id = f"{session.id}-{seq}"
        self.once = {"session": session.id, "seq": seq, "acked": acked, "proof": session.proof}
        self._seq = seq

    def release(self) -> None:
        self.session.release(self._seq)


class Sessions:
    """The sessions of one identity of a client, one for each space."""

    def __init__(self, label: str) -> None:
        self._label = label
        self._reset()

    def take(self, link: Link, space: str | None) -> Steps[Number]:
        """Returns the next number in a space, whose session is opened for the first."""
        if self._process != os.getpid():
            # After a fork the parent goes on with its numbers.
            self._reset()
        while True:
            with self._lock:
                session = self._open.get(space)
                if session is not None and not session.is_crowded():
                    return session.take()
                is_ours = space not in self._opening
                self._opening.add(space)
            if not is_ours:
                yield Sleep(0.005)
                continue
            try:
                body = {"label": self._label, "space": space}
                opened = yield from link.fetch(Request("POST", "/v1/session", body))
                self._open[space] = Session(opened["session"], opened.get("proof"))
            finally:
                self._opening.discard(space)

    def drop(self, space: str | None, session: Session) -> None:
        """Forgets a session that the node has closed."""
        with self._lock:
            if self._open.get(space) is session:
                del self._open[space]

    def _reset(self) -> None:
        self._process = os.getpid()
        self._lock = threading.Lock()
        self._open: dict[str | None, Session] = {}
        self._opening: set[str | None] = set()
