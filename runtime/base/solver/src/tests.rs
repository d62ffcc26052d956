use super::*;
use bytes::Bytes;
use std::collections::VecDeque;
use synod_term::Term;
use synod_term::text::{Dialect, read, read_with_terms};

/// Facts in a list, without a knowledge base.
#[derive(Default)]
struct Listed {
    facts: Vec<Term>,
    done: Vec<String>,
    /// The goal, its position and what it may return, by number.
    open: Vec<(Term, VecDeque<Bytes>)>,
}

impl Listed {
    fn matching(&self, goal: &Term) -> VecDeque<Bytes> {
        let matches = |fact: &&Term| {
            let mut store = store::Store::new(crate::Dialect::Scryer);
            let [goal, fact] = [goal, fact].map(|it| store.import(it, &mut Vec::new()).unwrap());
            store.unify(goal, fact).unwrap()
        };
        self.facts.iter().filter(matches).map(|fact| fact.encode().unwrap().into()).collect()
    }

    fn take(&mut self, fact: &[u8]) {
        let at = self.facts.iter().position(|known| known.encode().unwrap() == fact);
        self.facts.remove(at.unwrap());
    }
}

impl World for Listed {
    fn find(&mut self, goal: Term) -> Result<Facts, Beyond> {
        let mut facts = self.matching(&goal);
        let rest = facts.split_off(facts.len().min(2));
        let more = (facts.len() == 2).then_some(self.open.len() as u64);
        self.open.push((goal, rest));
        Ok(Facts { facts, more })
    }

    fn more(&mut self, number: u64) -> Result<Facts, Beyond> {
        Ok(Facts { facts: std::mem::take(&mut self.open[number as usize].1), more: None })
    }

    fn assert(&mut self, end: End, fact: &Term) -> Result<(), Beyond> {
        match end {
            End::First => self.facts.insert(0, fact.clone()),
            End::Last => self.facts.push(fact.clone()),
        }
        Ok(())
    }

    fn retract(&mut self, goal: Term) -> Result<Option<(Bytes, Option<u64>)>, Beyond> {
        let facts = self.matching(&goal);
        self.open.push((goal, facts));
        self.retract_next(self.open.len() as u64 - 1)
    }

    fn retract_next(&mut self, number: u64) -> Result<Option<(Bytes, Option<u64>)>, Beyond> {
        let Some(fact) = self.open[number as usize].1.pop_front() else { return Ok(None) };
        self.take(&fact);
        Ok(Some((fact, Some(number))))
    }

    fn retract_all(&mut self, goal: Term) -> Result<(), Beyond> {
        for fact in self.matching(&goal) {
            self.take(&fact);
        }
        Ok(())
    }

    fn call(&mut self, agent: &str, goal: &Term) -> Result<Answers, Beyond> {
        let goal = Term::decode(&goal.encode().unwrap()).unwrap();
        self.done.push(format!("{agent}::{goal}"));
        let answers = ["n(1)", "n(2)"].map(|text| read(text, Dialect::Scryer).unwrap());
        Ok(Answers { goals: answers.into(), more: Some(7) })
    }

    fn call_more(&mut self, call: u64) -> Result<Answers, Beyond> {
        self.done.push(format!("more {call}"));
        Ok(Answers { goals: [read("n(3)", Dialect::Scryer).unwrap()].into(), more: None })
    }

    fn call_close(&mut self, call: u64) {
        self.done.push(format!("close {call}"));
    }
}

fn program(text: &str) -> Solver {
    let clauses = text.split_inclusive(".\n").filter(|text| !text.trim().is_empty());
    let clauses: Vec<_> = clauses.map(|text| read(text, Dialect::Scryer).unwrap()).collect();
    let (facts, opaque) = (vec![("f", 1), ("g", 2)], vec![("changing", 1)]);
    let module = Module { clauses: &clauses, facts, opaque, ..Module::default() };
    let dialect = crate::Dialect::Scryer;
    Solver::new(&[module], &Setting { dialect, has_library: true, ..Setting::default() })
}

/// Returns the values of `X` in the answers of a goal, and how it ended.
fn answers(text: &str, goal: &str) -> String {
    answers_with(&mut Listed::default(), text, goal)
}

fn answers_with(world: &mut Listed, text: &str, goal: &str) -> String {
    let mut evaluator = program(&format!("{text}\ngoal(X) :- {goal}.\n"));
    let goal = read_with_terms("goal(X)", Dialect::Scryer).unwrap();
    let Term::Compound(_, args) = &goal else { unreachable!() };
    let values = Term::compound("v", args.clone()).unwrap();
    let mut found = Vec::new();
    let mut next = evaluator.call(&goal, &values, world);
    while next == Ok(true) && found.len() < 100 {
        let Ok(answer) = evaluator.answer() else {
            next = Err(Beyond);
            break;
        };
        // Variables get their numbers by first occurrence.
        match Term::decode(&answer.encode().unwrap()).unwrap() {
            Term::Compound(_, values) if matches!(values[0], Term::Var(_)) => {
                found.push("_".into())
            }
            Term::Compound(_, values) => found.push(values[0].to_string()),
            other => panic!("{other}"),
        }
        if !evaluator.is_open() {
            next = Ok(false);
            break;
        }
        next = evaluator.again(world);
    }
    if next == Err(Beyond) {
        found.push("beyond".into());
    }
    found.join(" ")
}

#[test]
fn control_constructs_are_those_of_the_standard() {
    let text = "p(1).\np(2).\np(3).\nq(X) :- p(X), X > 1, !.\nq(9).\nr(X, Y) :- ( X > 2 -> Y = big ; X > 1 -> Y = middle ; Y = small ).\n";
    for (goal, wanted) in [
        ("p(X)", "1 2 3"),
        ("q(X)", "2"),
        ("q(9), X = yes", "yes"),
        ("p(Y), r(Y, X)", "small middle big"),
        ("p(X), \\+ X = 2", "1 3"),
        ("p(X), \\+ \\+ X = 2", "2"),
        ("( p(X) ; X = 4 )", "1 2 3 4"),
        ("( p(X) -> true ; X = 4 )", "1"),
        ("( fail -> true ; X = 4 )", "4"),
        ("( fail -> X = 1 )", ""),
        ("once(p(X))", "1"),
        ("findall(Y, p(Y), X)", "[1,2,3]"),
        ("findall(Y-Zs, ( p(Y), findall(Z, ( p(Z), Z < Y ), Zs) ), X)", "[1-[],2-[1],3-[1,2]]"),
        ("findall(_, p(_), X)", "[_0,_1,_2]"),
        ("findall(Y, ( p(Y), Y < 0 ), X)", "[]"),
        ("forall(p(Y), Y > 0), X = yes", "yes"),
        ("forall(p(Y), Y > 1), X = yes", ""),
        ("call(p, X)", "1 2 3"),
        ("G = p(X), call(G)", "1 2 3"),
        ("G = p(X), G, !", "1"),
        ("call(( p(X), ! ))", "1"),
        ("p(Y), call(( p(X), ! ))", "1 1 1"),
        ("p(Y), ( p(X), ! ; X = 5 )", "1"),
        ("p(Y), ( ( p(X), ! ) -> true ; X = 5 )", "1 1 1"),
        ("X = f(Y), Y = 1", "f(1)"),
        ("true", "_"),
        ("unknown(X)", "beyond"),
        ("p(X), X >= 2, write(X)", "beyond"),
        ("p(X), ( X < 3 ; write(X) )", "1 beyond"),
        ("G = ( p(X), \\+ X = 2 ; X = 4 ), G", "1 3 4"),
        ("G = ( p(Y), Y > 1 -> X is Y * 2 ; X = no ), G", "4"),
        ("G = ( p(X), ! ), G", "1"),
        ("G = ( p(X), ! ; X = 5 ), p(_), G", "1 1 1"),
        ("G = ( p(Y), ( Y > 1 -> ! ; true ), X = Y ), ( G ; X = 9 )", "1 2 9"),
        ("G = ( p(X), ( p(_), ! -> true ; fail ) ), G", "1 2 3"),
        ("G = ( p(X), \\+ ( !, fail ), call(!) ), G", "1 2 3"),
        ("G = !, p(X), G", "1 2 3"),
        ("G = !, call(( p(X), G ))", "beyond"),
        ("G = ( !, G ), G", "beyond"),
        ("call(( fail, 1 ))", "beyond"),
    ] {
        assert_eq!(answers(text, goal), wanted, "{goal}");
    }
}

#[test]
fn a_ball_goes_to_the_innermost_catch_whose_goal_runs() {
    for (goal, wanted) in [
        ("catch(member(X, [1,2]), _, true)", "1 2"),
        ("catch(( X = 1, throw(a) ), a, true)", "_"),
        ("catch(catch(throw(f(1)), g(_), X = inner), f(X), true)", "1"),
        ("catch(catch(throw(a), a, throw(b)), X, true)", "b"),
        ("catch(( catch(member(_, [1,2]), _, X = inner), throw(a) ), _, X = outer)", "outer"),
        ("catch(( member(Y, [1,2]), ( Y = 2 -> throw(a) ; X = Y ) ), X, true)", "1 a"),
        ("findall(Y, catch(findall(_, throw(a), Y), a, Y = b), X)", "\"b\""),
        ("( catch(( member(X, [1,2]), ! ), _, true) ; X = 3 )", "1 3"),
        ("catch(throw(_), error(X, _), true)", "instantiation_error"),
        ("catch(_ is 1 // 0, error(X, _), true)", "evaluation_error(zero_divisor)"),
        ("catch(unknown, _, X = 1)", "beyond"),
        ("catch(throw(a), b, true)", "beyond"),
    ] {
        assert_eq!(answers("", goal), wanted, "{goal}");
    }
}

#[test]
fn a_goal_that_gives_up_names_the_call_in_the_program() {
    let text = "p :- nth0(a, [], _).\nq :- maplist(r, [1]).\nr(_) :- changing(_).\ns :- maplist(t, [1]).\n";
    let mut evaluator = program(text);
    for (goal, wanted) in [
        ("p", Some("nth0/3")),
        ("q", Some("changing/1")),
        ("s", Some("t/1")),
        ("p, from_outside", None),
    ] {
        let goal = read(goal, Dialect::Scryer).unwrap();
        assert_eq!(evaluator.call(&goal, &Term::atom("v"), &mut Listed::default()), Err(Beyond));
        assert_eq!(evaluator.culprit().as_deref(), wanted, "{goal}");
    }
}

#[test]
fn terms_and_numbers_are_as_in_the_machine() {
    for (goal, wanted) in [
        ("X is 7 // -2 + 7 mod -2 * 10", "-13"),
        ("X is -7 mod 3", "2"),
        ("X is 7 / 2", "3.5"),
        ("X is 2 * 1.5", "3.0"),
        ("X is max(2, 3) - min(2, 3)", "1"),
        ("X is 9223372036854775807 + 1", "9223372036854775808"),
        ("X is 1 // 0", "beyond"),
        ("X is foo", "beyond"),
        ("1 =:= 1.0, X = yes", "yes"),
        ("1 = 1.0, X = yes", ""),
        ("\"ab\" = [X|_]", "a"),
        ("\"ab\" = [_|X]", "\"b\""),
        ("X = [a,b], X = \"ab\"", "\"ab\""),
        ("append(Y, [Z], \"abc\"), X = Y-Z", "\"ab\"-c"),
        ("append(X, _, [1,2])", "[] [1] [1,2]"),
        ("member(X, [1,2,3])", "1 2 3"),
        ("memberchk(X, [1,2,3])", "1"),
        ("length([a,b], X)", "2"),
        ("length(_, X)", "beyond"),
        ("reverse([1,2,3], X)", "[3,2,1]"),
        ("nth0(1, [a,b], X)", "b"),
        ("nth1(X, [a,b], b)", "2"),
        ("foldl([A,B,C]^true, [], 1, X)", "1"),
        ("maplist(is, [Y], [1+1]), X = Y", "2"),
        ("sum_list([1,2,3], X)", "6"),
        ("f(a, B) =.. X, B = 1", "[f,a,1]"),
        ("X =.. [f,1]", "f(1)"),
        ("f(1) =.. [_|X]", "[1]"),
        ("X =.. [f|_]", "beyond"),
        ("functor(f(a, b), Y, Z), X = Y/Z", "f/2"),
        ("functor([a], _, X)", "2"),
        ("arg(2, \"ab\", X)", "\"b\""),
        ("[1,2] =.. [_|X]", "[1,[2]]"),
        ("sort([2, 9.5, 1, 2.0], X)", "[2.0,9.5,1,2]"),
        ("functor(X, f, 2)", "f(_0,_1)"),
        ("arg(2, f(a, b), X)", "b"),
        ("arg(3, f(a, b), X)", ""),
        ("copy_term(f(Y, Y, _), X)", "f(_0,_0,_1)"),
        ("compare(X, f(b), a)", ">"),
        ("compare(X, 1, a)", "<"),
        ("sort([c,b,a,b], X)", "\"abc\""),
        ("f(Y) == f(Y), f(Y) \\== f(_), X = yes", "yes"),
        ("f(Y) == f(_), X = yes", ""),
        ("atom_length(abc, X)", "3"),
        ("atom_chars(abc, X)", "\"abc\""),
        ("atom_chars(X, \"abc\")", "abc"),
        ("between(1, 3, X)", "1 2 3"),
        ("Y = f(Y), X = Y", "beyond"),
    ] {
        assert_eq!(answers("", goal), wanted, "{goal}");
    }
}

#[test]
fn facts_are_read_and_written_as_by_the_machine() {
    let fact = |text: &str| read(text, Dialect::Scryer).unwrap();
    for (goal, wanted, left) in [
        ("f(X)", "1 2 3", "f(1) f(2) f(3)"),
        ("f(X), !", "1", "f(1) f(2) f(3)"),
        ("retract(f(X))", "1 2 3", ""),
        ("retract(f(2)), X = yes", "yes", "f(1) f(3)"),
        ("( retract(f(7)) -> true ; X = no )", "no", "f(1) f(2) f(3)"),
        ("retract(f(Y)), !, X is Y + 10, assertz(f(X))", "11", "f(2) f(3) f(11)"),
        ("asserta(f(0)), f(X), !", "0", "f(0) f(1) f(2) f(3)"),
        ("retractall(f(_)), findall(Y, f(Y), X)", "[]", ""),
        ("assertz(h(1)), X = 1", "beyond", "f(1) f(2) f(3)"),
        ("assertz(( f(1) :- true )), X = 1", "beyond", "f(1) f(2) f(3)"),
        ("G = f(X), G", "1 2 3", "f(1) f(2) f(3)"),
        ("maplist(assertz, [f(4)])", "beyond", "f(1) f(2) f(3)"),
    ] {
        let mut world =
            Listed { facts: ["f(1)", "f(2)", "f(3)"].map(fact).into(), ..Listed::default() };
        assert_eq!(answers_with(&mut world, "", goal), wanted, "{goal}");
        let facts: Vec<_> = world.facts.iter().map(Term::to_string).collect();
        assert_eq!(facts.join(" "), left, "{goal}");
    }
}

#[test]
fn a_key_that_is_looked_up_often_is_asked_for_until_it_is_kept_and_again_after_writes() {
    let often = "often(K) :- ( between(1, 1000, _), g(K, _), fail ; true ).\n";
    for (goal, wanted) in [
        ("often(1), g(1, X)", "a"),
        ("often(\"k\"), g(\"k\", X)", "b"),
        ("often(k), g(k, X)", "c"),
        ("often(1), \\+ g(1, b), g(1, X)", "a"),
        ("often(1), assertz(g(1, d)), g(1, X)", "a d"),
        ("often(2), assertz(g(2, d)), g(2, X)", "d"),
        ("often(1), retractall(g(_, a)), g(1, X)", ""),
        ("retract(g(_, _)), often(k), g(k, X)", "c c"),
    ] {
        let facts = ["g(1, a)", "g(\"k\", b)", "g(k, c)"];
        let facts = facts.map(|text| read(text, Dialect::Scryer).unwrap()).into();
        let mut world = Listed { facts, ..Listed::default() };
        assert_eq!(answers_with(&mut world, often, goal), wanted, "{goal}");
        assert!(world.open.len() < 50, "{goal}: {}", world.open.len());
    }
}

#[test]
fn a_goal_may_be_any_that_a_clause_can_call() {
    let mut evaluator = program("p(1).\np(2).\n");
    let mut solve = |text: &str| {
        let goal = read(text, Dialect::Scryer).unwrap();
        let values = Term::structure("v", [Term::Var(0)]);
        let found = evaluator.call(&goal, &values, &mut Listed::default())?;
        Ok((found, evaluator.answer()?.to_string()))
    };
    assert_eq!(solve("p(X), X > 1"), Ok((true, "v(2)".into())));
    assert_eq!(solve("member(X, [a,b])"), Ok((true, "v(a)".into())));
    assert_eq!(solve("X = 1, write(X)"), Err(Beyond), "it does not even begin");
    assert_eq!(solve("p(X), ( X < 2 -> fail ; true )"), Ok((true, "v(2)".into())));
}

#[test]
fn a_trigger_without_a_clause_is_skipped_and_told_from_a_handler_that_fails_or_throws() {
    let mut evaluator =
        program("on(event(_, _, add(X))) :- X > 0, assertz(f(X)).\non(timer(_)).\n");
    let mut world = Listed::default();
    let mut handle =
        |text: &str| evaluator.handle(&read(text, Dialect::Scryer).unwrap(), &mut world);
    assert_eq!(handle("event(1-0, a, add(1))"), Ok(Handled::Succeeded));
    assert_eq!(handle("event(1-0, a, other)"), Ok(Handled::Skipped));
    assert_eq!(handle("event(1-0, a, add(-1))"), Ok(Handled::Failed));
    assert_eq!(handle("event(1-0, a, add(b))"), Ok(Handled::Threw));
    assert_eq!(handle("timer(x)"), Ok(Handled::Succeeded));
    assert_eq!(world.facts.len(), 1);
}

#[test]
fn a_long_recursion_and_many_clauses_take_time_in_proportion() {
    let count = "count(N, N) :- !.\ncount(I, N) :- I1 is I+1, count(I1, N).\n";
    assert_eq!(answers(count, "count(0, 100000), X = yes"), "yes");
    let table: String = (0..5000).map(|n| format!("t({n}, {}).\n", n * 2)).collect();
    assert_eq!(
        answers(&table, "findall(Y, ( between(0, 4999, N), t(N, Y) ), Ys), sum_list(Ys, X)"),
        "24995000"
    );
}

#[test]
fn a_call_of_another_agent_is_closed_when_its_other_answers_are_not_wanted() {
    for (goal, wanted, done) in [
        ("::(shop, n(X))", "1 2 3", "shop::n(_0) more 7"),
        ("::(shop, n(X)), !", "1", "shop::n(_0) close 7"),
        ("( ::(shop, n(X)) -> true ; true )", "1", "shop::n(_0) close 7"),
        ("::(shop, n(X)), X > 2", "3", "shop::n(_0) more 7"),
        ("\\+ ::(shop, n(4)), X = 1", "1", "shop::n(4) more 7"),
    ] {
        let mut world = Listed::default();
        assert_eq!(answers_with(&mut world, "", goal), wanted, "{goal}");
        assert_eq!(world.done.join(" "), done, "{goal}");
    }
}
