use super::*;
use crate::past::filter::{self, Filter};
use crate::past::import::import;
use crate::past::{At, Past, Span, Told};
use std::path::{Path, PathBuf};
use synod_api::LogEntry;
use synod_core::apply::Chain;
use synod_core::command::{Command, Op, Origin, Transaction};
use synod_core::export::Writer;
use synod_core::kb::{End, Indicator};
use synod_term::Term;

/// A generator of numbers (Marsaglia's xorshift64).
struct Numbers(u64);

impl Numbers {
    fn below(&mut self, end: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % end
    }
}

/// Makes a log of random transactions, many of which are refused or repeated. Returns the space's folder.
fn log(data: &Path, count: u64, seed: u64) -> PathBuf {
    let mut numbers = Numbers(seed);
    let space = [7; 32];
    let mut export = Vec::new();
    let mut writer = Writer::begin(space, "test", &Chain::of_space(space), &mut export);
    let open = Command::OpenSession { label: "tester".to_owned(), nonce: [1; 16] }.encode();
    writer.envelope(1, &open, None, &mut export);
    for index in 2..=count {
        let mut ops = Vec::new();
        for _ in 0..=numbers.below(3) {
            let predicate = Indicator::new(if numbers.below(4) == 0 { "q" } else { "p" }, 2);
            ops.push(match numbers.below(8) {
                0 => Op::Emit { event: Term::atom("tick").encode().unwrap().into() },
                1..=4 => {
                    // Some first arguments are rare, some compound, and some variables.
                    let key = match numbers.below(40) {
                        0 => Term::Var(0),
                        1 => Term::structure("k", [Term::Var(0)]),
                        2 => Term::structure("k", [Term::Integer(1)]),
                        _ => Term::integer(numbers.below(100)),
                    };
                    let fact = Term::structure(&*predicate.name, [key, Term::integer(index)]);
                    let end = if numbers.below(5) == 0 { End::First } else { End::Last };
                    Op::Assert { end, fact: fact.encode().unwrap().into() }
                }
                _ => {
                    let order = i64::try_from(numbers.below(index)).unwrap() - 20;
                    Op::Retract { predicate, order }
                }
            });
        }
        // Now and then a client repeats a transaction.
        let seq = if numbers.below(20) == 0 { (index - 1).max(2) - 1 } else { index - 1 };
        let origin = Origin::Session { id: 1, seq, acked: seq.saturating_sub(9) };
        let transaction = Transaction::new(origin, index - 1, Vec::new(), ops);
        writer.envelope(index * 10, &Command::Transact(transaction).encode(), None, &mut export);
    }
    writer.end(&mut export);
    import(data, "local", export.as_slice(), Path::new("test"), |_| {}).unwrap();
    data.join("spaces/local")
}

const GOALS: [&str; 8] =
    ["p(17,_)", "p(_,_)", "q/2", "p(k(1),_)", "p(k(_),_)", "p(X,X)", "p(17,300)", "r(1)"];

/// The changes by an independent way: all commands are applied, and all effects compared.
fn replayed(past: &Past, span: &Span, goal: &str) -> Vec<LogEntry> {
    let wanted = filter::fact(goal).unwrap();
    let mut told = Told::open(past, span.clone(), Filter::default()).unwrap();
    let mut found = Vec::new();
    while let Some(mut entry) = told.next_entry().unwrap() {
        entry.effects.retain(|effect| {
            let term = filter::fact(&effect.term).unwrap();
            effect.what != "emit"
                && wanted.predicate() == term.predicate()
                && wanted.matches(&term.encoded)
        });
        if !entry.effects.is_empty() {
            found.push(entry);
        }
    }
    found
}

fn found(past: &Past, span: &Span, goal: &str) -> Vec<LogEntry> {
    let goal = filter::fact(goal).unwrap();
    let mut changes = FactChanges::open(past, span.clone(), &goal, |_| {}).unwrap();
    std::iter::from_fn(|| changes.next_entry().unwrap()).collect()
}

#[test]
fn changes_are_those_of_a_replay_whatever_the_index_has() {
    for seed in 1..3 {
        let data = tempfile::tempdir().unwrap();
        let folder = log(data.path(), 1200, seed);
        let file = folder.join("facts.index");
        let past = Past::of_folder(&folder).unwrap();
        let part = Span { from: Some(500), to: Some(900), ..Span::default() };
        let late = Span { since: Some(8_000), ..Span::default() };
        let questions =
            GOALS.iter().flat_map(|goal| [(*goal, Span::default()), (goal, part.clone())]);
        let questions = questions.chain([(GOALS[0], late)]);
        let answers: Vec<_> = questions
            .map(|(goal, span)| (goal, span.clone(), replayed(&past, &span, goal)))
            .collect();
        assert!(answers[0].2.len() > 5);
        let check = |what: &str, count: usize| {
            for (goal, span, expected) in answers.iter().take(count) {
                assert!(found(&past, span, goal) == *expected, "{seed}: {what}, {goal}, {span:?}");
            }
        };
        // Made from a shorter log first, then continued.
        let short = Past { last: Some(700), ..past.clone() };
        found(&short, &Span::default(), GOALS[0]);
        check("continued", answers.len());
        let whole = std::fs::read(&file).unwrap();
        assert!(whole.len() > 1000);
        // An older view of the log does not see what others have added since, and leaves it there.
        let expected = replayed(&short, &Span::default(), GOALS[1]);
        assert!(found(&short, &Span::default(), GOALS[1]) == expected);
        assert!(std::fs::read(&file).unwrap() == whole);
        let mut damaged = whole.clone();
        damaged[whole.len() / 2] ^= 1;
        for (what, bytes) in [
            ("cut off", &whole[..whole.len() / 2]),
            ("damaged", &damaged),
            ("empty", &[]),
            ("another file", b"hello"),
        ] {
            std::fs::write(&file, bytes).unwrap();
            check(what, 1);
            assert!(std::fs::read(&file).unwrap().len() >= whole.len() - 2000, "{what}");
        }
        // That of another log with as many commands.
        let other = tempfile::tempdir().unwrap();
        let other = log(other.path(), 1200, seed + 100);
        found(&Past::of_folder(&other).unwrap(), &Span::default(), GOALS[0]);
        std::fs::copy(other.join("facts.index"), &file).unwrap();
        check("of another log", 1);
        std::fs::remove_file(&file).unwrap();
        std::fs::create_dir(&file).unwrap();
        check("not writable", 1);
    }
}

#[test]
fn a_question_waits_for_the_index_that_another_thread_makes() {
    let data = tempfile::tempdir().unwrap();
    let past = Past::of_folder(&log(data.path(), 3000, 5)).unwrap();
    let goal = filter::fact(GOALS[0]).unwrap();
    let mut indexing = Indexing::begin(&past, u64::MAX, &mut |_| {}).unwrap();
    std::thread::scope(|threads| {
        let question = threads.spawn(|| {
            let again = |index| panic!("it is made again, at {index}");
            let mut changes = FactChanges::open(&past, Span::default(), &goal, again).unwrap();
            changes.next_entry().unwrap()
        });
        while !is_waited_for() {
            std::thread::yield_now();
        }
        assert!(!indexing.advance(|_| !is_waited_for()).unwrap(), "it is to hurry now");
        Unfinished(indexing).finish().unwrap();
        assert!(question.join().unwrap().is_some());
    });
}

#[test]
fn a_diff_is_what_leads_from_one_state_to_the_other() {
    let data = tempfile::tempdir().unwrap();
    let past = Past::of_folder(&log(data.path(), 1200, 9)).unwrap();
    let facts = |at| {
        let state = past.state_at(at).unwrap();
        let all = state.kb().predicates().flat_map(|(_, predicate)| predicate.facts_after(None));
        let mut all: Vec<String> =
            all.map(|(_, fact)| super::super::opener::shown(&fact.bytes)).collect();
        all.sort();
        all
    };
    for (from, to) in [
        (At::Index(0), At::Index(300)),
        (At::Index(300), At::Time(11_000)),
        (At::Index(900), At::Index(100)),
    ] {
        let mut state = facts(from);
        for change in super::super::diff(&past, from, to, None).unwrap() {
            if change.what == "assert" {
                state.push(change.term);
            } else {
                let nth = state.iter().position(|fact| *fact == change.term).unwrap();
                state.remove(nth);
            }
        }
        state.sort();
        assert_eq!(state, facts(to));
    }
    assert_eq!(super::super::diff(&past, At::Index(500), At::Index(500), None).unwrap(), []);
}
