//! `partition_key/2`. The node solves it, since an event goes to the engine of its partition only.

use super::Source;
use super::analysis::{Analysis, is_provided};
use super::heap::unbound;
use super::rules::{rules, split};
use super::solver::{Clauses, Solver, clauses};
use std::collections::{BTreeMap, BTreeSet};
use synod_core::command::MAX_RULE_BYTES;
use synod_core::kb::{Indicator, Kb};
use synod_core::transaction::View;
use synod_term::spelling::normal;
use synod_term::{Term, shape};

/// The name of the rule.
pub const KEY_RULE: &str = "partition_key";
/// The steps that the key of one event may take, and those that each of its bytes adds. All nodes must agree in them.
const MAX_STEPS: usize = 100_000;
const STEPS_PER_BYTE: usize = 16;

impl Source<'_> {
    /// Returns the clauses that keys need as an encoded list, or why the node cannot solve them.
    pub fn key_rule(&self) -> Result<Vec<u8>, String> {
        let (all, rule) = (rules(self.clauses.iter().copied()), Indicator::new(KEY_RULE, 2));
        if !all.contains_key(&rule) && !self.opaque.contains(&rule) {
            return Err(
                "it has no clause: add one such as `partition_key(deposit(Account, _), Account).`"
                    .into(),
            );
        }
        let (mut analysis, mut needed) = (Analysis::new(&self.facts, &all), Vec::new());
        let goal = Term::structure(KEY_RULE, [Term::Var(0), Term::Var(1)]);
        let goal = analysis.rename(&goal, &mut BTreeMap::new(), 0)?;
        let calls = analysis.calls(&goal);
        for of in &std::mem::take(&mut analysis.called) {
            if self.facts.contains(of) {
                return Err(format!(
                    "it reads the facts of {of}, which can change: put the key into the event"
                ));
            }
            if self.opaque.contains(of) || self.foreign.contains(of) && is_provided(of) {
                return Err(format!(
                    "{of} is dynamic, tabled, expanded or defined in several places: use plain rules"
                ));
            }
            for &(head, body) in all.get(of).into_iter().flatten() {
                let clause = Term::structure(":-", [head.clone(), body.clone()]);
                needed.push(analysis.rename(&clause, &mut BTreeMap::new(), 0)?);
            }
        }
        calls?;
        let encoded =
            Term::list(needed).normalized().encode().ok().filter(|it| it.len() <= MAX_RULE_BYTES);
        encoded.ok_or_else(|| format!("with its rules it has more than {MAX_RULE_BYTES} bytes"))
    }
}

/// The rule, ready to be solved.
#[derive(Debug)]
pub struct KeyRule {
    /// What its first clauses say if they only name an argument: a name, an arity, and the number of the argument. Each
    /// partition looks at each event, so these do not decode it.
    arguments: Vec<(String, usize, usize)>,
    clauses: Clauses,
}

impl KeyRule {
    /// Reads what [`Source::key_rule`] returns.
    pub fn new(encoded: &[u8]) -> Self {
        let list = Term::decode(encoded).unwrap_or(Term::EMPTY);
        let mut all = rules(list.parts());
        let own = all.entry(Indicator::new(KEY_RULE, 2)).or_default();
        let arguments = own.iter().map_while(|(head, body)| argument_in(head, body)).collect();
        Self { arguments, clauses: clauses(&all) }
    }

    /// Returns the first key of an encoded event, encoded in normal form; or the error that the rule has met.
    pub fn key(&self, event: &[u8]) -> Result<Option<Vec<u8>>, Term> {
        let event = normal(event);
        let kind = shape::predicate(&event);
        let named = self.arguments.iter().find(|(name, arity, _)| kind == Some((name, *arity)));
        match named.and_then(|(.., n)| shape::arguments(&event).nth(*n)) {
            Some(key) if shape::is_ground(key) => Ok(Some(key.to_vec())),
            _ => self.solve(&event),
        }
    }

    fn solve(&self, event: &[u8]) -> Result<Option<Vec<u8>>, Term> {
        let Ok(term) = Term::decode(event) else { return Ok(None) };
        let (facts, mut kb, mut view) = (BTreeSet::new(), Kb::new(), View::default());
        let mut solver = Solver::new(&facts, &self.clauses, &mut kb, &mut view);
        solver.heap.steps = MAX_STEPS + STEPS_PER_BYTE * event.len();
        let (event, key) = (solver.heap.import(&term), solver.heap.import(&Term::Var(0)));
        let goal = solver.heap.named(KEY_RULE.into(), [event, key]);
        if !solver.solve(goal)? {
            return Ok(None);
        }
        let key = Some(solver.heap.export(key)?).filter(Term::is_data).ok_or_else(unbound)?;
        key.normalized().encode().map(Some).map_err(|why| Term::atom(why.to_string()))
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
