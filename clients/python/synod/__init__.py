"""A client for the API of Synod's nodes."""

from .aio import AsyncClient, AsyncStream
from .client import Client, Stream
from .errors import Disconnected, OutcomeUnknown, Problem, SynodError
from .results import (
    Answer,
    Change,
    Committed,
    Entry,
    EventError,
    Fact,
    FactChange,
    Facts,
    Message,
    Reply,
    Transacted,
)
from .terms import Compound, PartialList, Term, Text, Variable, quote

__all__ = [
    "Answer",
    "AsyncClient",
    "AsyncStream",
    "Change",
    "Client",
    "Committed",
    "Compound",
    "Disconnected",
    "Entry",
    "EventError",
    "Fact",
    "FactChange",
    "Facts",
    "Message",
    "OutcomeUnknown",
    "PartialList",
    "Problem",
    "Reply",
    "Stream",
    "SynodError",
    "Term",
    "Text",
    "Transacted",
    "Variable",
    "quote",
]
