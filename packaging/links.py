#!/usr/bin/env python3
"""Prints the relative links in the Markdown files of a folder whose file or anchor does not exist, and fails if any:

    packaging/links.py FOLDER

Anchors are made from headings as GitHub makes them. Images count as links. Code and comments are ignored.
"""

import html
import os
import re
import sys
import unicodedata
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from urllib.parse import unquote

SKIPPED_FOLDERS = {"target", "node_modules", ".git"}

FENCE = re.compile(r"[\s>]*(`{3,}(?=[^`]*$)|~{3,})(.*)")
# A span of code ends with as many backticks as it begins with, in the same paragraph.
CODE = r"(?<![`\\])(?P<ticks>`+)(?!`)(?P<code>(?:(?!\n\n).)+?)(?<!`)(?P=ticks)(?!`)"
COMMENT = r"<!--.*?-->"
LINK = re.compile(
    r"""\]\(\s*(?:<([^>\n]*)>|((?:[^\s()]|\([^\s()]*\))+))(?:\s+["'][^\n]*?["'])?\s*\)"""  # [text](target "title")
    r"|^ {0,3}\[[^\]^\n]+\]:[ \t]*<?([^\s>]+)"  # [label]: target
    r"""|<(?:a|img)\s[^>]*?\b(?:href|src)=["']([^"']+)""",
    re.MULTILINE,
)
HEADING = re.compile(
    r"^ {0,3}#{1,6}[ \t]+(.*?)(?:[ \t]+#+)?[ \t]*$|^ {0,3}([^\s|>-].*)\n {0,3}(?:=+|-+)[ \t]*$",
    re.MULTILINE,
)
HTML_ANCHOR = re.compile(r"""<\w+\s[^>]*?\b(?:id|name)=["']([^"']+)""")
EXTERNAL = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*:|//")


@cache
def prose(page: Path) -> str:
    """Returns the text of a page, with empty lines in place of its fenced code."""
    lines = []
    fence = ""
    for line in page.read_text("utf-8").splitlines():
        found = FENCE.fullmatch(line)
        lines.append("" if fence or found else line)
        if found and not fence:
            fence = found[1]
        elif found and found[1].startswith(fence) and not found[2].strip():
            fence = ""
    return "\n".join(lines)


def blanked(text: str, keep_code: bool = False) -> str:
    """Removes comments and spans of code, but not their line ends."""

    def blank(found: re.Match[str]) -> str:
        return found[0] if keep_code and found["code"] else "\n" * found[0].count("\n")

    return re.sub(f"{CODE}|{COMMENT}", blank, text, flags=re.DOTALL)


def slug(heading: str) -> str:
    """Returns the heading's text in lower case, with hyphens for spaces, and without punctuation but `-` and `_`."""

    def escaped(found: re.Match[str]) -> str:
        return "".join(f"&#{ord(character)};" for character in found["code"].strip())

    text = re.sub(CODE, escaped, heading.strip())
    text = re.sub(r"!\[[^\]]*\]\([^)]*\)|</?[A-Za-z][^>]*>", "", text)
    text = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", text)
    text = re.sub(r"(?<![\w\\])(_+)(\S.*?)\1(?!\w)", r"\2", text)
    text = html.unescape(text).lower().replace(" ", "-")
    return "".join(it for it in text if it in "-_" or unicodedata.category(it).startswith(("L", "M", "Nd", "Nl")))


@cache
def anchors(page: Path) -> set[str]:
    """Returns the anchors of a page. Repeated headings get -1, -2 and so on."""
    names: set[str] = set()
    for marked, underlined in HEADING.findall(blanked(prose(page), keep_code=True)):
        name = first = slug(marked or underlined)
        count = 0
        while name in names:
            count += 1
            name = f"{first}-{count}"
        names.add(name)
    return names | set(HTML_ANCHOR.findall(blanked(prose(page))))


def dead_links(page: Path, root: Path) -> Iterator[str]:
    text = blanked(prose(page))
    for found in LINK.finditer(text):
        link = "".join(filter(None, found.groups()))
        if EXTERNAL.match(link):
            continue
        path, _, anchor = link.partition("#")
        path = unquote(path.partition("?")[0])
        target = root / path[1:] if path.startswith("/") else page.parent / path if path else page
        # GitHub shows the README of a folder.
        shown = target / "README.md" if target.is_dir() else target
        line = text.count("\n", 0, found.start()) + 1
        if not target.exists():
            yield f"{page}:{line}: there is no {path}"
        elif anchor and shown.suffix == ".md" and not (shown.exists() and unquote(anchor) in anchors(shown.resolve())):
            yield f"{page}:{line}: there is no #{anchor} in {path or 'this page'}"


def pages(root: Path) -> Iterator[Path]:
    for folder, folders, files in os.walk(root):
        folders[:] = sorted(set(folders) - SKIPPED_FOLDERS)
        yield from (Path(folder, name) for name in sorted(files) if name.endswith(".md"))


def main() -> int:
    if len(sys.argv) != 2 or not Path(sys.argv[1]).is_dir():
        print("usage: packaging/links.py FOLDER", file=sys.stderr)
        return 2
    root = Path(sys.argv[1])
    dead = [link for page in pages(root) for link in dead_links(page, root)]
    for link in dead:
        print(link, file=sys.stderr)
    return 1 if dead else 0


if __name__ == "__main__":
    sys.exit(main())
