"""Writes movements of money, and what a bank's facts have to be after them.

python3 accounts.py FOLDER
"""

import random
import sys
from pathlib import Path

MOVEMENTS = 50_000
HALF = MOVEMENTS // 2
ACCOUNTS = 100


def facts(movements: list[tuple[int, int]], fee: int) -> list[str]:
    """Returns the accounts, in which each withdrawal costs a fee."""
    sums: dict[int, int] = {}
    for who, amount in movements:
        sums[who] = sums.get(who, 0) + amount - (fee if amount < 0 else 0)
    return [f"account({who},{amount})." for who, amount in sums.items()]


def trails(movements: list[tuple[int, int]]) -> list[str]:
    """Returns a number for each account that depends on the order of its movements."""
    trail: dict[int, int] = {}
    for who, amount in movements:
        trail[who] = (trail.get(who, 0) * 31 + amount) % 1_000_003
    return [f"trail({who},{number})." for who, number in trail.items()]


def main(folder: Path) -> None:
    """Writes two halves of the movements, and the facts after the first one and after both."""
    chance = random.Random(7)
    movements: list[tuple[int, int]] = []
    for _ in range(MOVEMENTS):
        amount = chance.randint(1, 1000)
        is_withdrawal = chance.random() < 0.01
        movements.append((chance.randrange(ACCOUNTS), -amount if is_withdrawal else amount))
    for name, part in (("first", movements[:HALF]), ("second", movements[HALF:])):
        lines = ["Who,Amount", *(f"{who},{amount}" for who, amount in part)]
        (folder / f"{name}.csv").write_text("\n".join(lines) + "\n", encoding="utf-8")
    mended = facts(movements[:HALF], fee=0)
    # The first withdrawals were dead letters. A rebuild handles them where they were retried:
    # after the deposits of that half.
    handled = sorted(movements[:HALF], key=lambda movement: movement[1] < 0) + movements[HALF:]
    rebuilt = facts(movements, fee=1) + trails(handled)
    for name, expected in (("mended", mended), ("rebuilt", rebuilt)):
        (folder / name).write_text("\n".join(sorted(expected)) + "\n", encoding="utf-8")
    print(sum(1 for _, amount in movements[:HALF] if amount < 0))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
