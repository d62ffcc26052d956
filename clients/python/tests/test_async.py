"""The client for asyncio. What both clients share is tested with the other one."""

import asyncio
import unittest

from support import eventually, LIMIT, NodeTest, Proxy, TOKEN, URL

import synod


class Async(NodeTest, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        self.node = synod.AsyncClient(URL, TOKEN, timeout=LIMIT)
        self.addCleanup(self.node.close)
        # These tests turn on what makes many tasks slow.
        asyncio.get_running_loop().set_debug(False)

    async def test_reads_and_writes(self) -> None:
        name = self.account(10)
        done = await self.node.broadcast("deposit(Name, 5)", Name=name)
        eventually(lambda: self.balance(name) == 15, f"the deposit at {done.index}")
        answers = [answer async for answer in self.node.query("account(Name, X)", Name=name)]
        self.assertEqual([answer["X"] for answer in answers], [15])
        self.assertFalse(await self.node.transact("transfer(Name, Name, 100)", Name=name))
        self.assertEqual(len(await self.node.facts(f"account({synod.quote(name)}, 15)")), 1)
        self.assertIn("node", await self.node.status())
        with self.assertRaises(synod.SynodError):
            await self.node.facts("account((")

    async def test_a_write_whose_answer_is_lost_happens_once(self) -> None:
        rich, poor = self.account(50), self.account()
        with Proxy() as proxy:
            async with synod.AsyncClient(proxy.url, TOKEN, timeout=LIMIT) as node:
                proxy.lose("/v1/transact", "answer")
                self.assertTrue(await node.transact("transfer(A, B, 30)", A=rich, B=poor))
        self.assertEqual((self.balance(rich), self.balance(poor)), (20, 30))

    async def test_many_writes_at_once_happen_once_each(self) -> None:
        name = self.account()
        writes = (self.node.broadcast("deposit(Name, 1)", Name=name) for _ in range(300))
        done = await asyncio.gather(*writes)
        self.assertEqual(len({each.index for each in done}), 300)
        eventually(lambda: self.balance(name) == 300, "all deposits")
        self.assertEqual(self.deposits(name), 300)

    async def test_writes_keep_their_order_if_one_is_sent_again(self) -> None:
        rich, poor = self.account(50), self.account()
        with Proxy() as proxy:
            async with synod.AsyncClient(proxy.url, TOKEN, timeout=LIMIT) as node:
                proxy.lose("/v1/transact", "request")
                done = await asyncio.gather(
                    node.transact("transfer(A, B, 30)", A=rich, B=poor),
                    node.transact("transfer(B, A, 10)", A=rich, B=poor),
                    node.broadcast("deposit(B, 1)", B=poor),
                )
        self.assertTrue(done[0] and done[1])
        indexes = [each.index for each in done]
        self.assertEqual(indexes, sorted(indexes))

    async def test_a_stream_survives_that_waiting_is_given_up(self) -> None:
        name = self.account()
        async with self.node.live("account(Name, X)", Name=name) as changes:
            await changes.__anext__()
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(changes.__anext__(), 0.05)
            await self.node.broadcast("deposit(Name, 1)", Name=name)
            self.assertEqual((await changes.__anext__()).added[0]["X"], 1)

    async def test_messages_and_changes_come(self) -> None:
        name = self.account()
        async with (
            self.node.subscribe("python") as messages,
            self.node.changes("account/2") as changes,
        ):
            await self.node.publish("python", "hello")
            self.assertEqual((await messages.__anext__()).term, "hello")
            await self.node.broadcast("deposit(Name, 1)", Name=name)
            self.assertFalse((await changes.__anext__()).is_asserted)


if __name__ == "__main__":
    unittest.main()
