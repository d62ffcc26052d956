//! The solver against the engines, with the goals of [`super::goals`]. `SEEDS=N` and `SEED=N` choose the generated ones.

use super::goals::{AWKWARD, AWKWARD_WITH_SWI, generated};
use crate::node::{Node, Options, either};
use crate::oracle::Random;
use synod_core::command::Command;
use synod_core::kb::{Indicator, Kb};
use synod_core::level::Level;
use synod_prolog::invariant::{Checker, Dialect, Meaning, Source};
use synod_term::Term;
use synod_term::text::{self, read_as_written};

/// The generated goals of a seed.
const GOALS: usize = 150;

/// Scryer stores no rational, but the term that it is written as.
const STORED_AS_TERM: &str = "catch(assertz(result(X)), error(representation_error(rational), _), (
    write_term_to_chars(X, [quoted(true)], Chars), append(Chars, \" .\", Text),
    read_from_chars(Text, Term), assertz(result(Term))
))";

/// Returns the goals, and how many of the first ones are from the list.
fn goals(seed: u64, dialect: Dialect) -> (Vec<String>, usize) {
    let (has_swi, random) = (dialect != Dialect::Scryer, &mut Random::new(seed));
    let listed = AWKWARD.lines().chain(AWKWARD_WITH_SWI.lines().filter(|_| has_swi));
    let mut goals: Vec<_> = listed.filter(|it| !it.is_empty()).map(str::to_owned).collect();
    let listed = goals.len();
    goals.extend((0..GOALS).map(|_| generated(random, has_swi)));
    (goals, listed)
}

/// Returns for each goal the list of its results, or `threw(Ball)`.
fn results(goals: &[String], dialect: Dialect, evaluates: bool) -> Vec<Term> {
    let import = if dialect == Dialect::ScryerSwi { ":- use_module(library(swi))." } else { "" };
    let cases: String =
        (0..).zip(goals).map(|(n, goal)| format!("case({n}, R) :- {goal}.\n")).collect();
    let program = format!(
        ":- use_module(library(synod)).\n{import}\n:- replicated(result/1).\n{cases}
         on(event(_, _, run(N))) :- catch(findall(R, case(N, R), X), {}), {}.\n",
        // The errors of SWI-Prolog hold what no fact can.
        either("E, X = threw(E)", "_, X = threw(error)"),
        either(STORED_AS_TERM, "assertz(result(X))"),
    );
    let mut node = Node::start(&program, Options { evaluates, ..Options::agent() });
    node.state.apply(0, &Command::Raise { level: Level::SECOND, last_id: 0 }.encode());
    let events: Vec<_> = (0..goals.len()).map(|n| format!("run({n})")).collect();
    node.events(&events.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!(node.failures(), [""; 0]);
    let facts = node.state.kb().predicate(&Indicator::new("result", 1)).unwrap().facts_after(None);
    let result = |fact: &[u8]| Term::decode_spelled(fact).unwrap().parts().next().unwrap().clone();
    let results: Vec<_> = facts.map(|(_, it)| result(&it.bytes)).collect();
    assert_eq!(results.len(), goals.len());
    results
}

/// Returns the list of a goal's results in a check, or why that is undecided.
fn checked(goal: &str, dialect: Dialect) -> Result<Term, Term> {
    let text = format!("bad(All)-(\\+ p(_), findall(R, ({goal}), All))");
    let whole = read_as_written(&text, text::Dialect::Scryer).unwrap();
    let whole = if dialect == Dialect::Swi { whole } else { whole.normalized() };
    let [name, goal] = whole.parts().collect::<Vec<_>>()[..] else { unreachable!() };
    let (meaning, facts) =
        (Meaning { dialect, ..Meaning::default() }, [Indicator::new("p", 1)].into());
    let definition = Source { meaning, facts, ..Source::default() }.define(name, goal).unwrap();
    let found = Checker::new(&definition).unwrap().violations(&mut Kb::new(), 1)?;
    Ok(found[0].parts().next().unwrap().clone())
}

pub(super) fn checks_answer_as_the_engine_does_or_not_at_all() {
    for seed in synod_sim::seeds(1) {
        for dialect in either(vec![Dialect::Scryer, Dialect::ScryerSwi], vec![Dialect::Swi]) {
            let ((goals, listed), mut undecided) = (goals(seed, dialect), 0);
            for (n, (goal, wanted)) in goals.iter().zip(results(&goals, dialect, false)).enumerate()
            {
                let case = format!("SEED={seed}, {dialect:?}: {goal} gives {wanted:#}");
                match checked(goal, dialect) {
                    Ok(found) => {
                        assert_eq!(found.encode(), wanted.encode(), "{case}, not {found:#}")
                    }
                    Err(_) if wanted.predicate() == Some(("threw", 1)) => {}
                    Err(why) if n < listed => panic!("{case}, not {why}"),
                    Err(_) => undecided += 1,
                }
            }
            assert!(undecided < GOALS / 10, "SEED={seed}, {dialect:?}: {undecided} are undecided");
        }
    }
}

/// The errors have to be the same, too, since a handler can catch them.
pub(super) fn the_evaluator_computes_as_scryer_does() {
    for seed in synod_sim::seeds(1) {
        for dialect in [Dialect::Scryer, Dialect::ScryerSwi] {
            let (goals, _) = goals(seed + 1000, dialect);
            let [wanted, found] =
                [false, true].map(|evaluates| results(&goals, dialect, evaluates));
            for ((goal, wanted), found) in goals.iter().zip(wanted).zip(found) {
                assert_eq!(found, wanted, "SEED={seed}, {dialect:?}: {goal}");
            }
        }
    }
}
