use super::*;
use crate::command::{Command, Letter, Op, Origin, Transaction};
use crate::kb::{End, Indicator, Position};
use crate::samples;
use proptest::prelude::*;
use std::collections::BTreeSet;
use synod_term::Term;

const NAME: &str = "Erika Mustermann";

pub(super) fn subjects() -> Subjects {
    let mut declared = Declared::default();
    for (name, arity, arguments) in [("person", 3, &[1][..]), ("paid", 3, &[1, 2])] {
        let fact = Declared::fact(&Indicator::new(name, arity), arguments).encode().unwrap();
        let predicate = Indicator::new(DECLARED, 3);
        let effect = crate::change::Effect::Asserted { predicate, order: 0, fact: fact.into() };
        assert!(declared.follow(&effect) && !declared.follow(&effect));
    }
    Subjects { declared, keys: KeyRing::new([3; 32]) }
}

pub(super) fn term(text: &str) -> Vec<u8> {
    let read = synod_term::text::read(text, synod_term::text::Dialect::Scryer);
    read.unwrap().encode().unwrap()
}

pub(super) fn sealed(subjects: &Subjects, fact: &[u8]) -> bytes::Bytes {
    subjects.seal_fact(fact, &mut BTreeSet::new()).unwrap().unwrap()
}

pub(super) fn holds(bytes: &[u8], text: &str) -> bool {
    bytes.windows(text.len()).any(|part| part == text.as_bytes())
}

#[test]
fn a_fact_is_read_until_its_subject_is_forgotten() {
    let mut subjects = subjects();
    let fact = term("person(erika, \"Erika Mustermann\", X-Y-f(X))");
    let stored = sealed(&subjects, &fact);
    assert!(!holds(&stored, "erika") && !holds(&stored, NAME));
    assert_eq!(Indicator::of(&stored), Indicator::of(&fact));
    assert_eq!(sealed(&subjects, &fact), stored, "facts are found by their bytes");
    assert_eq!(sealed(&subjects, &stored), stored);
    assert_eq!(subjects.open(&stored), Opened::As(fact.clone().into()));
    assert_eq!(subjects.open(&fact), Opened::Same);
    let (id, _) = subjects.subject(&Term::atom("erika")).unwrap();
    assert!(subjects.keys.destroy(id));
    assert_eq!(subjects.open(&stored), Opened::Forgotten);
    let later = sealed(&subjects, &fact);
    assert_eq!(subjects.open(&later), Opened::As(fact.into()));
    assert_ne!(later, stored);
}

#[test]
fn what_concerns_two_is_unreadable_when_one_is_forgotten() {
    let mut subjects = subjects();
    let fact = term("paid(erika, max, 100)");
    let stored = sealed(&subjects, &fact);
    assert_eq!(subjects.open(&stored), Opened::As(fact.into()));
    let (id, _) = subjects.subject(&Term::atom("max")).unwrap();
    subjects.keys.destroy(id);
    assert_eq!(subjects.open(&stored), Opened::Forgotten);
}

#[test]
fn an_element_of_a_list_is_lost_alone() {
    let (erika, max) = ("person(erika, e, 1)", "person(max, m, 2)");
    let cases = [
        (format!("all([{erika}, {max}, x])"), Some(format!("all([{max}, x])"))),
        (format!("all([row(1, {erika}), row(2, {max})])"), Some(format!("all([row(2, {max})])"))),
        (
            format!("all([[{erika}], page([{erika}, {max}])])"),
            Some(format!("all([[], page([{max}])])")),
        ),
        (format!("all([{erika}, x])"), None),
        (format!("both({erika}, [{max}])"), None),
    ];
    for (event, rest) in cases {
        let mut subjects = subjects();
        let stored = subjects.seal_event(&term(&event), &mut BTreeSet::new()).unwrap().unwrap();
        subjects.keys.destroy(subjects.subject(&Term::atom("erika")).unwrap().0);
        let rest = rest.map_or(Opened::Forgotten, |rest| Opened::As(term(&rest).into()));
        assert_eq!(subjects.open_event(&stored), rest, "{event}");
    }
}

#[test]
fn calls_find_sealed_facts_by_their_subjects() {
    let subjects = subjects();
    let read = |text: &str| Term::decode(&term(text)).unwrap();
    let call = subjects.seal_call(&read("person(erika, N, berlin)")).unwrap();
    let Term::Compound(_, args) = call else { panic!() };
    assert_eq!(args[0], subjects.subject(&Term::atom("erika")).unwrap().1);
    assert!(matches!(args[1..], [Term::Var(_), Term::Var(_)]));
    assert!(subjects.seal_call(&read("account(erika, N)")).is_none());
}

#[test]
fn a_command_says_nothing_of_subjects_and_conflicts_with_forgetting_them() {
    let subjects = subjects();
    let origin = Origin::Session { id: 1, seq: 1, acked: 0 };
    let ops = vec![
        Op::Assert { end: End::Last, fact: term("person(erika, \"Erika Mustermann\", 1)").into() },
        Op::Emit { event: term("told(bank, [person(erika, a, b)])").into() },
        Op::Assert { end: End::Last, fact: term("city(berlin)").into() },
    ];
    let command = Command::Transact(Transaction::new(origin, 0, vec![], ops));
    let Some(Command::Transact(sealed)) = subjects.seal_command(&command, 9).unwrap() else {
        panic!()
    };
    assert_eq!((sealed.version, sealed.reads.len()), (9, 1));
    let bytes = Command::Transact(sealed.clone()).encode();
    assert!(!holds(&bytes, "erika") && !holds(&bytes, NAME) && holds(&bytes, "berlin"));
    Command::decode(&bytes).unwrap().check_terms().unwrap();
    let Op::Emit { event } = &sealed.ops[1] else { panic!() };
    assert_eq!(subjects.open(event), Opened::As(term("told(bank, [person(erika, a, b)])").into()));

    let at = Position::default();
    let letter = Letter {
        agent: "a".into(),
        epoch: 1,
        seq: 1,
        from: at,
        to: at,
        event: term("event(1-0, cli, person(erika, a, b))").into(),
        reason: "no such person: erika".into(),
        time: None,
    };
    let Some(Command::Letter(sealed)) = subjects.seal_command(&Command::Letter(letter), 9).unwrap()
    else {
        panic!()
    };
    assert!(!holds(&sealed.event, "erika") && !sealed.reason.contains("erika"));
    assert_eq!(subjects.open_text(&sealed.reason).unwrap(), "no such person: erika");
    assert_eq!(subjects.open_text("plain").unwrap(), "plain");
    let nobody = Letter { event: term("person(_, a, b)").into(), ..sealed.clone() };
    for letter in [sealed, nobody] {
        assert_eq!(subjects.seal_command(&Command::Letter(letter), 9), Ok(None));
    }
}

proptest! {
    #[test]
    fn any_term_is_opened_as_it_was(first in samples::term(), second in samples::term()) {
        let subjects = subjects();
        let fact = Term::structure("person", [Term::atom("erika"), first, second]).encode().unwrap();
        let stored = sealed(&subjects, &fact);
        prop_assert_eq!(subjects.open(&stored), Opened::As(fact.into()));
    }

    #[test]
    fn what_only_looks_sealed_stays(text in ".{0,40}") {
        let subjects = subjects();
        let fact = Term::structure("$sealed", [Term::string(text)]).encode().unwrap();
        let opened = subjects.open(&fact);
        prop_assert!(matches!(opened, Opened::Same | Opened::Forgotten) || opened == Opened::As(fact.into()));
    }
}

proptest! {
    #[test]
    fn all_spellings_are_one_subject_and_come_back_as_written(
        subject in samples::spelled().prop_filter("data", Term::is_data), value in samples::spelled(),
    ) {
        use synod_term::spelling::{is_spelled, normal};
        let mut subjects = subjects();
        let (id, key) = subjects.subject(&subject.clone().normalized()).unwrap();
        let fact = Term::structure("paid", [Term::Var(7), subject, value]).encode().unwrap();
        // The samples have terms that only look sealed.
        prop_assume!(!holds(&fact, "$sealed"));
        let event = |it: &[u8]| subjects.seal_event(it, &mut BTreeSet::new()).unwrap().unwrap();
        let stored = [sealed(&subjects, &fact), event(&fact)];
        prop_assert_eq!(normal(&stored[1]).to_vec(), normal(&event(&normal(&fact))).to_vec());
        for it in &stored {
            prop_assert_eq!(subjects.open(it), Opened::As(fact.clone().into()));
            prop_assert_eq!(Term::decode(it).unwrap().parts().nth(1).cloned(), Some(key.clone()));
            prop_assert!(is_spelled(it) || !is_spelled(&fact), "its level shows");
        }
        subjects.keys.destroy(id);
        prop_assert!(stored.iter().all(|it| subjects.open(it) == Opened::Forgotten));
    }
}
