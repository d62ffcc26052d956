#!/usr/bin/env python3
"""Types the commands of a tutorial into terminals, in their order, and compares what they print with the page.

    tests/tutorial.py PATH_OF_SYNOD [PAGE]

In a `console` block, commands follow `$ ` or `# `, and the other lines are their output, where `…` stands for the
rest of a word. The commands of an `sh` block, and those for which the page shows no output, must succeed. The comment
`<!-- test: WHAT; WHAT -->` repeats for this script what the prose tells the reader:

    terminal N, host N      type this block and the following ones there
    each terminal           type the next block into every terminal when it is opened
    Ctrl-C                  end the command that runs in the current terminal
    copy FILE               copy this file from the HOME of the terminals to the current host
    repeat                  repeat the next block until all its commands print what the page shows
    indexes vary            do not compare log indexes from here on
    excerpt of FILE         the next block has lines of this file

Process ids, TICKET and NODE in a command are replaced by what an earlier command has printed. Before each command, no
agent may have a fallback from the evaluator to Scryer.

Everything runs in namespaces of its own, with a temporary HOME. It needs bash, curl, ip and util-linux.
Hosts need root: for other users the test ends at the first host, says so, and exits with 77 if all before it was right.
"""

import difflib
import fcntl
import http.client
import json
import os
import re
import select
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import termios
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

PAGE = Path(__file__).resolve().parent.parent / "docs/start/tutorial.md"
TIMEOUT_SECONDS = 60
POLL_SECONDS = 0.02
REPEAT_SECONDS = 0.25
EXIT_NEEDS_ROOT = 77
# An unoptimised node on a busy machine is slow, not dead.
ELECTION_TIMEOUT = "2s"
# Names the temporary folder, once this script runs in its namespaces.
INSIDE = "SYNOD_TUTORIAL_FOLDER"
# The first three bytes of the hosts' addresses. A router is between them, so multicast passes only through a tunnel.
SUBNETS = {"host 1": "192.0.2", "host 2": "198.51.100"}

SHELL_PROMPT = re.compile(r"\[exit (\d+)\]\$ \Z")
REPL_INPUT = re.compile(r"((?:@\d+ )?\?- )(.*)")
FOREGROUND = re.compile(r"synod (dev|run (?!.*--detach))")
PROCESS = re.compile(r"process (\d+)")
# In the last table of `synod status`: the node that runs an agent, and its standbys.
PLACEMENT = re.compile(r"running +([abc]) +[abc],[abc]")
CONTROL = re.compile(r"\x1b\[([?\d;]*)([A-Za-z])|(.)", re.DOTALL)

# What differs from run to run. It is replaced both in the page and in the output.
MASKS = [
    (r"myhost-[0-9a-f]{4}", "NODE"),
    (r'(version[ =]"?)\d+\.\d+\.\d+', r"\1VERSION"),
    (r"up \w+( \w+)?, [\d.]+ [KMG]iB, process \d+", "up TIME, MEMORY, process PID"),
    (r"\d{4}-\d\d-\d\dT[\d:.]+Z", "TIME"),
    (PLACEMENT.pattern, "running  NODE  STANDBYS"),
    # A crash can cost the sender an answer, or a datagram its place in the log.
    (r"ok gold \d+", "ok gold N"),
    (r"\d+ (triggers replayed; \d+ of) \d+", r"N \1 N"),
]
INDEX_MASKS = [(r"(\bindex|^@|^TIME) \d+", r"\1 N"), (r"\bat \d+\.\d+", "at N")]


class Failure(Exception):
    """The page and the program disagree, or the page cannot be followed."""


class NeedsRoot(Exception):
    """The rest of the page cannot run in a user namespace."""


@dataclass
class Step:
    """A command, and the lines that the page shows after it: `None` in an `sh` block."""

    line: int
    command: str
    shown: list[str] | None


@dataclass
class Block:
    """A fenced block, or in the language `test` a comment for this script."""

    line: int
    language: str
    lines: list[str]

    def steps(self) -> list[Step]:
        steps: list[Step] = []
        here_document_end = None
        for number, line in enumerate(self.lines, self.line + 1):
            if here_document_end:
                steps[-1].command += f"\n{line}"
                if line == here_document_end:
                    here_document_end = None
            elif self.language == "sh":
                steps.append(Step(number, line, None))
                if found := re.search(r"<<'(\w+)'", line):
                    here_document_end = found[1]
            elif self.language == "console" and line.startswith(("$ ", "# ")):
                steps.append(Step(number, line[2:], []))
            elif steps and steps[-1].shown is not None:
                steps[-1].shown.append(line)
            else:
                raise Failure(f"this block of the language `{self.language}` does not begin with a command")
        return steps


def blocks(page: str) -> Iterator[Block]:
    block = None
    for number, line in enumerate(page.splitlines(), 1):
        if block and line == "```":
            yield block
            block = None
        elif block:
            block.lines.append(line)
        elif line.startswith("```"):
            block = Block(number, line[3:], [])
        elif found := re.fullmatch(r"<!-- test: (.*) -->", line):
            yield Block(number, "test", found[1].split("; "))
        elif re.match(r"\s+```|\s*~~~|    |.*<!--", line):
            yield Block(number, "unknown", [line])
    if block:
        yield Block(block.line, "unclosed", block.lines or [""])


def wait_for(is_so: Callable[[], object], complaint: Callable[[], str], pause: float = POLL_SECONDS) -> None:
    until = time.monotonic() + TIMEOUT_SECONDS
    while not is_so():
        if time.monotonic() > until:
            raise Failure(f"after {TIMEOUT_SECONDS} s, {complaint()}")
        time.sleep(pause)


def rendered(output: str) -> str:
    """Returns the text that a terminal shows for this output. The REPL redraws its line."""
    lines, column = [""], 0
    for count, control, character in CONTROL.findall(output):
        if character == "\n":
            lines.append("")
        elif character == "\r":
            column = 0
        elif character:
            lines[-1] = lines[-1][:column].ljust(column) + character + lines[-1][column + 1 :]
            column += 1
        elif control == "K":
            lines[-1] = lines[-1][:column]
        elif control == "C":
            column += int(count or 1)
    return "\n".join(lines)


def stream(line: str) -> str:
    """Names the source of a line. Changes from `:watch` and an agent's log come in no fixed order with other lines."""
    found = re.match(r"%(?= \d+ )|\[info\]|\[warning\]", line)
    return found[0] if found else ""


class Terminal:
    """An interactive shell on a pseudoterminal."""

    def __init__(self, folder: Path, machine: str, is_host: bool) -> None:
        home, programs = folder / machine, folder / "bin"
        self.home, self.output = home, b""
        self.master, slave = os.openpty()
        fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("4H", 50, 2000, 0, 0))
        home.mkdir(exist_ok=True)
        variables = {"HOME": str(home), "PATH": f"{programs}:{os.environ['PATH']}", "LANG": "C.UTF-8"}
        variables |= {"TERM": "xterm", "NO_COLOR": "1", "PS1": "[exit $?]$ ", "PS2": ""}
        variables |= {"SYNOD_ELECTION_TIMEOUT": ELECTION_TIMEOUT}
        wrapper = ["unshare", "--net"] if is_host else []
        shell = [*wrapper, "setsid", "--ctty", "bash", "--norc", "--noediting", "+o", "history", "-i"]
        self.shell = subprocess.Popen(shell, stdin=slave, stdout=slave, stderr=slave, cwd=home, env=variables)
        os.close(slave)
        self.wait_for_prompt()

    def screen(self) -> str:
        """Returns what has appeared since the last command was begun, with the command itself."""
        while select.select([self.master], [], [], 0)[0]:
            try:
                self.output += os.read(self.master, 1 << 16)
            except OSError as error:
                raise Failure(f"the shell has ended:\n{self.output.decode(errors='replace')}") from error
        return rendered(self.output.decode(errors="replace")).replace(str(self.home), "/home/me")

    def status(self) -> int | None:
        """Returns the exit status of the last command, if it has ended."""
        found = SHELL_PROMPT.search(self.screen())
        return int(found[1]) if found else None

    def wait_for_prompt(self) -> None:
        wait_for(lambda: self.status() is not None, lambda: f"this has not ended:\n{self.screen()}")

    def reads_keys(self) -> bool:
        return not termios.tcgetattr(self.master)[3] & termios.ICANON

    def press(self, keys: str) -> None:
        os.write(self.master, keys.encode())

    def begin(self, command: str) -> None:
        self.wait_for_prompt()
        self.output = b""
        self.press(f"{command}\n")

    def printed(self, command: str) -> list[str]:
        """Returns the lines after the echo of the command."""
        return SHELL_PROMPT.sub("", self.screen()).splitlines()[command.count("\n") + 1 :]


def connect_to_router(host: Terminal, subnet: str) -> None:
    link = f"to{host.shell.pid}"
    outside = f"""link add {link} type veth peer name eth0 netns {host.shell.pid}
        address add {subnet}.254/24 dev {link}
        link set {link} up"""
    inside = f"""link set lo up
        address add {subnet}.1/24 dev eth0
        link set eth0 up
        route add default via {subnet}.254"""
    for wrapper, commands in ([], outside), (["nsenter", "--net", "--target", str(host.shell.pid)], inside):
        subprocess.run([*wrapper, "ip", "-batch", "-"], input=commands, text=True, check=True)
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1")


def node_status(path: Path) -> Any:
    """Returns the status of the node with this control socket, or `None` if it does not run."""
    connection = http.client.HTTPConnection("synod")
    with socket.socket(socket.AF_UNIX) as connection.sock:
        try:
            connection.sock.settimeout(TIMEOUT_SECONDS)
            connection.sock.connect(str(path))
            connection.request("GET", "/v1/status")
            return json.load(connection.getresponse())
        except (ConnectionError, FileNotFoundError, http.client.HTTPException):
            return None


def statuses(folder: Path) -> list[Any]:
    """Returns the status of each node that runs."""
    sockets = [Path(parent, "control.sock") for parent, _, names in os.walk(folder) if "control.sock" in names]
    return list(filter(None, map(node_status, sockets)))


def check_fallbacks(folder: Path) -> None:
    """The tutorials' handlers and goals are ordinary ones, so the evaluator has to run them without Scryer."""
    for status in statuses(folder):
        for agent in status["agents"]:
            if fallbacks := agent.get("fallbacks"):
                raise Failure(f"before this command, the agent {agent['name']} has fallen back to Scryer: {fallbacks}")


def backlog(folder: Path) -> list[str]:
    """Returns what the nodes have yet to do. They finish it in the time that a reader takes to type a command."""
    work = []
    indexes: dict[str, int] = {}
    for status in statuses(folder):
        for agent in status["agents"]:
            if agent.get("lag") and agent["state"] not in ("standby", "stopped"):
                work.append(f"the agent {agent['name']} has events to handle")
        for space in status["spaces"]:
            if indexes.setdefault(space["id"], space["index"]) != space["index"]:
                work.append(f"the replicas of {space['name']} differ")
    return work


@dataclass
class Reader:
    """Follows the page."""

    folder: Path
    line: int = 0
    commands: int = 0
    place: str = "terminal 1"
    terminals: dict[str, Terminal] = field(default_factory=dict)
    preparation: list[Step] = field(default_factory=list)
    masks: list[tuple[str, str]] = field(default_factory=MASKS.copy)
    # Words in the page's commands, and what a reader copies from earlier output in their place.
    copied: dict[str, str] = field(default_factory=dict)

    def follow(self, page: str) -> None:
        note = None
        for block in blocks(page):
            self.line = block.line
            if block.language == "test":
                for instruction in block.lines:
                    if not self.obey(instruction):
                        if note:
                            raise Failure(f"`{note}` is not followed by a block")
                        note = instruction
            else:
                self.read(block, note)
                note = None
        if note:
            raise Failure(f"`{note}` is not followed by a block")
        if not self.commands:
            raise Failure("the page has no commands")

    def obey(self, instruction: str) -> bool:
        """Returns false for an instruction that is about the next block."""
        if re.fullmatch(r"terminal \d", instruction) or instruction in SUBNETS:
            self.place = instruction
        elif instruction == "indexes vary":
            self.masks += INDEX_MASKS
        elif instruction.startswith("copy "):
            shutil.copy(self.folder / "me" / instruction.removeprefix("copy "), self.terminal().home)
        elif instruction == "Ctrl-C":
            terminal = self.terminal()
            if terminal.status() is not None:
                raise Failure(f"nothing runs in {self.place}:\n{terminal.screen()}")
            terminal.press("\x03")
            terminal.wait_for_prompt()
        else:
            return False
        return True

    def read(self, block: Block, note: str | None) -> None:
        if note == "each terminal":
            if self.terminals:
                raise Failure("`each terminal` must precede all other commands")
            self.preparation = block.steps()
            self.terminal()
        elif note and note.startswith("excerpt of "):
            self.check_excerpt(block, note.removeprefix("excerpt of "))
        elif note == "repeat":
            self.repeat(block.steps())
        elif note is None:
            for step in block.steps():
                self.run(step)
        else:
            raise Failure(f"`{note}` is not an instruction for this test")

    def repeat(self, steps: list[Step]) -> None:
        before, failures = self.commands, []

        def attempt() -> bool:
            self.commands = before
            try:
                for step in steps:
                    self.run(step)
            except Failure as failure:
                failures.append(str(failure))
                return False
            return True

        # The first failure can be the cause of the later ones.
        wait_for(attempt, lambda: f"{failures[-1]}\n\nAt the first attempt, {failures[0]}", REPEAT_SECONDS)

    def check_excerpt(self, block: Block, name: str) -> None:
        def code(lines: list[str]) -> Iterator[str]:
            return filter(None, (line.split("%")[0].rstrip() for line in lines))

        path = Path(f"/proc/{self.terminal().shell.pid}/cwd", name)
        if not path.exists():
            raise Failure(f"there is no {name}")
        rest = code(path.read_text("utf-8").splitlines())
        for line in code(block.lines):
            if line not in rest:
                raise Failure(f"{name} does not have this line, or not in this order:\n{line}")

    def terminal(self) -> Terminal:
        if self.place in self.terminals:
            return self.terminals[self.place]
        if self.place in SUBNETS:
            if Path("/proc/self/uid_map").read_text().split()[2] == "1":
                raise NeedsRoot
            self.terminals[self.place] = Terminal(self.folder, self.place.replace(" ", ""), is_host=True)
            connect_to_router(self.terminals[self.place], SUBNETS[self.place])
        else:
            self.terminals[self.place] = Terminal(self.folder, "me", is_host=False)
            for step in self.preparation:
                self.run(step)
        return self.terminals[self.place]

    def run(self, step: Step) -> None:
        terminal = self.terminal()
        self.line = step.line
        self.commands += 1
        command = re.sub(r"\w+", lambda word: self.copied.get(word[0], word[0]), step.command)
        shown = step.shown or []
        wait_for(lambda: not backlog(self.folder), lambda: " and ".join(backlog(self.folder)))
        check_fallbacks(self.folder)

        if FOREGROUND.match(command):
            terminal.begin(command)
            self.wait_until_shown(command, shown)
            return
        if command == "synod repl":
            self.converse(command, shown)
        else:
            terminal.begin(command)
            terminal.wait_for_prompt()
            if step.shown is not None and (difference := self.difference(command, shown, terminal.printed(command))):
                raise Failure(difference)
        printed = "\n".join(terminal.printed(command))
        if terminal.status() != 0 and not shown:
            raise Failure(f"`{command}` exits with {terminal.status()}:\n{printed}")
        self.copied.update(zip(PROCESS.findall("\n".join(shown)), PROCESS.findall(printed), strict=False))
        if placement := PLACEMENT.search(printed):
            self.copied["NODE"] = placement[1]
        if command.startswith("synod space ticket "):
            self.copied["TICKET"] = printed.split()[0]

    def converse(self, command: str, shown: list[str]) -> None:
        """Types the goals of a REPL session, and `;` for further answers, each when all before it has appeared."""
        terminal = self.terminal()

        def answer(before: list[str], keys: str) -> None:
            self.wait_until_shown(command, before)
            wait_for(terminal.reads_keys, lambda: f"the REPL reads no keys:\n{terminal.screen()}")
            terminal.press(keys)

        terminal.begin(command)
        for count, line in enumerate(shown):
            if found := REPL_INPUT.fullmatch(line):
                answer([*shown[:count], found[1]], f"{found[2]}\r")
            elif line.startswith(";"):
                answer(shown[:count], ";")
        answer([*shown, "?- "], "\x04")
        terminal.wait_for_prompt()
        if terminal.status() != 0:
            raise Failure(f"the REPL exits with {terminal.status()}:\n{terminal.screen()}")

    def wait_until_shown(self, command: str, shown: list[str]) -> None:
        """Waits for the output of a command that keeps running."""
        terminal = self.terminal()

        def difference() -> str:
            return self.difference(command, shown, terminal.printed(command))

        wait_for(lambda: not difference() or terminal.status() is not None, difference)
        if terminal.status() is not None:
            raise Failure(f"`{command}` has ended with {terminal.status()}:\n{terminal.screen()}")

    def masked(self, line: str) -> str:
        for pattern, replacement in self.masks:
            line = re.sub(pattern, replacement, line)
        # The width of a table's columns depends on what is masked.
        return re.sub(r"(?<=\S)  +", "  ", line).rstrip()

    def difference(self, command: str, shown: list[str], printed: list[str]) -> str:
        """Returns a report, or nothing if the output is as the page shows it."""
        shown, aligned = sorted(shown, key=stream), sorted(printed, key=stream)
        for number, (wanted, line) in enumerate(zip(shown, aligned, strict=False)):
            if re.fullmatch(re.escape(self.masked(wanted)).replace("…", r"\S+"), self.masked(line)):
                aligned[number] = wanted
        if aligned == shown:
            return ""
        lines = difflib.unified_diff(shown, aligned, "the page", "the output", n=len(shown), lineterm="")
        return "\n".join([f"`{command}` does not print what the page shows:", *lines])


def inside(folder: Path, page: Path) -> int:
    socket.sethostname("myhost")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    reader = Reader(folder)
    try:
        reader.follow(page.read_text("utf-8"))
    except NeedsRoot:
        print(f"{page}:{reader.line}: skipped from here on: two hosts need root", file=sys.stderr)
        return EXIT_NEEDS_ROOT
    except Failure as failure:
        print(f"{page}:{reader.line}: in {reader.place}: {failure}", file=sys.stderr)
        for place, terminal in reader.terminals.items():
            if place != reader.place:
                print(f"\nThe last command in {place}:\n{terminal.screen()}", file=sys.stderr)
        return 1
    print(f"{page.name}: {reader.commands} commands work as shown")
    return 0


def outside(synod: Path) -> int:
    """Runs this script again in namespaces. The kernel ends all their processes when the first one ends."""
    for program in str(synod), "bash", "curl", "ip", "nsenter", "setpriv", "setsid", "unshare":
        if not shutil.which(program):
            sys.exit(f"tests/tutorial.py: there is no program {program}")
    unshare = ["unshare", "--net", "--uts", "--pid", "--mount-proc", "--kill-child"]
    if subprocess.run([*unshare, "true"], stderr=subprocess.DEVNULL, check=False).returncode != 0:
        unshare += ["--user", "--map-root-user"]
        if subprocess.run([*unshare, "true"], check=False).returncode != 0:
            print("tests/tutorial.py: skipped: this user may make no namespaces", file=sys.stderr)
            return EXIT_NEEDS_ROOT
    # The shell is the first process, and reaps the daemons that end.
    first = ["sh", "-c", '"$@"; exit $?', "sh", sys.executable, *sys.argv]
    with tempfile.TemporaryDirectory(prefix="synod-") as name:
        folder = Path(name).resolve()
        (folder / "bin").mkdir()
        (folder / "bin/synod").symlink_to(synod)
        command = ["setpriv", "--pdeathsig", "KILL", *unshare, *first]
        return subprocess.run(command, env=os.environ | {INSIDE: str(folder)}, check=False).returncode


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit("usage: tests/tutorial.py PATH_OF_SYNOD [PAGE]")
    if INSIDE in os.environ:
        sys.exit(inside(Path(os.environ[INSIDE]), Path(sys.argv[2]) if sys.argv[2:] else PAGE))
    sys.exit(outside(Path(sys.argv[1]).resolve()))
