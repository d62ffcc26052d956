#!/usr/bin/env python3
"""Checks that memory and descriptors stay flat while two nodes with all capabilities handle events.

    sudo tests/soak.py target/release/synod [EVENTS [ENGINE]]        10,000,000 on scryer unless told

On the engine swi, each event brings an atom that no earlier one had, and its handler stores another.

The events come in rounds, and each round also uses every capability. The script prints what the nodes and their engines
hold after each. Its exit status is 1 if the last quarter of the rounds needs more than the second, or if a count is wrong.
"""

import os
import statistics
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from hosts import Host, run, wait_for

ROUNDS = 40
KEYS = 10_000
DATAGRAMS = 200
# Allocators and snapshots make the figures waver by so much.
SPARE_SHARE, SPARE_MIB, SPARE_DESCRIPTORS = 0.1, 8, 8

PROGRAM = """
:- use_module(library(synod)).
:- replicated([sum/2, total/2, latest/1, person/2+subject(1)]).
on(event(_, _, add(K, Name))) :-
    atom_concat(seen_, Name, Seen), retractall(latest(_)), assertz(latest(Seen)),
    ( retract(sum(K, S0)) -> true ; S0 = 0 ), S is S0+1, assertz(sum(K, S)), count(events).
on(datagram(_, _)) :- count(datagrams).
count(What) :- ( retract(total(What, N0)) -> true ; N0 = 0 ), N is N0+1, assertz(total(What, N)).
"""

SENSOR = f"""
import socket
sensor = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
for _ in range({DATAGRAMS}):
    sensor.sendto(b"reading", ("239.0.0.2", 20005))
"""

WEB = "127.0.0.1:7600"


def holdings(pid: int) -> tuple[float, int]:
    """Returns the anonymous memory, in MiB, and the descriptors of a process and its descendants."""
    process = Path(f"/proc/{pid}")
    try:
        fields = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
        own = int(fields.get("RssAnon", "0").split()[0]) / 1024, len(os.listdir(process / "fd"))
        children = [child for task in process.glob("task/*/children") for child in task.read_text().split()]
    except OSError:
        return 0, 0
    every = [own, *(holdings(int(child)) for child in children)]
    return sum(memory for memory, _ in every), sum(descriptors for _, descriptors in every)


def set_up(a: Host, b: Host, folder: Path, engine: str) -> str:
    """Connects the hosts and turns everything on. Returns a token for the web."""
    a.ip(f"link add eth type veth peer name eth netns {b.namespace}")
    for host, own, other in (a, 1, 2), (b, 2, 1):
        for change in f"addr add 10.79.0.{own}/24 dev eth", "link set eth up":
            host.ip(change)
        host.ip(f"route add default via 10.79.0.{other}")
    a.up("--web", WEB, "--gateway", "--introducer", "--relay")
    b.up("--peer", "/ip4/10.79.0.1/tcp/4001")
    a.synod("space", "create", "soak")
    b.synod("space", "join", a.synod("space", "ticket"))
    (folder / "sums.pl").write_text(PROGRAM)
    for host, address in (a, "10.10.10.1/24"), (b, "10.10.10.2/24"):
        host.synod("space", "retain", "soak", "32MiB")
        host.synod("run", "--detach", "--engine", engine, str(folder / "sums.pl"))
        host.synod("tunnel", "add", "t", "--group", "239.0.0.2", "--port", "20005", "--order", "soak")
        host.synod("net", "add", "office", "--ip", address)
    wait_for("the private network", lambda: b.succeeds("net", "ping", "a"))
    token = a.synod("web", "token", "--role", "write")
    a.start("--node", f"http://{WEB}", "--token", token, "query", "--live", "total(What, N)")
    b.start("group", "watch", "soak")
    return token


def use_capabilities(a: Host, b: Host, folder: Path, token: str, number: int) -> None:
    run(*b.inside, sys.executable, "-c", SENSOR)
    b.synod("net", "ping", "a")
    a.synod("group", "join", "soak")
    a.synod("group", "part", "soak")
    (folder / "file").write_bytes(os.urandom(1 << 20))
    a.synod("file", "share", str(folder / "file"), "--name", f"file{number}")
    b.synod("file", "get", f"file{number}", "--out", str(folder / "copy"), "--force")
    for host in a, b:
        host.synod("file", "rm", f"file{number}")
    a.synod("transact", f"assertz(person(p{number}, secret))")
    a.synod("forget", f"p{number}")
    a.synod("backup", str(folder / "backup.synod"))
    b.synod("query", "--agent", "sums", "sum(0, _)")
    curl = [*a.inside, "curl", "--silent", "--fail", "--header", f"Authorization: Bearer {token}"]
    run(*curl, f"http://{WEB}/metrics")
    run(*curl, f"http://{WEB}/pengine/create", "--json", '{"ask": "sum(0, N)", "format": "json"}')


def is_flat(name: str, samples: list[tuple[float, int]]) -> bool:
    quarter = len(samples) // 4
    early, late = samples[quarter : 2 * quarter], samples[-quarter:]
    memory = [statistics.median(sample[0] for sample in part) for part in (early, late)]
    descriptors = [statistics.median(sample[1] for sample in part) for part in (early, late)]
    print(f"{name}: {memory[0]:.0f} to {memory[1]:.0f} MiB, {descriptors[0]:.0f} to {descriptors[1]:.0f} descriptors")
    return memory[1] <= memory[0] * (1 + SPARE_SHARE) + SPARE_MIB and descriptors[1] <= descriptors[0] + SPARE_DESCRIPTORS


def main() -> int:
    if len(sys.argv) not in (2, 3, 4) or os.geteuid() != 0:
        sys.exit(__doc__)
    binary = str(Path(sys.argv[1]).resolve())
    each = (int(sys.argv[2]) if len(sys.argv) > 2 else 10_000_000) // ROUNDS
    engine = sys.argv[3] if len(sys.argv) > 3 else "scryer"
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        a, b = hosts = [Host(stack, binary, folder, name) for name in "ab"]
        token = set_up(a, b, folder, engine)
        samples: dict[str, list[tuple[float, int]]] = {host.name: [] for host in hosts}
        for number in range(1, ROUNDS + 1):
            # Scryer never frees an atom.
            names = (f"e{number}_{n}" if engine == "swi" else "same" for n in range(each))
            (folder / "events").write_text("".join(f"add({n % KEYS}, {name})\n" for n, name in enumerate(names)))
            hosts[number % 2].synod("broadcast", "--lines", str(folder / "events"))
            # Each look starts a process, which competes with the handler.
            wait_for("the events to be handled", lambda: b.succeeds("facts", f"total(events, {number * each})"), pause=1)
            use_capabilities(a, b, folder, token, number)
            wait_for("the datagrams", lambda: b.succeeds("facts", f"total(datagrams, {number * DATAGRAMS})"))
            line = f"{number * each:>10} events"
            for host in hosts:
                memory, descriptors = holdings(host.pid)
                samples[host.name].append((memory, descriptors))
                line += f"   {host.name}: {memory:4.0f} MiB {descriptors:3} descriptors"
            print(line, flush=True)
        return 0 if all([is_flat(name, held) for name, held in samples.items()]) else 1


if __name__ == "__main__":
    sys.exit(main())
