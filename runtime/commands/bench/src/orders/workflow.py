"""The service of examples/orders.pl as a workflow of DBOS: python workflow.py JOB BOOKS.

Where there is a choice, it takes what is cheaper for DBOS. Workflows start in the process, without a queue or an API.
A transaction is one idempotent statement in a plain step, which costs less than a datasource of DBOS.
The deadline is a recorded time, and no second workflow that sleeps.
There are no running totals, which would be a hot row, and no daily report.
"""

import asyncio
import json
import logging
import multiprocessing
import os
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from importlib.metadata import version
from pathlib import Path
from threading import Barrier, Thread
from typing import Any
from urllib.parse import quote

import aiohttp
import asyncpg
import psycopg
import uvloop
from dbos import DBOS, SetWorkflowID

JOB: dict[str, Any] = json.loads(Path(sys.argv[1]).read_text())
DATABASE = f"postgresql://postgres@/postgres?host={quote(JOB['socket'])}"
PROCESSES: int = min(JOB["processes"], JOB["in_flight"])
# As in examples/orders.pl.
TIMEOUT, FIRST_PAUSE, MAX_PAUSE = 2, 0.1, 30

TABLES = """
    CREATE TABLE items (item int PRIMARY KEY, price int, stock bigint CHECK (stock >= 0));
    CREATE TABLE orders (id bigint PRIMARY KEY, item int, count int, cents int, state text)"""
RESERVE = """
    WITH priced AS (SELECT price * $3 AS cents FROM items WHERE item = $2),
    placed AS (INSERT INTO orders SELECT $1, $2, $3, cents, 'open' FROM priced ON CONFLICT DO NOTHING RETURNING count),
    taken AS (UPDATE items SET stock = stock - placed.count FROM placed WHERE item = $2)
    SELECT cents FROM priced"""
PAY = "UPDATE orders SET state = 'paid' WHERE id = $1"
CANCEL = """
    WITH ended AS (UPDATE orders SET state = 'cancelled' WHERE id = $1 AND state = 'open' RETURNING item, count)
    UPDATE items SET stock = stock + ended.count FROM ended WHERE items.item = ended.item"""

# An order's number, when it was placed, and when it had ended.
Times = list[tuple[int, float, float]]

# Each process has its own.
database: asyncpg.Pool
http: aiohttp.ClientSession
ready: Barrier

retried = DBOS.step(
    retries_allowed=True, max_attempts=sys.maxsize, interval_seconds=FIRST_PAUSE, max_interval_seconds=MAX_PAUSE
)


async def reserve(number: int, item: int, count: int) -> tuple[int, float]:
    return await database.fetchval(RESERVE, number, item, count), time.time() + JOB["deadline"]


async def settle(number: int, is_paid: bool) -> None:
    await database.execute(PAY if is_paid else CANCEL, number)


async def post(verb: str, body: dict[str, int], seconds: float, refusal: int) -> bool:
    """Returns whether the provider has done it, and raises if that is not known."""
    headers = {"Idempotency-Key": f"{DBOS.workflow_id}-{verb}"}
    timeout = aiohttp.ClientTimeout(total=seconds)
    async with http.post(f"{JOB['url']}/{verb}", json=body, headers=headers, timeout=timeout) as response:
        await response.read()
        if response.status not in (200, refusal):
            raise ConnectionError(response.status)
        return bool(response.status == 200)


async def charge(number: int, cents: int, due: float) -> bool | None:
    left = due - time.time()
    return await post("charge", {"order": number, "cents": cents}, min(TIMEOUT, left), 402) if left > 0 else None


async def void(number: int) -> bool:
    return await post("void", {"order": number}, TIMEOUT, 409)


reserve_step, settle_step = DBOS.step()(reserve), DBOS.step()(settle)
charge_step, void_step = retried(charge), retried(void)


async def order(number: int, item: int, count: int) -> None:
    cents, due = await reserve_step(number, item, count)
    is_paid = await charge_step(number, cents, due)
    if is_paid is None:
        is_paid = not await void_step(number)
    await settle_step(number, is_paid)


order_workflow = DBOS.workflow()(order)


async def customer(numbers: Iterator[int], times: Times) -> None:
    for number in numbers:
        placed = time.time()
        with SetWorkflowID(f"order-{number}"):
            await order_workflow(number, *JOB["orders"][number])
        times.append((number, placed, time.time()))


async def launch(process: int) -> None:
    global database
    pool = {"pool_size": JOB["pool"], "max_overflow": 0, "pool_timeout": 600, "pool_pre_ping": False}
    database = await asyncpg.create_pool(DATABASE, min_size=JOB["pool"], max_size=JOB["pool"])
    DBOS(
        config={
            "name": "orders",
            "system_database_url": DATABASE,
            "executor_id": str(process),
            "sys_db_pool_size": JOB["pool"],
            "db_engine_kwargs": pool,
            # More threads than connections would only contend for the interpreter.
            "max_executor_threads": JOB["pool"],
            "enable_otlp": False,
            "log_level": "ERROR",
        }
    )
    DBOS.launch()


async def serve(process: int) -> Times:
    global http
    # In turns, since the first creates the tables of DBOS. Then all begin together.
    for turn in range(PROCESSES):
        if turn == process:
            await launch(process)
        ready.wait(timeout=120)
    numbers = iter(range(process, len(JOB["orders"]), PROCESSES))
    times: Times = []
    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)) as http:
        await asyncio.gather(*(customer(numbers, times) for _ in range(process, JOB["in_flight"], PROCESSES)))
    await database.close()
    DBOS.destroy()
    return times


def end_with_parent() -> None:
    """A bench that is interrupted kills only the first process."""
    if parent := multiprocessing.parent_process():
        parent.join()
        os._exit(1)


def prepare(barrier: Barrier) -> None:
    global ready
    ready = barrier
    # uvloop prints a traceback when a request times out during its TLS handshake.
    logging.getLogger("asyncio").setLevel(logging.CRITICAL)
    Thread(target=end_with_parent, daemon=True).start()


def work(process: int) -> Times:
    return list(uvloop.run(serve(process)))


def main() -> None:
    with psycopg.connect(DATABASE, autocommit=True) as sql:
        sql.execute(TABLES)
        sql.cursor().executemany("INSERT INTO items VALUES (%s, %s, %s)", JOB["items"])
        spawn = multiprocessing.get_context("spawn")
        with ProcessPoolExecutor(PROCESSES, spawn, prepare, (spawn.Barrier(PROCESSES),)) as workers:
            times = sorted(row for rows in workers.map(work, range(PROCESSES)) for row in rows)
        names = ["server_version", "fsync", "synchronous_commit", "shared_buffers"]
        server = ", ".join(f"{name} {sql.execute(f'SHOW {name}').fetchall()[0][0]}" for name in names)
        books = [
            (
                f"dbos {version('dbos')}, Python {sys.version.split()[0]}, {PROCESSES} processes with uvloop, aiohttp"
                f" and two pools of {JOB['pool']} connections; async workflows without a queue; SQL by asyncpg in steps;"
                f" one PostgreSQL on a Unix socket: {server}"
            ),
            [placed for _, placed, _ in times],
            sorted(ended for _, _, ended in times),
            sql.execute("SELECT id, state FROM orders ORDER BY id").fetchall(),
            sql.execute("SELECT item, stock FROM items ORDER BY item").fetchall(),
            sql.execute("SELECT coalesce(sum(cents), 0) FROM orders WHERE state = 'paid'").fetchall()[0][0],
        ]
    Path(sys.argv[2]).write_text(json.dumps(books))


if __name__ == "__main__":
    main()
