"""Finds out whether an index still means what it meant before a break."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..errors import SynodError
from .effects import Steps
from .http import Request
from .link import Link

# What the log shows of a fact whose subject is forgotten.
FORGOTTEN = "forgotten"


def end_of(link: Link, space: str | None) -> Steps[Any]:
    """Returns the place at which a log ends."""
    request = Request("GET", "/v1/log/place", query={"at": "now", "space": space})
    return (yield from link.fetch(request))


def check(link: Link, space: str | None, seen: Mapping[str, Any]) -> Steps[None]:
    """Raises `other_log` unless a log still has a place, a command or a change that it had."""
    index = seen["index"]
    if index > 0 and not (yield from _has(link, space, seen)):
        why = f"the space no longer has what it had at index {index}, as after a restore"
        raise SynodError("other_log", f"{why}: read it anew")


def _has(link: Link, space: str | None, seen: Mapping[str, Any]) -> Steps[bool]:
    index = seen["index"]
    if index > (yield from end_of(link, space))["index"]:
        # The node may only be behind. A read of any facts waits until it is not.
        read = Request("POST", "/v1/facts", {"pattern": "synod_place(_)", "space": space})
        if index > (yield from link.fetch(read))["index"]:
            return False
    query = {"space": space, "from": index, "to": index}
    try:
        commands = yield from link.fetch(Request("GET", "/v1/log", query=query))
    except SynodError as error:
        # The node may have removed the beginning of its log, and cannot tell then.
        if error.code in ("not_found", "too_large"):
            return True
        raise
    return all(_is_same(command, seen) for command in commands)


def _is_same(command: Mapping[str, Any], seen: Mapping[str, Any]) -> bool:
    """A command is known by its time, and a change, which has none, by its fact."""
    if "micros" in seen:
        return bool(command["micros"] == seen["micros"])
    what = "assert" if seen["event"] == "asserted" else "retract"
    return any(
        (effect["n"], effect["what"]) == (seen["n"], what)
        and effect["term"] in (seen["fact"], FORGOTTEN)
        for effect in command.get("effects") or ()
    )
