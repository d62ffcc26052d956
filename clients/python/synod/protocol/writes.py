"""Writes that happen once, however often they are sent.

Each has a number in a session of its space. After a broken connection it is sent again under the
same number, and the node answers with the outcome if it has been committed before.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

from ..errors import Disconnected, OutcomeUnknown, SynodError
from .effects import Sleep, Steps
from .http import Request
from .link import Link, is_passing, is_unbegun, pauses
from .sessions import Number, Sessions

# Refusals that come before the node looks at the number: those of a proxy, and of the token.
TURNED_AWAY = frozenset({"http", "unauthorized", "other_user"})


class SessionOver(Exception):
    """The node has closed the session, and the write has not happened."""


class WriterState:
    """What the writes of one identity leave for later ones."""

    def __init__(self, label: str) -> None:
        self.sessions = Sessions(label)
        # The spaces and proofs of writes whose outcomes were reported as unknown.
        self.unknown: dict[str, tuple[str | None, str | None]] = {}
        # The spaces that writes are for, each with the time until which it counts.
        self.spaces: dict[str, tuple[str | None, float]] = {}


class Writer:
    """Sends writes until their outcomes are known."""

    def __init__(self, link: Link, state: WriterState) -> None:
        self._link = link
        self._sessions = state.sessions
        self._unknown = state.unknown

    def write(self, path: str, body: Mapping[str, Any], space: str | None) -> Steps[Any]:
        """Sends a write until its outcome is known or the time is up. Returns the API's answer."""
        body = {**body, "space": space}
        while True:
            number = yield from self._sessions.take(self._link, space)
            try:
                return (yield from self._send(path, body, number))
            except SessionOver:
                self._sessions.drop(space, number.session)

    def outcome(self, id: str, space: str | None) -> Steps[int | None]:
        """Returns where a write was committed, or None if it was not."""
        known, proof = self._unknown.get(id, (None, None))
        query = {"space": space or known, "proof": proof}
        try:
            answer = yield from self._link.fetch(Request("GET", f"/v1/outcome/{id}", query=query))
        except SynodError as error:
            if error.code == "not_found":
                return None
            raise
        if answer["outcome"] == "unknown":
            raise OutcomeUnknown(f"the outcome of {id} is not known yet", id)
        return answer["index"] if answer["outcome"] == "committed" else None

    def _send(self, path: str, body: Mapping[str, Any], number: Number) -> Steps[Any]:
        # Here an answer that got lost has to be noticed, so the link may not repeat the request.
        request = Request("POST", path, {**body, "once": number.once}, is_repeatable=False)
        timeout = self._link.timeout
        waiting = body["wait"]["timeout_ms"] / 1000 if "wait" in body else 0
        end = None if timeout is None else time.monotonic() + timeout + waiting
        in_doubt, are_several = False, self._link.nodes.are_several
        for pause in pauses():
            left = None if end is None else max(end - time.monotonic(), 0.1)
            try:
                if in_doubt:
                    answer = yield from self._attempt_again(request, left, number, body["space"])
                else:
                    answer = yield from self._attempt(request, left)
                number.release()
                return answer
            except SynodError as error:
                failure = error
            in_doubt |= isinstance(failure, OutcomeUnknown) or _was_sent(failure)
            # Another member may take it.
            in_doubt |= are_several and is_passing(failure) and not is_unbegun(failure)
            is_over = _is_over(failure)
            stays_unknown = is_over or failure.code in TURNED_AWAY
            if not in_doubt or not (stays_unknown or is_passing(failure)):
                number.release()
                if is_over:
                    raise SessionOver from failure
                raise failure
            if stays_unknown or (end is not None and time.monotonic() + pause > end):
                self._unknown[number.id] = (body["space"], number.session.proof)
                why = f"the outcome of {number.id} is unknown: {failure.message}"
                raise OutcomeUnknown(why, number.id) from failure
            yield Sleep(pause)
        raise AssertionError("the pauses do not end")

    def _attempt_again(
        self, request: Request, timeout: float | None, number: Number, space: str | None
    ) -> Steps[Any]:
        """Sends a write whose outcome is in doubt.

        It may fail because an earlier attempt has succeeded, which is what counts then. One that
        is still on its way is aborted.
        """
        failure = None
        try:
            answer = yield from self._attempt(request, timeout)
            if answer.get("succeeded", True):
                return answer
        except SynodError as error:
            if is_passing(error) or _is_over(error):
                raise
            failure = error
        abort = Request("POST", "/v1/abort", {"once": number.once, "space": space})
        final = yield from self._link.fetch(abort, timeout)
        if final["outcome"] == "committed":
            return {**final, "answers": [], "succeeded": True}
        if failure is not None:
            raise failure
        return answer

    def _attempt(self, request: Request, timeout: float | None = None) -> Steps[Any]:
        """Sends a write once. Raises the outcome of an event that is not committed."""
        answer = yield from self._link.fetch(request, timeout)
        if answer.get("outcome") == "unknown":
            raise OutcomeUnknown("the node has not seen the outcome in time", answer["id"])
        if answer.get("outcome") == "refused":
            raise SynodError("refused", answer["why"])
        return answer


def _was_sent(failure: SynodError) -> bool:
    return isinstance(failure, Disconnected) and failure.was_sent


def _is_over(failure: SynodError) -> bool:
    """Whether the node has closed the session."""
    return failure.reason == "no_session"
