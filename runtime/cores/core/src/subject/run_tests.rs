use super::tests::{holds, sealed, subjects, term};
use super::*;
use crate::change::{Change, Effect};
use crate::command::Op;
use crate::kb::End;
use crate::runs::{Input, RunNote};
use bytes::Bytes;
use proptest::prelude::*;
use synod_term::Term;

fn note(arguments: &str) -> Op {
    Op::Note { note: term(&format!("'$run'(shop, {arguments})")).into() }
}

fn call(caller: &str) -> Op {
    note(&format!("call(add, 2), 0, {caller}, input(add(hunter2, X)), [answer(Y, Y)]"))
}

fn person(name: &str) -> Op {
    Op::Assert { end: End::Last, fact: term(&format!("person({name}, a, b)")).into() }
}

fn notes(ops: &[Op]) -> Vec<Bytes> {
    ops.iter().filter_map(RunNote::in_op).cloned().collect()
}

/// Lists the subjects of each run's assertions, as an engine does, and seals the notes.
fn seal(subjects: &Subjects, ops: &[Op], is_overtaken: bool) -> Vec<Bytes> {
    let (mut ops, mut written) = (ops.to_vec(), Vec::new());
    for op in &mut ops {
        match op {
            Op::Assert { fact, .. } => written.push(fact.clone()),
            Op::Note { note } if RunNote::is_one(note) => {
                let mut run = RunNote::decode(note).unwrap();
                subjects.declared.list_in(&mut run, || std::mem::take(&mut written));
                *note = run.encode().unwrap();
            }
            _ => {}
        }
    }
    subjects.seal_runs(&mut ops, is_overtaken);
    notes(&ops)
}

fn without(subject: &[u8]) -> Subjects {
    let mut subjects = subjects();
    assert!(subjects.keys.destroy(subjects.keys.id_of(subject)));
    subjects
}

fn open(subjects: &Subjects, notes: &[Bytes]) -> Vec<RunNote> {
    let effects = (0..).zip(notes.iter().cloned().map(|note| Effect::Noted { note })).collect();
    let mut change = Change { index: 1, time: 0, by: String::new(), is_by_agent: false, effects };
    assert!(subjects.open_change(&mut change).is_empty());
    assert_eq!(change.effects.len(), notes.len());
    let run = |(_, effect)| match effect {
        Effect::Noted { note } => RunNote::decode(&note),
        _ => None,
    };
    change.effects.into_iter().filter_map(run).collect()
}

/// Which of the records are lost with a subject.
fn lost_with(subject: &str, notes: &[Bytes]) -> Vec<usize> {
    let runs = open(&without(&term(subject)), notes);
    (0..runs.len()).filter(|n| runs[*n].taken == Term::atom("forgotten")).collect()
}

#[test]
fn a_record_is_lost_with_the_subjects_of_its_own_run() {
    let ops = [
        Op::Note { note: sealed(&subjects(), &term("person(rita, a, b)")) },
        call("local"),
        person("will"),
        call("local"),
        Op::Assert { end: End::Last, fact: term("paid(sue, sam, 1)").into() },
        note("at(3, 0), 0, [], [], [hunter2]"),
        note("call(add, 1), 0, local, input(add(person(ina, a, b))), [person(andy, hunter2, b)]"),
    ];
    let stored = seal(&subjects(), &ops, false);
    assert!(!stored.iter().any(|note| holds(note, "hunter2")));
    assert_eq!(open(&subjects(), &stored), open(&subjects(), &notes(&ops)));
    let lost = ["rita", "will", "sue", "sam", "ina", "andy"].map(|it| lost_with(it, &stored));
    assert_eq!(lost, [[0], [1], [2], [2], [3], [3]]);
}

#[test]
fn a_user_is_sealed_where_nothing_is_declared() {
    let keys = Subjects { declared: Declared::default(), ..subjects() };
    let ops = [call("user(erika)"), call("user(max)"), call("local")];
    let (stored, plain) = (seal(&keys, &ops, false), open(&keys, &notes(&ops)));
    assert!(!holds(&stored[0], "erika") && !holds(&stored[0], "hunter2"));
    assert_eq!(stored[2], notes(&ops)[2]);
    assert_eq!(open(&keys, &stored), plain);
    let left = open(&without(&user_subject("erika")), &stored);
    let lost = notes(&[note("call(add, 2), 0, forgotten, forgotten, forgotten")]);
    assert_eq!((&left[..1], &left[1..]), (&open(&keys, &lost)[..], &plain[1..]));
    assert_eq!(RunNote::decode(&stored[0]).unwrap(), left[0], "as a reader without keys sees it");
    assert_eq!(seal(&Subjects { keys: KeyRing::missing(), ..keys }, &ops[..1], false), lost);
}

#[test]
fn who_is_forgotten_during_a_run_gets_no_new_key_for_it() {
    let ops = [person("ann"), call("local"), person("bob"), call("local")];
    let keys = without(&term("ann"));
    assert_eq!(lost_with("ann", &seal(&keys, &ops, true)), [0]);
    assert!(lost_with("ann", &seal(&keys, &ops, false)).is_empty());
}

#[test]
fn a_run_may_touch_many_subjects() {
    let people = (0..300).map(|n| person(&n.to_string()));
    let stored = seal(&subjects(), &people.chain([call("local")]).collect::<Vec<_>>(), false);
    assert_eq!(["0", "299", "300"].map(|it| lost_with(it, &stored).len()), [1, 1, 0]);
}

#[test]
fn a_record_that_outgrows_a_term_is_left_out() {
    let text = "x".repeat(synod_term::MAX_TERM_BYTES * 4 / 5);
    let ops = [note(&format!("call(add, 1), 0, user(ann), input(add(\"{text}\")), []"))];
    let run = open(&subjects(), &seal(&subjects(), &ops, false)).remove(0);
    assert_eq!((run.caller.to_string(), run.input), ("user(ann)".to_owned(), Input::TooLarge));
}

proptest! {
    #[test]
    fn any_text_that_is_not_sealed_counts_as_forgotten(text in "(AAA[A-C])?[A-Za-z0-9=]{1,60}") {
        let ops = [note(&format!("nth(0), 0, [], [], '$sealed'(\"{text}\")"))];
        prop_assert_eq!(lost_with("ann", &notes(&ops)), [0]);
    }
}
