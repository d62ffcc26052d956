"""Nodes in network namespaces, for the scripts that `tests/run` leaves out."""

import os
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

TIMEOUT_SECONDS = 300


def run(*command: str) -> str:
    """Runs a command that must succeed, and returns its output."""
    done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False)
    if done.returncode != 0:
        sys.exit(f"{' '.join(command)}: {done.stdout}{done.stderr}")
    return done.stdout.strip()


def wait_for(what: str, is_so: Callable[[], bool], pause: float = 0.02) -> None:
    until = time.monotonic() + TIMEOUT_SECONDS
    while not is_so():
        if time.monotonic() > until:
            sys.exit(f"waited too long for {what}")
        time.sleep(pause)


class Host:
    """A network namespace with a node."""

    def __init__(self, stack: ExitStack, binary: str, folder: Path, name: str) -> None:
        self.stack, self.name, self.namespace = stack, name, f"synod{os.getpid()}{name}"
        self.inside = ["ip", "netns", "exec", self.namespace]
        self.data = folder / name
        self.program = [*self.inside, "env", f"SYNOD_DATA={self.data}", binary]
        self.pid = 0
        run("ip", "netns", "add", self.namespace)
        stack.callback(run, "ip", "netns", "del", self.namespace)
        self.ip("link set lo up")

    def ip(self, arguments: str) -> None:
        run("ip", "-n", self.namespace, *arguments.split())

    def synod(self, *arguments: str) -> str:
        return run(*self.program, *arguments)

    def succeeds(self, *arguments: str) -> bool:
        return subprocess.run([*self.program, *arguments], capture_output=True, check=False).returncode == 0

    def start(self, *arguments: str) -> int:
        """Starts a command that runs until the end, and returns its process."""
        process = subprocess.Popen([*self.program, *arguments], stdout=subprocess.DEVNULL)
        self.stack.callback(process.wait)
        self.stack.callback(process.terminate)
        return process.pid

    def up(self, *options: str) -> None:
        self.pid = self.start("up", "--no-mdns", "--node", self.name, "--listen", "/ip4/0.0.0.0/tcp/4001", *options)
        wait_for(f"the node {self.name}", lambda: self.succeeds("status"))
