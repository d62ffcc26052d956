"""What both clients have in common."""

from __future__ import annotations

import ssl
from collections.abc import Callable, Sequence

from .errors import SynodError
from .protocol.effects import Address
from .protocol.identity import PerIdentity
from .protocol.link import Link, log_warning
from .protocol.operations import Operations
from .protocol.writes import WriterState


class Base:
    """The settings of a client."""

    def __init__(
        self,
        url: str | Sequence[str],
        token: str | Callable[[], str],
        *,
        timeout: float | None = 30.0,
        label: str = "python",
        tls: ssl.SSLContext | None = None,
        on_warning: Callable[[SynodError], object] = log_warning,
    ) -> None:
        self._link = Link(url, token, timeout)
        self._link.warn = on_warning
        self._label = label
        self._writer_states = PerIdentity(lambda: WriterState(label))
        encrypted = [node for node in self._link.nodes.all if node.is_encrypted]
        tls = tls or (ssl.create_default_context() if encrypted else None)
        # Without any https, a given `tls` can only be meant for the others.
        self._tls: dict[Address, ssl.SSLContext | None] = dict.fromkeys(
            encrypted or self._link.nodes.all, tls
        )

    def close(self) -> None:
        """Closes the connections that nothing uses."""
        self._link.close()

    def _operations(self) -> Operations:
        """Returns what one new call or stream is made by."""
        return Operations(self._link.for_call(), self._label, self._writer_states)
