//! Finds the facts and the agenda's entries of a workflow by their indexes, also if they are sealed.

use bytes::Bytes;
use std::collections::BTreeSet;
use std::sync::Arc;
use synod_api::workflows::WorkflowStatus;
use synod_core::agenda::{Entry, WORKFLOW, WORKFLOW_FACTS, ended_in, workflow_about};
use synod_core::apply::{Goal, State};
use synod_core::kb::{Indicator, Position};
use synod_core::subject::Subjects;
use synod_prolog::workflow::facts_of;
use synod_prolog::workflow::parts::{Parts, name_of};
use synod_term::{Term, shape, spelling};

/// The subject of a key that names none.
const NOBODY: &str = "$nobody";
/// The most bytes of facts that are read for one workflow, since commands wait meanwhile.
const MAX_BYTES: usize = 4 << 20;

/// The predicate with one fact for each workflow of an agent.
pub fn runs_of(agent: &str) -> Indicator {
    Indicator::new(&facts_of(agent), 4)
}

/// The predicate with all else about them.
pub fn slots_of(agent: &str) -> Indicator {
    Indicator::new(&facts_of(agent), 3)
}

/// Returns the agents that have declared workflows at some time.
pub(super) fn agents(state: &State) -> Vec<String> {
    let all = state.kb().predicates().filter(|(of, _)| of.arity == 4);
    all.filter_map(|(of, _)| of.name.strip_prefix(WORKFLOW_FACTS)).map(str::to_owned).collect()
}

/// Returns the name and the arguments of an atom or a compound.
pub fn parts(term: &Term) -> (&str, &[Term]) {
    match term {
        Term::Compound(name, args) => (name, args),
        Term::Atom(name) => (name, &[]),
        _ => ("", &[]),
    }
}

/// Decodes a stored term, unless its subject was forgotten.
pub fn opened(keys: &Subjects, stored: &Bytes) -> Option<Term> {
    Term::decode_spelled(&keys.open(stored).of(stored)?).ok()
}

/// A fact of [`runs_of`].
#[derive(Clone)]
pub struct Run {
    /// The key by which the program has started it.
    pub key: Term,
    subject: Term,
    pub(super) status: WorkflowStatus,
    /// The goal that it was started with.
    pub goal: Term,
    pub(super) state: Term,
}

impl Run {
    /// Returns what is shown for a key whose signals were dropped at a time, before any start.
    pub(super) fn never_started(key: Term, micros: u64) -> Self {
        let result = Term::structure("error", [Term::atom("dropped")]);
        let state = Term::structure("ended", [Term::Float(micros as f64 / 1e6), result]);
        let (subject, goal) = (Term::atom(NOBODY), Term::atom("true"));
        Self { key, subject, status: WorkflowStatus::Ended, goal, state }
    }

    /// Reads the fact of a workflow. Returns `None` for any other term.
    pub fn read(fact: &Term) -> Option<Self> {
        let [key, subject, status, run] = parts(fact).1 else { return None };
        let ("run", [goal, _, _, state]) = parts(run) else { return None };
        let [key, subject, goal, state] = [key, subject, goal, state].map(Term::clone);
        Some(Self { key, subject, status: WorkflowStatus::named(parts(status).0)?, goal, state })
    }
}

/// Returns the key, the slot and the value in a fact of [`slots_of`].
pub fn slot_in(fact: &Term) -> Option<[&Term; 3]> {
    let [first, _, value] = parts(fact).1 else { return None };
    let ("-", [key, slot]) = parts(first) else { return None };
    Some([key, slot, value])
}

/// Returns a piece of mail without its stamp, and a signal without its start.
pub(super) fn item_of(mail: &Term) -> Term {
    let ("m", [_, item]) = parts(mail) else { return mail.clone() };
    match parts(item) {
        ("signal", [signal, _]) => Term::structure("signal", [signal.clone()]),
        _ => item.clone(),
    }
}

/// Reads one workflow of an agent from a state.
pub struct Reader<'a> {
    state: &'a mut State,
    keys: Arc<Subjects>,
    pub(super) agent: &'a str,
    bytes_left: usize,
    /// Whether anything was left out.
    pub(super) is_cut: bool,
}

impl<'a> Reader<'a> {
    /// Begins to read the workflows of an agent. `keys` open what is sealed.
    pub fn new(state: &'a mut State, keys: Arc<Subjects>, agent: &'a str) -> Self {
        Self { state, keys, agent, bytes_left: MAX_BYTES, is_cut: false }
    }

    fn subjects(&self, key: &Term) -> Vec<Term> {
        // Only the subjects that the agent's own program declares count, and the space knows those of all programs.
        let mut subjects = vec![Term::atom(NOBODY)];
        self.keys.declared.each_subject(key, |it| subjects.push(it.clone()));
        subjects
    }

    /// Finds the workflow with a key.
    pub fn run(&mut self, key: &Term) -> Option<Run> {
        let of = runs_of(self.agent);
        self.subjects(key)
            .iter()
            .find_map(|subject| Run::read(self.facts(&of, key, subject, 1).first()?))
    }

    /// Returns the first signals that are kept for a key, whether or not a workflow has it.
    pub(super) fn signals(&mut self, key: &Term, max: usize) -> Vec<Term> {
        for subject in self.subjects(key) {
            let mut found = self.values(key, &subject, Term::atom("signal"), max);
            let kept = self.values(key, &subject, Term::atom("kept"), max - found.len());
            found.extend(kept.iter().filter_map(|it| item_of(it).parts().next().cloned()));
            if !found.is_empty() {
                return found;
            }
        }
        Vec::new()
    }

    /// Returns the parts of a large branch.
    pub fn parts(&mut self, run: &Run, id: &Term) -> Parts {
        let all = self.slot(run, Term::structure("part", [id.clone()]), usize::MAX);
        all.into_iter().filter_map(|it| Some((name_of(&it)?, it))).collect()
    }

    /// Returns the positions of the dead letters that are triggers of a workflow, each with its reason.
    pub(super) fn letters(&self, run: &Run) -> Vec<(Position, String)> {
        let key = run.key.clone().normalized().encode().unwrap_or_default();
        let is_own = |trigger: &Bytes| {
            let opened = self.keys.open(trigger).of(trigger)?;
            Some(*spelling::normal(waiting_key(&opened)?) == *key)
        };
        let all = self.state.agents().get(self.agent).into_iter().flat_map(|it| &it.letters);
        all.filter(|(_, it)| is_own(&it.event) == Some(true))
            .map(|(at, it)| (*at, it.reason.clone()))
            .collect()
    }

    /// Returns the first values of a slot.
    pub fn slot(&mut self, run: &Run, slot: Term, max: usize) -> Vec<Term> {
        self.values(&run.key, &run.subject, slot, max)
    }

    fn values(&mut self, key: &Term, subject: &Term, slot: Term, max: usize) -> Vec<Term> {
        let first = Term::structure("-", [key.clone(), slot]);
        let facts = self.facts(&slots_of(self.agent), &first, subject, max);
        facts.iter().filter_map(|it| Some(slot_in(it)?[2].clone())).collect()
    }

    /// Returns the schedule or the activity of a wait, while that has no event or result in the log.
    pub(super) fn planned(&self, run: &Run, owner: &str, what: Term) -> Option<Entry> {
        let key = Term::structure(WORKFLOW, [Term::atom(self.agent), run.key.clone(), what])
            .encode()
            .ok()?;
        let sealed = self.keys.seal_event(&key, &mut BTreeSet::new()).ok().flatten();
        let number = self.state.agenda().number_of(owner, sealed.as_deref().unwrap_or(&key))?;
        let stored = self.state.planned(number).filter(|it| ended_in(it).is_none())?;
        Entry::decode(&self.keys.open(&stored).of(&stored)?)
    }

    /// The same bytes are always sealed alike, so the index of the first argument also finds sealed facts. That of the subject
    /// would lead to all workflows without one.
    fn facts(&mut self, of: &Indicator, first: &Term, subject: &Term, max: usize) -> Vec<Term> {
        let call = |first: &Term, second: &Term| {
            let args =
                [first.clone(), second.clone()].into_iter().chain((2..of.arity).map(Term::Var));
            Term::Compound((*of.name).into(), args.collect())
        };
        let sealed = |first: &Term| {
            let fact =
                self.keys.seal_fact(&call(first, subject).encode().ok()?, &mut BTreeSet::new());
            Term::decode(&fact.ok()??).ok()?.parts().next().cloned()
        };
        let mut spellings = vec![first.clone(), first.clone().normalized()];
        spellings.dedup_by_key(|it| it.encode().ok());
        let mut found = Vec::new();
        for form in spellings.iter().filter_map(sealed).chain([first.clone()]) {
            let Ok(goal) = Goal::new(call(&form, &Term::Var(1))) else { continue };
            let max = if self.bytes_left == 0 { 0 } else { max - found.len() };
            let read = self.state.read(&goal, max, self.bytes_left).unwrap_or_default();
            self.bytes_left =
                self.bytes_left.saturating_sub(read.facts.iter().map(Bytes::len).sum());
            self.is_cut |= read.more;
            found.extend(read.facts.iter().filter_map(|it| opened(&self.keys, it)));
        }
        found
    }
}

/// Returns the key of the workflow that waits for a trigger. No workflow waits for the report of a late signal.
pub(super) fn waiting_key(trigger: &[u8]) -> Option<&[u8]> {
    let [_, key, what] = workflow_about(trigger)?;
    (shape::predicate(what) != Some(("late", 0))).then_some(key)
}
