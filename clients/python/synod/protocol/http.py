"""HTTP/1.1 messages and server-sent events, as bytes."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import urlencode

MAX_HEAD = 65536
# The parameter of a media type that asks for marks in a stream, and promises them.
MARKS = "marks=1"


class Malformed(Exception):
    """The other side does not speak HTTP, or broke off."""


@dataclass(frozen=True)
class Request:
    """A request to the API. One that `is_repeatable` does no harm if it arrives twice."""

    method: str
    path: str
    body: Mapping[str, Any] | None = None
    query: Mapping[str, Any] = field(default_factory=dict)
    accept: str = "application/json"
    is_repeatable: bool = True
    # In place of `body`: the JSON for a typed export, where `null` is a value.
    inputs: str | None = None
    key: str | None = None
    # For how many seconds the node is to wait for a result.
    wait: int | None = None

    def encode(self, prefix: str, host: str, token: str) -> bytes:
        query = urlencode({name: _text(v) for name, v in self.query.items() if v is not None})
        target = prefix + self.path + ("?" + query if query else "")
        lines = [f"{self.method} {target} HTTP/1.1", f"Host: {host}", f"Accept: {self.accept}"]
        lines.append(f"Authorization: Bearer {token}")
        if self.key is not None:
            lines.append(f"Idempotency-Key: {self.key}")
        if self.wait is not None:
            lines.append(f"Prefer: wait={self.wait}")
        body = (self.inputs or "").encode()
        if self.body is not None:
            given = {name: value for name, value in self.body.items() if value is not None}
            body = json.dumps(given).encode()
        if body:
            lines.append("Content-Type: application/json")
        if self.method != "GET":
            lines.append(f"Content-Length: {len(body)}")
        return "\r\n".join([*lines, "", ""]).encode("ascii") + body


def _text(value: Any) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


class Response:
    """Reads a response from the bytes that it is fed with."""

    def __init__(self) -> None:
        self.status = 0
        self.is_complete = False
        self.can_be_followed = True
        self.has_marks = False
        self.index: int | None = None
        self._buffer = bytearray()
        self._body = bytearray()
        # How many bytes of the body or the chunk are still to come. None: all until the end.
        self._left: int | None = 0
        self._is_chunked = False
        self._in_trailer = False

    def feed(self, data: bytes) -> None:
        """Takes the next bytes. None at all mean that the connection has ended."""
        if self.is_complete:
            return
        self._buffer += data
        while not self.status and self._read_head():
            pass
        if self.status and not self.is_complete:
            self._read_body()
        if not data and not self.is_complete:
            if not self.status or self._left is not None:
                raise Malformed("the connection ended within an answer")
            self.is_complete = True

    def take(self) -> bytes:
        """Returns the part of the body that has come since the last call."""
        body = bytes(self._body)
        self._body.clear()
        return body

    def _read_head(self) -> bool:
        """Reads a head if it has come, and passes over interim ones."""
        end = self._buffer.find(b"\r\n\r\n")
        if end < 0:
            if len(self._buffer) > MAX_HEAD:
                raise Malformed("the answer's head does not end")
            return False
        first, *lines = self._buffer[:end].decode("latin-1").split("\r\n")
        del self._buffer[: end + 4]
        version, _, rest = first.partition(" ")
        if not version.startswith("HTTP/1.") or not rest[:3].isdigit():
            raise Malformed("the answer is not HTTP")
        status = int(rest[:3])
        if 100 <= status < 200:
            return True
        headers = {
            name.strip().lower(): value.strip()
            for name, _, value in (line.partition(":") for line in lines)
        }
        self.can_be_followed = (
            version != "HTTP/1.0" and headers.get("connection", "").lower() != "close"
        )
        self.has_marks = MARKS in headers.get("content-type", "")
        if headers.get("synod-index", "").isdecimal():
            self.index = int(headers["synod-index"])
        self._is_chunked = "chunked" in headers.get("transfer-encoding", "").lower()
        if not self._is_chunked:
            length = headers.get("content-length")
            if length is not None and not length.isdigit():
                raise Malformed("the answer's length is no number")
            self._left = None if length is None else int(length)
            if status in (204, 304):
                self._left = 0
            self.can_be_followed &= self._left is not None
        self.status = status
        return True

    def _read_body(self) -> None:
        if not self._is_chunked:
            self._move(self._left)
            self.is_complete = self._left == 0
            return
        while not self.is_complete:
            if self._left:
                self._move(self._left)
                if self._left:
                    return
            end = self._buffer.find(b"\r\n")
            if end < 0:
                return
            line = bytes(self._buffer[:end])
            del self._buffer[: end + 2]
            if self._in_trailer:
                self.is_complete = not line
            elif line:
                # The empty line that ends a chunk is passed over.
                self._begin_chunk(line)

    def _begin_chunk(self, line: bytes) -> None:
        try:
            self._left = int(line.split(b";")[0], 16)
        except ValueError:
            raise Malformed("a part of the answer has no length") from None
        self._in_trailer = self._left == 0

    def _move(self, most: int | None) -> None:
        part = self._buffer[:most]
        self._body += part
        del self._buffer[: len(part)]
        if self._left is not None:
            self._left -= len(part)


@dataclass(frozen=True)
class Mark:
    """What a stream says about itself, such as `end`, and the JSON that follows the name."""

    name: str
    text: str


class Events:
    """Reads server-sent events, each of which has one JSON object, and the marks between them."""

    def __init__(self) -> None:
        self._rest: list[bytes] = []
        self._data: list[bytes] = []

    def feed(self, data: bytes) -> list[Any]:
        self._rest.append(data)
        if b"\n" not in data:
            return []
        *lines, rest = b"".join(self._rest).split(b"\n")
        self._rest = [rest]
        events = []
        for line in lines:
            line = line.rstrip(b"\r")
            if line.startswith(b"data:"):
                self._data.append(line[5:])
            elif line.startswith(b":"):
                name, _, text = line[1:].decode().strip().partition(" ")
                if name in ("end", "broken", "cut_off", "connected"):
                    events.append(Mark(name, text))
            elif not line and self._data:
                events.append(json.loads(b"\n".join(self._data)))
                self._data = []
        return events
