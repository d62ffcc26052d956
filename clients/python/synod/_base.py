"""What both clients have in common."""

from __future__ import annotations

import ssl
from collections.abc import Callable

from .errors import SynodError
from .protocol.link import Link, log_warning
from .protocol.operations import Operations


class Base:
    """The settings of a client."""

    def __init__(
        self,
        url: str,
        token: str,
        *,
        timeout: float | None = 30.0,
        label: str = "python",
        tls: ssl.SSLContext | None = None,
        on_warning: Callable[[SynodError], object] = log_warning,
    ) -> None:
        self._link = Link(url, token, timeout)
        self._link.warn = on_warning
        self._operations = Operations(self._link, label)
        self._tls = tls or (ssl.create_default_context() if self._link.is_encrypted else None)

    def close(self) -> None:
        """Closes the connections that nothing uses."""
        self._link.close()
