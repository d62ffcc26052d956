"""What goes wrong, as exceptions."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class Problem:
    """A place in a text that the node could not read."""

    severity: str
    text: str
    line: int
    column: int
    file: str = ""


class SynodError(Exception):
    """An error of the API. `code` is for programs, `message` for people."""

    reason: str | None = None
    # The argument of `refuse/1`, if that is a JSON object or array.
    data: Any = None
    # That of a call by `rpc`, to send it again.
    key: str | None = None
    # From `wait_rpc`: the answer of the call, if that has committed.
    started: dict[str, Any] | None = None
    # From `wait_rpc`: the `name` and the `inputs` with which to wait again.
    pending: dict[str, Any] | None = None

    def __init__(
        self,
        code: str,
        message: str,
        problems: tuple[Problem, ...] = (),
        id: str | None = None,
    ) -> None:
        super().__init__(code, message, problems, id)
        self.code = code
        self.message = message
        self.problems = problems
        self.id = id

    def __str__(self) -> str:
        return f"{self.message} [{self.code}]"


class Disconnected(SynodError):
    """The node could not be reached, or the connection broke.

    `was_sent` says that the request may have arrived.
    """

    def __init__(self, message: str, was_sent: bool = False) -> None:
        super().__init__("disconnected", message)
        self.args = (message, was_sent)
        self.was_sent = was_sent


class OutcomeUnknown(SynodError):
    """A write may have happened or not. `Client.outcome` tells by its `id`, if it has one."""

    def __init__(self, message: str, id: str | None = None) -> None:
        super().__init__("unknown", message, (), id)
        self.args = (message, id)


def error_of(body: Any, status: int = 0) -> SynodError:
    """The exception for an error of the API, or for a body that is none, such as a proxy's."""
    if not isinstance(body, Mapping) or "code" not in body:
        why = f"the answer has the status {status} and is not the API's"
        # A proxy that has lost the node may have passed the request on.
        return Disconnected(why, True) if status >= 500 else SynodError("http", why)
    code, message = str(body["code"]), str(body.get("message", ""))
    if code == "unknown":
        return OutcomeUnknown(message, body.get("id"))
    problems = tuple(
        Problem(
            str(problem.get("severity", "error")),
            str(problem.get("text", "")),
            int(problem.get("line") or 0),
            int(problem.get("column") or 0),
            str(problem.get("file") or ""),
        )
        for problem in body.get("problems") or ()
    )
    error = SynodError(code, message, problems, body.get("id"))
    error.reason = body.get("reason")
    error.data = body.get("data")
    return error
