"""Streams, and how they go on after the node was away."""

import itertools
import tempfile
import threading
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

from support import LIMIT, NodeTest, Proxy, eventually

import synod
from synod.protocol.link import Link
from synod.protocol.streams import Live


def texts(answers: tuple[synod.Answer, ...]) -> list[str]:
    return [answer.text for answer in answers]


class Streams(NodeTest):
    def test_a_live_goal_tells_what_has_changed(self) -> None:
        name = self.account(1)
        with self.client.live("account(Name, X)", Name=name) as changes:
            self.assertEqual(texts(next(changes).added), ["X = 1"])
            done = self.client.broadcast("deposit(Name, 1)", Name=name)
            change = next(changes)
            self.assertEqual((texts(change.added), texts(change.removed)), (["X = 2"], ["X = 1"]))
            self.assertGreater(change.index, done.index)

    def test_a_live_goal_tells_only_the_difference_after_a_break(self) -> None:
        name = self.account(1)
        goal = "( account(Name, X) ; member(X, [a, a, b]) )"
        with Proxy() as proxy, self.through(proxy).live(goal, Name=name) as changes:
            self.assertEqual(len(next(changes).added), 4)
            proxy.cut(is_away=True)
            self.assertIsInstance(next(changes).error, synod.Disconnected)
            self.client.broadcast("deposit(Name, 1)", Name=name)
            eventually(lambda: self.balance(name) == 2, "the deposit")
            proxy.come_back()
            change = next(changes)
            self.assertEqual((texts(change.added), texts(change.removed)), (["X = 2"], ["X = 1"]))

    @mock.patch("synod.protocol.link.SILENCE", 1.0)
    def test_a_live_goal_tells_of_a_frozen_node_and_not_of_a_silent_one(self) -> None:
        with Proxy() as proxy, self.through(proxy, 3.0).live("true") as changes:
            next(changes)

            def freeze() -> None:
                eventually(lambda: proxy.seen.count("/v1/agents") >= 2, "probes")
                proxy.is_frozen = True

            threading.Thread(target=freeze).start()
            self.assertIsInstance(next(changes).error, synod.Disconnected)
            self.assertTrue(proxy.is_frozen)
            proxy.is_frozen = False
            self.assertIsNone(next(changes).error)

    def test_a_live_goal_goes_on_after_refusals_of_a_proxy(self) -> None:
        with Proxy() as proxy, self.through(proxy).live("true") as changes:
            next(changes)
            proxy.refusals = [502, 500, 404]
            proxy.cut()
            self.assertIsInstance(next(changes).error, synod.Disconnected)
            self.assertEqual(getattr(next(changes).error, "code", None), "http")
            self.assertIsNone(next(changes).error)

    def test_a_live_goal_stays_with_the_agent_that_the_node_has_chosen(self) -> None:
        live = Live({"goal": "true", "agent": None})
        list(live.take({"event": "change", "index": 1, "added": [], "removed": [], "agent": "a"}))
        self.assertEqual(live.request().body, {"goal": "true", "agent": "a"})

    def test_a_live_goal_that_fails_for_a_while_keeps_its_answers(self) -> None:
        name = self.account(1)
        goal = "account(Name, X), ( X =:= 2 -> throw(two) ; true )"
        with self.client.live(goal, Name=name) as changes:
            next(changes)
            self.client.broadcast("deposit(Name, 1)", Name=name)
            change = next(changes)
            assert change.error is not None
            self.assertEqual((change.error.code, change.added, change.removed), ("threw", (), ()))
            self.client.broadcast("deposit(Name, 1)", Name=name)
            change = next(changes)
            self.assertEqual((texts(change.added), texts(change.removed)), (["X = 3"], ["X = 1"]))

    def test_a_live_goal_that_is_wrong_is_refused_at_once(self) -> None:
        with self.assertRaises(synod.SynodError) as caught:
            next(self.client.live("account(("))
        self.assertEqual(caught.exception.code, "syntax")

    def test_changes_are_told_once_over_several_connections(self) -> None:
        name = self.account()
        told: list[str] = []
        with Proxy() as proxy, self.through(proxy).changes("account/2") as changes:
            for balance in range(1, 6):
                if balance % 2:
                    proxy.cut(is_away=True)
                self.client.broadcast("deposit(Name, 1)", Name=name)
                proxy.come_back()
                told.append(next(changes).fact)
                if balance == 3:
                    # Between the two changes of one index.
                    proxy.cut()
                told.append(next(changes).fact)
        expected = [f"account({synod.quote(name)},{n})" for b in range(5) for n in (b, b + 1)]
        self.assertEqual(told, expected)

    def test_changes_that_the_node_has_no_longer_at_hand_come_from_the_log(self) -> None:
        name = self.account()
        start = self.client.broadcast("deposit(Name, 1)", Name=name).index
        eventually(lambda: self.balance(name) == 1, "the deposit")
        # The node keeps 16 MiB of changes, and each of these rounds has 1.6 MB.
        add = "atom_chars(A, Text), forall(between(1, 200, I), assertz(account(bulk(I, A), 0)))"
        for _ in range(12):
            self.assertTrue(self.client.transact(add, Text="x" * 4000))
            self.assertTrue(self.client.transact("retractall(account(bulk(_, _), _))"))
        end = self.client.broadcast("deposit(Name, 1)", Name=name).index
        with self.client.changes("account/2", after=start) as changes:
            told = list(itertools.takewhile(lambda change: change.index <= end, changes))
        self.assertEqual(told[1].fact, f"account({synod.quote(name)},1)")
        self.assertEqual(
            [change.is_asserted for change in told[2:]], ([True] * 200 + [False] * 200) * 12
        )

    def test_changes_tell_what_a_rebuild_has_exchanged(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        old, new = Path(folder.name, "old.pl"), Path(folder.name, "new.pl")
        for file in (old, new):
            file.write_text(
                ":- use_module(library(synod)).\n:- replicated(noted/2).\n"
                f"on(event(_, _, note(N))) :- assertz(noted(N, {file.stem})).\n"
            )
        self.client.request("POST", "/v1/run", {"program": str(old), "name": "notes"})
        self.addCleanup(self.client.request, "POST", "/v1/agents/notes/stop")
        with Proxy() as proxy, self.through(proxy).changes("noted/2") as changes:
            start = self.client.broadcast("note(1)").index
            self.assertEqual(next(changes).fact, "noted(1,old)")
            rebuild = {"program": str(new), "from": str(start)}
            self.client.request("POST", "/v1/agents/notes/rebuild", rebuild)
            self.client.request("POST", "/v1/agents/notes/rebuild/accept")
            self.client.broadcast("note(2)")
            proxy.lose("/v1/log/diff", "answer")
            told = [next(changes)]
            self.assertEqual((told[0].is_asserted, told[0].fact), (False, "noted(1,old)"))
            proxy.cut()
            told += itertools.islice(changes, 2)
        self.assertEqual([change.fact for change in told[1:]], ["noted(1,new)", "noted(2,new)"])

    def test_the_log_is_read_and_followed(self) -> None:
        name = self.account()
        first = self.client.broadcast("deposit(Name, 3)", Name=name)
        (entry,) = self.client.log(start=first.index, end=first.index)
        self.assertEqual(
            (entry.index, entry.by, entry.kind), (first.index, "python", "transaction")
        )
        with Proxy() as proxy:
            log = self.through(proxy).log(start=first.index, functor="deposit/2", follow=True)
            with log:
                self.assertEqual(next(log).index, first.index)
                proxy.cut()
                second = self.client.broadcast("deposit(Name, 4)", Name=name)
                self.assertEqual(next(log).index, second.index)

    def test_changes_and_the_log_end_if_their_space_went_back(self) -> None:
        start = self.client.transact("assertz(account(went_back, 0))").index
        fetch = Link.fetch
        effects = [{"n": 0, "what": "assert", "term": "other"}]
        shorter = {"/v1/log/place": {"index": start - 1}, "/v1/facts": {"index": start - 1}}
        rewritten = {"/v1/log": [{"index": start, "micros": 1, "effects": effects}]}
        for answers, what in itertools.product((shorter, rewritten), ("changes", "log")):

            def restored(link: Link, request: Any, *rest: Any, answers: Any = answers) -> Any:
                # The node's default may be another space by now.
                self.assertEqual((request.body or request.query)["space"], "local")
                return answers.get(request.path) or (yield from fetch(link, request, *rest))

            with Proxy() as proxy:
                client = self.through(proxy)
                changes, log = client.changes(after=start - 1), client.log(start=start, follow=True)
                stream: Any = changes if what == "changes" else log
                with stream:
                    self.assertEqual(next(stream).index, start)
                    with mock.patch.object(Link, "fetch", restored):
                        proxy.cut()
                        with self.assertRaises(synod.SynodError) as caught:
                            list(stream)
            self.assertEqual(caught.exception.code, "other_log")

    def test_a_stream_can_be_closed_by_another_thread(self) -> None:
        messages = self.client.subscribe("silence")
        told: list[list[synod.Message]] = []
        with messages:
            reader = threading.Thread(target=lambda: told.append(list(messages)), daemon=True)
            reader.start()
        reader.join(LIMIT)
        self.assertEqual(told, [[]])
        self.assertEqual(list(messages), [])

    def test_messages_reach_subscribers(self) -> None:
        with self.client.subscribe("python") as messages:
            self.client.publish("python", "hello(world)")
            message = next(messages)
        self.assertEqual(
            (message.topic, message.term, message.sender), ("python", "hello(world)", "python")
        )


if __name__ == "__main__":
    unittest.main()
