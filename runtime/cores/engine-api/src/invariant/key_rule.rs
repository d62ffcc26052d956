//! `partition_key/2`. The node solves it, since an event goes to the engine of its partition only.

use super::analysis::{Analysis, subterms};
use super::meaning::Meaning;
use super::rules::{rules, split};
use std::collections::BTreeSet;
use std::sync::{Mutex, OnceLock, PoisonError};
use synod_core::agenda::workflow_in;
use synod_core::invariant::is_in_dialect;
use synod_core::kb::Indicator;
use synod_solver::{Beyond, Check, Dialect, Facts, World};
use synod_term::spelling::normal;
use synod_term::{Term, shape};

/// The name of the rule.
pub const KEY_RULE: &str = "partition_key";
/// The steps that the key of one event may take, and those that each of its bytes adds. All nodes must agree in them.
const MAX_STEPS: usize = 100_000;
const STEPS_PER_BYTE: usize = 16;
/// Synod 0.3 finds no key that is nested deeper.
const LEGACY_DEPTH: usize = 64;
/// The predicate `'$key'(Key, Event)`, which calls the rule.
const KEY: &str = "$key";

/// Whether a clause means the same in all dialects, since it only takes an event apart. A rule of such clauses is stored without
/// a dialect, so that an upgrade leaves its partitions alone.
pub(super) fn is_portable(clause: &Term) -> bool {
    let [head, body] = split(clause).1 else { return false };
    let ((KEY_RULE, [event, key]), ("true" | "!", [])) = (split(head), split(body)) else {
        return false;
    };
    let is_plain = |part: &Term| match part {
        Term::Var(_) | Term::Integer(_) => true,
        Term::Atom(name) | Term::Compound(name, _) => {
            !name.starts_with(['$', '[']) && &**name != "rdiv"
        }
        _ => false,
    };
    let mut seen = BTreeSet::new();
    subterms(event).chain(subterms(key)).all(is_plain)
        && subterms(event).all(|part| !matches!(part, Term::Var(n) if !seen.insert(*n)))
}

/// Returns a rule as Synod 0.3 stores it, or why that version cannot solve it.
pub fn legacy_key_rule(encoded: &[u8]) -> Result<Vec<u8>, String> {
    let (meaning, list) = read(encoded)?;
    let (list, facts) = (meaning.to_legacy(list), BTreeSet::new());
    let goal = Term::structure(KEY_RULE, [Term::Var(u32::MAX), Term::Var(u32::MAX - 1)]);
    Analysis::new(Dialect::Legacy, &facts, &rules(list.parts())).calls(&goal)?;
    list.encode().map_err(|why| why.to_string())
}

/// Whether two stored rules are those of one program. Nodes that have loaded it before and after their space has got the third
/// feature level have it in different forms.
pub fn is_same_key_rule(one: &[u8], other: &[u8]) -> bool {
    let is_legacy_of = |old: &[u8], new: &[u8]| {
        is_in_dialect(new) && legacy_key_rule(new).is_ok_and(|it| it == old)
    };
    one == other || is_legacy_of(one, other) || is_legacy_of(other, one)
}

/// Returns the meaning of a stored rule, and the list of its clauses.
fn read(encoded: &[u8]) -> Result<(Meaning, Term), String> {
    Meaning::unwrap(&Term::decode(encoded).unwrap_or(Term::EMPTY), |list| list)
}

pub(super) fn solver_of(dialect: Dialect, clauses: &[Term]) -> Result<Check, String> {
    let [key, event] = [0, 1].map(Term::Var);
    let head = Term::structure(KEY, [key.clone(), event.clone()]);
    let entry = Term::structure(":-", [head, Term::structure(KEY_RULE, [event, key])]);
    Check::new(dialect, &[clauses, &[entry]].concat(), std::iter::empty())
}

/// The rule, ready to be solved.
#[derive(Debug)]
pub struct KeyRule {
    /// What its first clauses say if they only name an argument: a name, an arity, and the number of the argument. Each
    /// partition looks at each event, so these do not decode it.
    arguments: Vec<(String, usize, usize)>,
    meaning: Meaning,
    clauses: Vec<Term>,
    /// Most rules never need it.
    solver: OnceLock<Result<Mutex<Check>, String>>,
}

/// A key rule has no facts.
struct NoFacts;

impl World for NoFacts {
    fn find(&mut self, _: Term) -> Result<Facts, Beyond> {
        Err(Beyond)
    }

    fn more(&mut self, _: u64) -> Result<Facts, Beyond> {
        Err(Beyond)
    }
}

impl KeyRule {
    /// Reads what [`Source::key_rule`](super::Source::key_rule) returns, or what an earlier version has stored.
    pub fn new(encoded: &[u8]) -> Self {
        let (meaning, list) = read(encoded).unwrap_or((Meaning::legacy(), Term::EMPTY));
        let own = rules(list.parts()).remove(&Indicator::new(KEY_RULE, 2)).unwrap_or_default();
        let arguments = own.iter().map_while(|(head, body)| argument_in(head, body)).collect();
        Self {
            arguments,
            meaning,
            clauses: list.parts().cloned().collect(),
            solver: OnceLock::new(),
        }
    }

    /// Returns the first key of an encoded event, encoded in normal form; or the error that the rule has met.
    pub fn key(&self, spelled: &[u8]) -> Result<Option<Vec<u8>>, Term> {
        let event = normal(spelled);
        let kind = shape::predicate(&event);
        let of_result =
            (kind == Some(("activity", 2))).then(|| shape::argument(&event, 1)).flatten();
        // The steps of a workflow stay in order, whatever the program's rule says.
        if let Some([_, key, _]) = workflow_in(of_result.unwrap_or(&event)) {
            return Ok(Some(key.to_vec()));
        }
        let named = self.arguments.iter().find(|(name, arity, _)| kind == Some((name, *arity)));
        match named.and_then(|(.., n)| shape::arguments(&event).nth(*n)) {
            Some(key) if shape::is_ground(key) => Ok(Some(key.to_vec())),
            _ => self.solve(spelled, MAX_STEPS + STEPS_PER_BYTE * event.len()),
        }
    }

    fn solve(&self, event: &[u8], steps: usize) -> Result<Option<Vec<u8>>, Term> {
        let Some(event) = self.meaning.read(event) else { return Ok(None) };
        let dialect = self.meaning.dialect;
        let solver = self.solver.get_or_init(|| solver_of(dialect, &self.clauses).map(Mutex::new));
        let solver = solver.as_ref().map_err(|why| Term::atom(&**why))?;
        let mut solver = solver.lock().unwrap_or_else(PoisonError::into_inner);
        solver.allow(steps as u64);
        let found = solver.first(&Term::structure(KEY, [Term::Var(u32::MAX), event]), &mut NoFacts);
        let too_large = || Term::structure("resource_error", [Term::atom("term_size")]);
        let key = found
            .and_then(|found| found.then(|| solver.answer().ok_or_else(too_large)).transpose());
        solver.end();
        let Some(key) = key? else { return Ok(None) };
        if !key.is_data() || dialect == Dialect::Legacy && is_deeper(&key, LEGACY_DEPTH) {
            return Err(Term::atom("instantiation_error"));
        }
        key.normalized().encode().map(Some).map_err(|why| Term::atom(why.to_string()))
    }
}

/// Whether a term has compounds, lists or strings within so many others.
fn is_deeper(term: &Term, depth: usize) -> bool {
    match depth {
        0 => term.functor().is_some(),
        _ => term.parts().any(|part| is_deeper(part, depth - 1)),
    }
}

fn argument_in(head: &Term, body: &Term) -> Option<(String, usize, usize)> {
    let ([Term::Compound(name, args), key], ("true" | "!", [])) = (split(head).1, split(body))
    else {
        return None;
    };
    let mut seen = BTreeSet::new();
    let is_general = args.iter().all(|it| matches!(it, Term::Var(n) if seen.insert(*n)));
    let n = args.iter().position(|it| it == key).filter(|_| is_general)?;
    Some((name.to_string(), args.len(), n))
}
