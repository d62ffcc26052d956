"""Calls of typed exports, whose keys keep writes from being done twice, and their live answers."""

from __future__ import annotations

import json
import math
import time
import uuid
from collections import deque
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any
from urllib.parse import quote

from ..errors import OutcomeUnknown, SynodError, error_of
from ..results import Answers, RpcChange
from .effects import Flow, Sleep, Steps
from .http import Request
from .link import Link, is_passing, is_unbegun, pauses
from .streams import STREAM, Live, watch

Inputs = Mapping[str, Any] | None
# Codes that settle a call, whatever has become of earlier attempts.
VERDICTS = frozenset({"refused", "threw", "exists", "bad_request"})
# For how many seconds one request waits for a result. Proxies end those that are silent for long.
MAX_WAIT = 20
# The newest keys whose outcomes were reported as unknown. Callers send such calls again.
_unknown_keys: deque[str] = deque(maxlen=1000)


def _route(agent: str, name: str, inputs: Inputs, suffix: str = "") -> Request:
    path = f"/v1/rpc/{quote(agent, safe='')}/{quote(name, safe='')}{suffix}"
    return Request("POST", path, inputs=json.dumps(dict(inputs or {}), allow_nan=False))


def call(link: Link, agent: str, name: str, inputs: Inputs, key: str | None) -> Steps[Answers]:
    answer = yield from _send(link, _route(agent, name, inputs), key)
    return Answers(answer["answers"], answer.get("index", 0))


def wait(
    link: Link, agent: str, name: str, inputs: Inputs, key: str | None, timeout: float | None
) -> Steps[Answers]:
    """Makes a call, and then those that the node names as pending, until there is a result."""
    end = time.monotonic() + (math.inf if timeout is None else timeout)

    def ask(name: str, inputs: Inputs) -> Steps[Any]:
        seconds = math.ceil(max(0, min(MAX_WAIT, end - time.monotonic())))
        return _send(link, replace(_route(agent, name, inputs), wait=seconds), key)

    asked, answer = time.monotonic(), (yield from ask(name, inputs))
    has_result = "pending" in answer or "result" in answer
    started = next(iter(answer["answers"]), None) if has_result else None
    pending, gaps = answer.get("pending"), pauses(1.0)
    try:
        while pending and ("pending" in answer or not answer["answers"]):
            if time.monotonic() >= end:
                raise SynodError("pending", f"{pending['name']} has no answer yet: wait again")
            # A node that stops, or has too many waiters, answers at once.
            yield Sleep(max(0, asked + next(gaps) - time.monotonic()))
            asked = time.monotonic()
            try:
                answer = yield from ask(pending["name"], pending["inputs"])
            except SynodError as error:
                if not is_passing(error):
                    raise
        result = answer.get("result", answer)
        if "error" in result:
            raise error_of(result["error"])
    except SynodError as error:
        error.started, error.pending = started, pending
        raise
    answers = Answers(result["answers"], answer.get("index", 0))
    answers.started = started
    return answers


def _send(link: Link, request: Request, key: str | None) -> Steps[Any]:
    """Sends a call until its outcome is known or the time is up."""
    in_doubt = key is not None and key in _unknown_keys
    key = str(uuid.uuid4()) if key is None else key
    if not (key and key.isascii() and key.isprintable()):
        raise ValueError("a key is to be printable ASCII, such as a UUID")
    # An answer that got lost has to be noticed here, so the link may not repeat the request.
    request = replace(request, key=key, is_repeatable=False)
    waits = request.wait or 0
    end = None if link.timeout is None else time.monotonic() + link.timeout + waits
    for pause in pauses(1.0):
        try:
            left = None if end is None else max(end - time.monotonic(), 0.1)
            steps = _settle(link, request, left) if in_doubt else link.fetch(request, left)
            return (yield from steps)
        except SynodError as error:
            in_doubt |= is_passing(error) and not is_unbegun(error)
            if not is_passing(error) or (end is not None and time.monotonic() + pause > end):
                error.key = key
                if not in_doubt or error.code in VERDICTS:
                    raise
                unknown = OutcomeUnknown(f"the outcome for the key {key} is unknown: {error}")
                unknown.key = key
                _unknown_keys.append(key)
                raise unknown from error
        yield Sleep(pause)
        if waits:
            # The repeat only has to settle the call, in the time that is left.
            request = replace(request, wait=0)
    raise AssertionError("the pauses do not end")


def _settle(link: Link, request: Request, timeout: float | None) -> Steps[Any]:
    """Sends a call of which an earlier copy may be on its way. That is aborted after a no."""
    failure = None
    try:
        answer = yield from link.fetch(request, timeout)
        if answer["answers"] or "pending" in answer:
            return answer
    except SynodError as error:
        if error.code not in VERDICTS:
            raise
        failure = error
    abort = Request("POST", request.path + "/abort", {}, key=request.key)
    if (yield from link.fetch(abort, timeout))["outcome"] == "committed":
        return (yield from link.fetch(request, timeout))
    if failure is not None:
        raise failure
    return answer


def follow(link: Link, agent: str, name: str, inputs: Inputs) -> Flow[RpcChange]:
    request = replace(_route(agent, name, inputs, "/live"), accept=STREAM)
    source = TypedLive(request, link.nodes.are_several)
    return watch(link, source, source.fail)


class TypedLive:
    """A live goal whose answers are known by their JSON, since Python takes 1 for 1.0 and True."""

    is_endless = True

    def __init__(self, request: Request, never_goes_back: bool) -> None:
        self._request = request
        self._live = Live({}, never_goes_back)

    def request(self) -> Request:
        # This tells it that the next event has all answers.
        self._live.request()
        return self._request

    def fail(self, error: SynodError) -> RpcChange:
        return RpcChange((), (), self._live.fail(error).index, error)

    def take(self, event: Mapping[str, Any]) -> Iterable[RpcChange]:
        texts = {
            side: [{"text": json.dumps(answer), "bindings": {}} for answer in event.get(side, ())]
            for side in ("added", "removed")
        }
        for change in self._live.take({**event, **texts}):
            added = tuple(json.loads(answer.text) for answer in change.added)
            removed = tuple(json.loads(answer.text) for answer in change.removed)
            yield RpcChange(added, removed, change.index, change.error)
