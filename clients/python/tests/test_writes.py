"""Writes, and that each happens once."""

import contextlib
import faulthandler
import os
import threading
import unittest

from support import eventually, LIMIT, NodeTest, Proxy, TOKEN

import synod
from synod.protocol.sessions import Session


class Writes(NodeTest):
    def test_a_transaction_happens_wholly_or_not(self) -> None:
        rich, poor = self.account(100), self.account()
        done = self.client.transact("transfer(A, B, 30)", A=rich, B=poor)
        self.assertTrue(done)
        self.assertFalse(self.client.transact("transfer(A, B, 1000)", A=rich, B=poor))
        self.assertEqual((self.balance(rich), self.balance(poor)), (70, 30))

    def test_a_transaction_returns_its_answer(self) -> None:
        name = self.account(100)
        done = self.client.transact("account(Name, X), transfer(Name, Name, 1)", Name=name)
        assert done.answer is not None
        self.assertEqual(done.answer["X"], 100)

    def test_a_sender_hears_the_reply_and_a_refusal_is_an_error(self) -> None:
        done = self.client.broadcast("echo(X)", X="a b", wait=True)
        self.assertEqual(done.reply, synod.Reply("replied", '"a b"', "a b", "bank"))
        with self.assertRaises(synod.EventError) as raised:
            self.client.broadcast("deny(7)", wait=20, agent="bank")
        self.assertEqual((raised.exception.reason, raised.exception.reply.value), ("refused", 7))

    def test_an_event_whose_answer_is_lost_happens_once(self) -> None:
        for lost in ("request", "answer"):
            with self.subTest(lost=lost), Proxy() as proxy:
                name = self.account()
                client = self.through(proxy)
                proxy.lose("/v1/broadcast", lost)
                done = client.broadcast("deposit(Name, 5)", Name=name)
                self.assertEqual(proxy.seen.count("/v1/broadcast"), 2)
                eventually(lambda: self.balance(name) == 5, f"the deposit at {done.index}")
                self.assertEqual(self.deposits(name), 1)

    def test_a_transaction_whose_answer_is_lost_happens_once(self) -> None:
        for lost in ("request", "answer"):
            with self.subTest(lost=lost), Proxy() as proxy:
                # There is too little for a second transfer, so that repeating the goal would fail.
                rich, poor = self.account(50), self.account()
                client = self.through(proxy)
                proxy.lose("/v1/transact", lost)
                self.assertTrue(client.transact("transfer(A, B, 30)", A=rich, B=poor))
                self.assertEqual(proxy.seen.count("/v1/transact"), 2)
                self.assertEqual((self.balance(rich), self.balance(poor)), (20, 30))

    def test_a_transaction_that_fails_when_it_is_sent_again_is_aborted(self) -> None:
        with Proxy() as proxy:
            rich, poor = self.account(), self.account()
            client = self.through(proxy)
            proxy.lose("/v1/transact", "request")
            self.assertFalse(client.transact("transfer(A, B, 30)", A=rich, B=poor))
            self.assertEqual(proxy.seen[-2:], ["/v1/transact", "/v1/abort"])

    def test_an_unknown_outcome_can_be_asked_for(self) -> None:
        name = self.account()
        with Proxy() as proxy:
            client = self.through(proxy, 0.5)
            client.broadcast("deposit(Name, 1)", Name=name)
            proxy.lose("/v1/broadcast", "all")
            with self.assertRaises(synod.OutcomeUnknown) as caught:
                client.broadcast("deposit(Name, 2)", Name=name)
            proxy.come_back()
            assert caught.exception.id is not None
            self.assertIsNotNone(client.outcome(caught.exception.id))
            self.assertIsNone(client.outcome(caught.exception.id + "9"))

    def test_a_write_goes_on_after_refusals_of_a_proxy(self) -> None:
        name = self.account()
        with Proxy() as proxy:
            client = self.through(proxy)
            client.broadcast("deposit(Name, 1)", Name=name, space="local")
            proxy.lose("/v1/broadcast", "answer")
            proxy.refusals = [502, 500]
            client.broadcast("deposit(Name, 1)", Name=name, space="local")
            self.assertEqual((self.deposits(name), proxy.refusals), (2, []))

    def test_a_write_that_is_turned_away_when_it_is_sent_again_is_unknown(self) -> None:
        name = self.account()
        with Proxy() as proxy:
            client = self.through(proxy)
            client.broadcast("deposit(Name, 1)", Name=name, space="local")
            proxy.lose("/v1/broadcast", "answer")
            proxy.refusals = [404, 404]
            with self.assertRaises(synod.OutcomeUnknown) as caught:
                client.broadcast("deposit(Name, 1)", Name=name, space="local")
            assert caught.exception.id is not None
            self.assertIsNotNone(client.outcome(caught.exception.id))

    def test_a_session_that_is_over_is_replaced(self) -> None:
        name = self.account(10)
        for write in ("broadcast", "transact"):
            sessions = self.client._operations()._state().sessions._open
            # As after an older data folder was put back, its number may be somebody else's.
            id = sessions["local"].id if write == "transact" else 10**9
            sessions["local"] = Session(id, "00" * 16)
            if write == "broadcast":
                self.client.broadcast("deposit(Name, 1)", Name=name)
            else:
                self.assertTrue(self.client.transact("transfer(Name, Name, 1)", Name=name))
        self.assertEqual(self.deposits(name), 2)

    def test_threads_share_a_client(self) -> None:
        name = self.account()

        def deposit() -> None:
            for _ in range(5):
                self.client.broadcast("deposit(Name, 1)", Name=name)

        threads = [threading.Thread(target=deposit) for _ in range(8)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(self.deposits(name), 40)

    @unittest.skipUnless(hasattr(os, "fork"), "the system has no fork")
    def test_both_sides_of_a_fork_write(self) -> None:
        name = self.account()
        self.client.broadcast("deposit(Name, 1)", Name=name)
        # The watchdog is a thread, and a process with several is not to fork.
        faulthandler.cancel_dump_traceback_later()
        child = os.fork()
        if not child:
            with contextlib.suppress(BaseException):
                self.client.broadcast("deposit(Name, 1)", Name=name)
            os._exit(0)
        os.waitpid(child, 0)
        self.client.broadcast("deposit(Name, 1)", Name=name)
        self.assertEqual(self.deposits(name), 3)

    def test_a_token_for_one_agent_numbers_its_writes(self) -> None:
        rich, poor = self.account(50), self.account()
        asked = {"role": "write", "agent": "bank", "space": "local", "valid_ms": 600_000}
        token = self.client.request("POST", "/v1/web/tokens", asked)
        self.addCleanup(self.client.request, "POST", f"/v1/web/tokens/{token['id']}/revoke")
        with Proxy() as proxy, synod.Client(proxy.url, token["token"], timeout=LIMIT) as client:
            self.assertTrue(client.transact("transfer(A, B, 10)", A=rich, B=poor))
            proxy.lose("/v1/transact", "answer")
            self.assertTrue(client.transact("transfer(A, B, 10)", A=rich, B=poor))
        self.assertEqual(self.balance(rich), 30)

    def test_nothing_is_written_without_a_node(self) -> None:
        with Proxy() as proxy:
            url = proxy.url
        with self.assertRaises(synod.Disconnected) as caught:
            synod.Client(url, TOKEN).broadcast("open(nobody)")
        self.assertFalse(caught.exception.was_sent)


if __name__ == "__main__":
    unittest.main()
