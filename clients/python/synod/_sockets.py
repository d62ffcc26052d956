"""The connections of both clients."""

from __future__ import annotations

import asyncio
import contextlib
import os
import select
import socket
import ssl
from collections.abc import Awaitable
from typing import TypeVar

from .protocol.effects import Address

T = TypeVar("T")
SIZE = 65536


def _prepare(sock: socket.socket) -> None:
    """Has the system notice, within half a minute, that the other host has gone."""
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in (("TCP_KEEPIDLE", 15), ("TCP_KEEPINTVL", 5), ("TCP_KEEPCNT", 3)):
        if hasattr(socket, name):
            sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


class Socket:
    """A connection that blocks its thread."""

    def __init__(self, sock: socket.socket) -> None:
        self._sock = sock

    def send(self, data: bytes, timeout: float | None) -> None:
        self._sock.settimeout(timeout)
        self._sock.sendall(data)

    def receive(self, timeout: float | None) -> bytes:
        self._sock.settimeout(timeout)
        return self._sock.recv(SIZE)

    def is_usable(self) -> bool:
        # Nothing is expected, so whatever there is to read is the end.
        poll = select.poll() if hasattr(select, "poll") else None
        if poll is None:
            return not select.select([self._sock], [], [], 0)[0]
        poll.register(self._sock, select.POLLIN)
        return not poll.poll(0)

    def close(self) -> None:
        # Wakes another thread that waits for the connection.
        with contextlib.suppress(OSError):
            self._sock.shutdown(socket.SHUT_RDWR)
        self._sock.close()

    def abandon(self) -> None:
        os.close(self._sock.detach())


def connect(node: Address, tls: ssl.SSLContext | None, timeout: float | None) -> Socket:
    sock = socket.create_connection((node.host, node.port), timeout)
    try:
        _prepare(sock)
        return Socket(tls.wrap_socket(sock, server_hostname=node.host) if tls else sock)
    except BaseException:
        sock.close()
        raise


class AsyncSocket:
    """A connection of an event loop."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._loop = asyncio.get_running_loop()

    async def send(self, data: bytes, timeout: float | None) -> None:
        self._writer.write(data)
        await _within(self._writer.drain(), timeout)

    async def receive(self, timeout: float | None) -> bytes:
        return await _within(self._reader.read(SIZE), timeout)

    def is_usable(self) -> bool:
        is_ours = self._loop is asyncio.get_running_loop()
        return is_ours and not self._reader.at_eof() and not self._writer.is_closing()

    def close(self) -> None:
        # The loop may have ended before the client.
        with contextlib.suppress(RuntimeError):
            self._writer.close()

    def abandon(self) -> None:
        """Does nothing: an event loop does not survive a fork."""


async def connect_async(
    node: Address, tls: ssl.SSLContext | None, timeout: float | None
) -> AsyncSocket:
    opening = asyncio.open_connection(node.host, node.port, ssl=tls)
    reader, writer = await _within(opening, timeout)
    _prepare(writer.get_extra_info("socket"))
    return AsyncSocket(reader, writer)


async def _within(waiting: Awaitable[T], timeout: float | None) -> T:
    try:
        return await asyncio.wait_for(waiting, timeout)
    except asyncio.TimeoutError as error:
        if getattr(error, "errno", None):
            raise
        # Until Python 3.10 this is no TimeoutError.
        raise TimeoutError("the time is up") from None
