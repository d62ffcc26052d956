"""Prolog terms as Python values.

Integers, floats, lists and text are Python's own; atoms and strings both become `str`.
"""

from __future__ import annotations

from dataclasses import dataclass
from fractions import Fraction
from typing import Any, Union


@dataclass(frozen=True)
class Compound:
    """A compound term, such as `point(1, 2)`."""

    functor: str
    args: tuple[Term, ...]


@dataclass(frozen=True)
class Variable:
    """A variable without a value. Equal names in one answer are the same variable."""

    name: str


@dataclass(frozen=True)
class PartialList:
    """A list whose tail is no list, such as `[a|T]`."""

    items: tuple[Term, ...]
    tail: Term


@dataclass(frozen=True)
class Text:
    """A term that has only its text, because it is nested too deeply."""

    text: str


Term = Union[int, float, str, Fraction, "list[Term]", Compound, Variable, PartialList, Text]


def term_of(value: Any) -> Term:
    """Reads the API's JSON for a term."""
    if isinstance(value, list):
        return [term_of(item) for item in value]
    if not isinstance(value, dict):
        return value  # type: ignore[no-any-return]
    if "functor" in value:
        return Compound(value["functor"], tuple(map(term_of, value["args"])))
    if "variable" in value:
        return Variable(value["variable"])
    if "list" in value:
        return PartialList(tuple(map(term_of, value["list"])), term_of(value["tail"]))
    if "number" in value:
        above, _, below = value["number"].partition(" rdiv ")
        return Fraction(int(above), int(below)) if below else int(above)
    return Text(str(value.get("text", "")))


def quote(text: str) -> str:
    """Writes text as a Prolog string, to put into a pattern or a term."""
    if not isinstance(text, str):
        # The items of a list would pass for characters, and not be escaped.
        raise TypeError(f"{text!r} is no text")
    return '"' + "".join(map(_escape, text)) + '"'


def _escape(char: str) -> str:
    if char in '"\\':
        return "\\" + char
    return char if char.isprintable() else f"\\x{ord(char):x}\\"
