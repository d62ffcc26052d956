"""Keeps each call and stream with the identity that has begun it.

A token function may turn to another user at any time.
"""

from __future__ import annotations

import base64
import json
import threading
from collections.abc import Callable
from typing import Generic, TypeVar

from ..errors import Disconnected, SynodError

T = TypeVar("T")
# Identities whose sessions and indexes a client keeps.
MAX_IDENTITIES = 64


class NoToken(Disconnected):
    """The token function has failed in the middle of a call or stream, so nothing was sent."""

    def __init__(self, message: str, was_sent: bool = False) -> None:
        super().__init__(message, was_sent)
        self.code = "no_token"


class Bearer:
    """Gives the tokens for all requests of one call or stream. The first decides whose it is."""

    def __init__(self, source: str | Callable[[], str]) -> None:
        self.source = source if callable(source) else _checked(source)
        # The last token that was given out.
        self.last = ""
        self._identity: str | None = None
        self._is_unused = False

    def identity(self) -> str:
        """Returns whose call it is. A token that it takes for that serves the first request."""
        if self._identity is None:
            self.last = self._ask()
            self._identity, self._is_unused = _user_of(self.last) or self.last, True
        return self._identity

    def token(self) -> str:
        """Returns the token for the next request."""
        identity = self.identity()
        if self._is_unused or not callable(self.source):
            self._is_unused = False
            return self.last
        try:
            token = self._ask()
        except Exception as error:
            raise NoToken(f"the token function has failed: {error}") from error
        if (_user_of(token) or token) != identity:
            why = "the token function now gives the token of someone else"
            raise SynodError("other_user", f"{why}, so this call or stream does not go on")
        self.last = token
        return token

    def is_renewable(self) -> bool:
        """Whether the token function may replace a token that a node has refused."""
        return callable(self.source) and _user_of(self.last) is not None

    def _ask(self) -> str:
        return _checked(self.source()) if callable(self.source) else self.source


class PerIdentity(Generic[T]):
    """What a client keeps for each of its most recent identities."""

    def __init__(self, make: Callable[[], T]) -> None:
        self._make = make
        # In the order of their last use.
        self._values: dict[str, T] = {}
        self._lock = threading.Lock()

    def get(self, identity: str) -> T:
        with self._lock:
            value = self._values.pop(identity) if identity in self._values else self._make()
            self._values[identity] = value
            if len(self._values) > MAX_IDENTITIES:
                del self._values[next(iter(self._values))]
            return value


def _user_of(token: str) -> str | None:
    """Returns the issuer and the user that a JWT names (RFC 7519). Only the node verifies them."""
    try:
        claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
        return json.dumps([claims.get("iss"), claims["sub"]])
    except (AttributeError, LookupError, ValueError):
        return None


def _checked(token: str) -> str:
    if not token.isascii() or not token.isprintable() or not token:
        raise ValueError("the token has characters that no token has")
    return token
