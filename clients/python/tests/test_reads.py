"""Goals and facts."""

import unittest
from fractions import Fraction

from support import URL, NodeTest

import synod


class Reads(NodeTest):
    def test_answers_come_one_by_one(self) -> None:
        # The goal has no end, so a client that waited for all answers would get none.
        with self.client.query("repeat, X = 1", agent="bank") as answers:
            self.assertEqual([next(answers)["X"], next(answers)["X"]], [1, 1])

    def test_text_stays_text(self) -> None:
        text = "X), halt. % \"\\ \n \0é😀'".replace("\0", "\t")
        (answer,) = self.client.query("Y = Text, \\+ atom(Y)", Text=text)
        self.assertEqual(answer["Y"], text)
        (answer,) = self.client.query(f"Y = {synod.quote(text)}")
        self.assertEqual(answer["Y"], text)

    def test_only_text_and_numbers_are_put_into_goals(self) -> None:
        (answer,) = self.client.query("integer(N), float(F), Y is N-F", N=5, F=-2.0)
        self.assertEqual(answer["Y"], 7)
        for value in None, True, float("nan"), ["a"]:
            with self.assertRaisesRegex(TypeError, "X is to be text"):
                list(self.client.query("Y = X", X=value))  # type: ignore[arg-type]
        with self.assertRaises(TypeError):
            synod.quote(['a", X, "'])  # type: ignore[arg-type]

    def test_terms_become_values(self) -> None:
        goal = "A = f(x, Y), B = [1, 2.5|T], C is 2^100, D is 1 rdiv 3, E = []"
        (answer,) = self.client.query(goal)
        self.assertEqual(answer["C"], 2**100)
        self.assertEqual(answer["D"], Fraction(1, 3))
        self.assertEqual(answer["E"], [])
        a, b = answer["A"], answer["B"]
        assert isinstance(a, synod.Compound) and isinstance(b, synod.PartialList)
        self.assertEqual((a.functor, a.args[0], b.items), ("f", "x", (1, 2.5)))
        self.assertIsInstance(a.args[1], synod.Variable)

    def test_a_limit_ends_the_answers(self) -> None:
        self.assertEqual(
            [a["X"] for a in self.client.query("member(X, [a, b, c])", limit=2)], ["a", "b"]
        )

    def test_output_is_handed_over(self) -> None:
        written: list[str] = []
        list(self.client.query("write(hello)", on_output=written.append))
        self.assertEqual("".join(written), "hello")

    def test_errors_say_where(self) -> None:
        with self.assertRaises(synod.SynodError) as caught:
            list(self.client.query("account(("))
        self.assertEqual(caught.exception.code, "syntax")
        self.assertEqual(
            (caught.exception.problems[0].line, caught.exception.problems[0].column), (1, 9)
        )

    def test_an_error_after_an_answer_is_raised(self) -> None:
        answers = self.client.query("X = 1 ; throw(oops)")
        self.assertEqual(next(answers)["X"], 1)
        with self.assertRaisesRegex(synod.SynodError, "oops") as caught:
            next(answers)
        self.assertEqual(caught.exception.code, "threw")

    def test_reads_see_what_was_written_before(self) -> None:
        name = self.account()
        done = self.client.broadcast("deposit(Name, 7)", Name=name)
        (answer,) = self.client.query("account(Name, X)", min_index=done.index, Name=name)
        self.assertEqual(answer["X"], 7)

    def test_facts_match_a_pattern(self) -> None:
        name = self.account(5)
        facts = self.client.facts(f"account({synod.quote(name)}, X)")
        self.assertEqual([fact.args for fact in facts], [(name, 5)])
        self.assertFalse(facts.more)
        self.account()
        self.assertTrue(self.client.facts("account(_, _)", limit=1).more)

    def test_more_facts_than_one_answer_has_all_come(self) -> None:
        self.client.transact("fill", agent="bank")
        for limit, count, more in [(None, 10_050, False), (10_010, 10_010, True), (3, 3, True)]:
            facts = self.client.facts("row(_)", limit=limit)
            self.assertEqual([it.args[0] for it in facts], list(range(1, count + 1)))
            self.assertEqual(facts.more, more)

    def test_an_event_with_a_variable_is_refused(self) -> None:
        with self.assertRaisesRegex(synod.SynodError, "Ann is a variable"):
            self.client.broadcast("deposit(Ann, 1)")

    def test_status_names_the_agent(self) -> None:
        self.assertIn("bank", [agent["name"] for agent in self.client.status()["agents"]])

    def test_a_wrong_token_is_refused(self) -> None:
        with (
            synod.Client(URL, "synod_wrong") as stranger,
            self.assertRaises(synod.SynodError) as caught,
        ):
            stranger.status()
        self.assertEqual(caught.exception.code, "unauthorized")


if __name__ == "__main__":
    unittest.main()
