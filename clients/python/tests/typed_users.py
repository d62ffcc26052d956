"""Token functions that renew a JWT, fail, or turn to another user."""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import Callable

from support import TOKEN, URL, NodeTest, Proxy

import synod

FAILS = "a renewal that raises"


def in_turn(*given: str) -> Callable[[], str]:
    """Returns a token function that gives these in turn, and then the last one for ever."""
    tokens = list(given)

    def token() -> str:
        now = tokens.pop(0) if len(tokens) > 1 else tokens[0]
        if now == FAILS:
            raise ConnectionError("the issuer is away")
        return now

    return token


class Users(NodeTest):
    def setUp(self) -> None:
        super().setUp()
        user = str(uuid.uuid4())
        self.ada, self.renewed = self.jwt(user, 600_000), self.jwt(user, 900_000)
        self.bob = self.jwt(str(uuid.uuid4()), 600_000)

    def jwt(self, user: str, valid_ms: int) -> str:
        made = self.client.request("POST", "/v1/web/jwt", {"user": user, "valid_ms": valid_ms})
        return str(made["token"])

    def by(self, token: str | Callable[[], str], url: str = URL) -> synod.Client:
        client = synod.Client(url, token)
        self.addCleanup(client.close)
        return client

    def add_and_lose_the_answer(self, token: Callable[[], str]) -> None:
        with Proxy() as proxy:
            proxy.lose("/v1/rpc/bank/add_secret", "all")
            self.by(token, f"{proxy.url},{URL}").rpc("bank", "add_secret", {"text": "of ada"})

    def test_a_write_is_repeated_with_a_renewed_token_and_never_as_the_next_user(self) -> None:
        self.add_and_lose_the_answer(in_turn(self.ada, FAILS, self.renewed))
        with self.assertRaises(synod.OutcomeUnknown):
            self.add_and_lose_the_answer(in_turn(self.ada, self.bob))
        self.assertEqual(len(self.by(self.ada).rpc("bank", "secrets")), 2)
        self.assertEqual(self.by(self.bob).rpc("bank", "secrets"), [])

    def test_a_stream_outlasts_failed_renewals_and_ends_with_its_user(self) -> None:
        self.by(self.bob).rpc("bank", "add_secret", {"text": "of bob"})
        token = in_turn(self.ada, FAILS, f"{self.ada}x", self.renewed, self.bob)
        with Proxy() as proxy, self.by(token, proxy.url).live_rpc("bank", "secrets") as live:
            next(live)
            proxy.cut()
            errors = [next(live).error for _ in range(3)]
            self.assertEqual([it and it.code for it in errors], ["no_token", "unauthorized", None])
            proxy.cut()
            with self.assertRaises(synod.SynodError) as raised:
                next(live)
            self.assertEqual(raised.exception.code, "other_user")

    def test_a_write_that_waits_for_its_turn_stays_with_its_token(self) -> None:
        other = self.client.request("POST", "/v1/web/tokens", {"role": "write"})["token"]
        tokens = [TOKEN]

        async def run() -> None:
            async with synod.AsyncClient(URL, lambda: tokens[-1]) as client:
                writes = [asyncio.create_task(client.broadcast("nothing")) for _ in range(2)]
                await asyncio.sleep(0)
                tokens.append(other)
                ended = await asyncio.gather(*writes, return_exceptions=True)
                self.assertEqual([getattr(it, "code", it) for it in ended], ["other_user"] * 2)
                await client.broadcast("nothing")

        asyncio.run(run())
