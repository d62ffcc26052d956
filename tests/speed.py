#!/usr/bin/env python3
"""Times what users do with several commands: a replay, a rebuild, a restore, and datagrams into the log.

    sudo tests/speed.py target/release/synod [replay|rebuild|restore|ordered]...        all unless told
"""

import http.client
import json
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from itertools import count
from pathlib import Path

from hosts import Host, wait_for

KEYS = 10_000
REPLAYED = 150_000
REBUILT = 1_000_000
RESTORED = 1_000_000
SENDING_SECONDS = 5
PINGS_A_SECOND = 100

PROGRAM = """
:- use_module(library(synod)).
:- replicated([sum/2, pong/1, item/2]).
on(event(_, _, add(K, N))) :- ( retract(sum(K, S0)) -> true ; S0 = 0 ), S is S0+N, assertz(sum(K, S)).
on(event(_, _, ping(N))) :- ( retract(pong(_)) -> true ; true ), assertz(pong(N)).
"""

SENDER = f"""
import socket, time
sender, until = socket.socket(socket.AF_INET, socket.SOCK_DGRAM), time.monotonic() + {SENDING_SECONDS}
while time.monotonic() < until:
    sender.sendto(b"x" * 100, ("239.0.0.2", 20005))
"""


class Control(http.client.HTTPConnection):
    """A connection to the control socket of a host's node."""

    def __init__(self, host: Host) -> None:
        super().__init__("synod")
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.connect(str(host.data / "control.sock"))

    def ask(self, path: str, body: object = None) -> http.client.HTTPResponse:
        self.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body))
        return self.getresponse()


def seconds(work: Callable[[], object]) -> float:
    started = time.monotonic()
    work()
    return time.monotonic() - started


def agent_after(events: int, host: Host, folder: Path) -> str:
    """Starts a node whose agent handles so many events. Returns its program."""
    program = folder / "sums.pl"
    program.write_text(PROGRAM)
    host.up()
    host.synod("run", "--detach", "--max-time", "100s", str(program))
    (folder / "events").write_text("".join(f"add({n % KEYS},7)\n" for n in range(events)) + "ping(0)\n")
    host.synod("broadcast", "--lines", str(folder / "events"))
    wait_for("the events to be handled", lambda: host.succeeds("facts", "pong(0)"))
    return str(program)


def replay(new_host: Callable[[str], Host], folder: Path) -> None:
    host = new_host("a")
    program = agent_after(REPLAYED, host, folder)
    host.synod("down")
    print(f"replay through handlers: {REPLAYED / seconds(lambda: host.synod('replay', '--agent', program)):,.0f} events/s")


def rebuild(new_host: Callable[[str], Host], folder: Path) -> None:
    host = new_host("a")
    program = agent_after(REBUILT, host, folder)
    writer, changes, numbers = Control(host), Control(host).ask("/v1/changes?predicate=pong/1"), count(1)

    def ping() -> float:
        time.sleep(1 / PINGS_A_SECOND)
        number, started = next(numbers), time.monotonic()
        writer.ask("/v1/broadcast", {"term": f"ping({number})"}).read()
        next(line for line in changes if f"pong({number})".encode() in line)
        return (time.monotonic() - started) * 1000

    alone = statistics.median(ping() for _ in range(3 * PINGS_A_SECOND))
    started, beside = time.monotonic(), []
    rebuilding = subprocess.Popen([*host.program, "rebuild", "sums", program], stdout=subprocess.DEVNULL)
    while rebuilding.poll() is None:
        beside.append(ping())
    if rebuilding.returncode != 0:
        sys.exit("the rebuild failed")
    print(f"rebuild: {REBUILT / (time.monotonic() - started):,.0f} events/s")
    print(f"an event of the old program until its write is told, p50: {statistics.median(beside):.2f} ms")
    print(f"floor: without a rebuild: {alone:.2f} ms")


def restore(new_host: Callable[[str], Host], folder: Path) -> None:
    old, new, backup = new_host("a"), new_host("b"), str(folder / "backup.synod")
    agent_after(0, old, folder)
    for first in range(0, RESTORED, KEYS):
        old.synod("transact", f"between({first}, {first + KEYS - 1}, K), assertz(item(K, K)), fail ; true")
    old.synod("backup", backup)
    old.synod("down")
    restored = seconds(lambda: new.synod("restore", backup))
    started = seconds(new.up)
    answered = seconds(lambda: wait_for("the facts", lambda: new.succeeds("facts", f"item({RESTORED - 1}, _)")))
    print(f"restore: {restored:.2f} s, until a node answers: {restored + started + answered:.2f} s")


def ordered(new_host: Callable[[str], Host], _folder: Path) -> None:
    switch, hosts = new_host("s"), [new_host(name) for name in "abc"]
    switch.ip("link add switch up type bridge")
    for number, host in enumerate(hosts, 1):
        host.ip(f"link add eth up type veth peer name {host.name}0 netns {switch.namespace}")
        switch.ip(f"link set {host.name}0 master switch up")
        host.ip(f"addr add 10.79.0.{number}/24 dev eth")
        host.ip("route add default dev eth")
        host.up()
    hosts[0].synod("space", "create", "plant")
    for host in hosts[1:]:
        host.synod("space", "join", hosts[0].synod("space", "ticket"))
    for host in hosts:
        host.synod("tunnel", "add", "t", "--group", "239.0.0.2", "--port", "20005", "--order", "plant")

    for senders in hosts, hosts[:1]:
        controls = [Control(host) for host in senders]

        def counted(what: str) -> int:
            return sum(json.load(control.ask("/v1/tunnels"))[0]["order"][what] for control in controls)

        before, started = counted("datagrams"), time.monotonic()
        sending = [subprocess.Popen([*host.inside, sys.executable, "-c", SENDER]) for host in senders]
        if any([sender.wait() for sender in sending]):
            sys.exit("a sender failed")
        wait_for("the datagrams", lambda: counted("waiting") == 0)
        rate = (counted("datagrams") - before) / (time.monotonic() - started)
        print(f"ordered, sent from {len(senders)} of 3 hosts at full speed: {rate:,.0f} datagrams/s")


def main() -> None:
    parts = {part.__name__: part for part in (replay, rebuild, restore, ordered)}
    if len(sys.argv) < 2 or not set(sys.argv[2:]) <= set(parts) or os.geteuid() != 0:
        sys.exit(__doc__)
    binary = str(Path(sys.argv[1]).resolve())
    for name in sys.argv[2:] or parts:
        with ExitStack() as stack:
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            parts[name](lambda host: Host(stack, binary, folder, host), folder)


if __name__ == "__main__":
    main()
