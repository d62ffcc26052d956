"""A client for the API of Synod's nodes."""

from .aio import AsyncClient, AsyncStream
from .client import Client, Stream
from .errors import Disconnected, OutcomeUnknown, Problem, SynodError
from .results import (
    Answer,
    Answers,
    Change,
    Committed,
    Entry,
    EventError,
    Fact,
    FactChange,
    Facts,
    Message,
    Reply,
    RpcChange,
    Transacted,
)
from .terms import Compound, PartialList, Term, Text, Variable, quote

__all__ = [
    "Answer",
    "Answers",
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
    "RpcChange",
    "Stream",
    "SynodError",
    "Term",
    "Text",
    "Transacted",
    "Variable",
    "quote",
]
