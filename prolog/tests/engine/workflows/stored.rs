//! What a space has of each generated workflow, in the terms of the model.

use std::collections::BTreeMap;
use synod_core::agenda::{Entry, SCHEDULES};
use synod_core::apply::State;
use synod_core::kb::Indicator;
use synod_term::Term;

#[derive(Debug, Default)]
pub(super) struct Stored {
    pub(super) status: Option<String>,
    pub(super) notes: Vec<u32>,
    pub(super) untaken: Vec<u32>,
    /// The deadlines and activities by the numbers of their goals, each with its number in the agenda.
    pub(super) pending: BTreeMap<u32, (i64, Entry)>,
    /// The last arguments of the keys of the activities that are to be withdrawn.
    pub(super) withdrawn: Vec<Term>,
}

/// Returns the part of a term at a path.
pub(super) fn at<'a>(term: &'a Term, path: &[usize]) -> &'a Term {
    path.iter().fold(term, |term, n| term.parts().nth(*n).unwrap())
}

pub(super) fn number(term: &Term) -> u32 {
    term.to_string().parse().unwrap()
}

pub(super) fn name(term: &Term) -> &str {
    term.predicate().unwrap_or_default().0
}

/// Reads the workflows whose keys are the numbers below `count`.
pub(super) fn read(state: &State, count: usize) -> Vec<Stored> {
    let mut all: Vec<Stored> = (0..count).map(|_| Stored::default()).collect();
    let facts = |name, arity| {
        let all = state
            .kb()
            .predicate(&Indicator::new(name, arity))
            .into_iter()
            .flat_map(|it| it.facts_after(None));
        all.map(|(_, it)| Term::decode_spelled(&it.bytes).unwrap())
    };
    for fact in facts("noted", 2) {
        all[number(at(&fact, &[0])) as usize].notes.push(number(at(&fact, &[1])));
    }
    for fact in facts("workflow:anna", 4) {
        let status = match name(at(&fact, &[2])) {
            "ended" if name(at(&fact, &[3, 3, 1])) == "ok" => "ok",
            "ended" => name(at(&fact, &[3, 3, 1, 0])),
            status => status,
        };
        all[number(at(&fact, &[0])) as usize].status = Some(status.to_owned());
    }
    for fact in facts("workflow:anna", 3) {
        let value = at(&fact, &[2]);
        let item = if name(value) == "m" { at(value, &[1]) } else { value };
        let signal = match name(at(&fact, &[0, 1])) {
            "signal" => value,
            "kept" | "mail" if name(item) == "signal" => at(item, &[0]),
            _ => continue,
        };
        all[number(at(&fact, &[0, 0])) as usize].untaken.push(number(at(signal, &[1])));
    }
    for (_, n) in
        [SCHEDULES, "anna"].into_iter().flat_map(|owner| state.agenda().queues(owner).flatten())
    {
        let entry = Entry::decode(&state.planned(*n).unwrap()).unwrap();
        let of = &mut all[number(at(&entry.key, &[1])) as usize];
        let goal = match (name(at(&entry.key, &[2])), &*entry.owner) {
            ("expire", _) => continue,
            ("$withdraw", _) => {
                of.withdrawn.push(entry.work);
                continue;
            }
            (_, SCHEDULES) => (entry.due % super::ROUND_MICROS / 1_000_000) as u32,
            _ => number(at(&entry.work, &[0])),
        };
        of.pending.insert(goal, (*n, entry));
    }
    all
}
