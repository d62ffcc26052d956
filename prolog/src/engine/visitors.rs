//! What a client with a token may call in a program that exports nothing: the program's own predicates and facts, and what
//! only computes. Files, other agents and modules are reached only by the program's own clauses.
//!
//! A goal is judged by its text before it runs, so whatever it calls has to stand there.

use crate::terms::errors::{self, Ball};
use std::collections::BTreeSet;
use synod_term::Term;

/// The predicates of a program, by name and arity.
#[derive(Debug, Default)]
pub(super) struct Own {
    pub(super) rules: BTreeSet<(String, u32)>,
    pub(super) facts: BTreeSet<(String, u32)>,
}

/// Predicates that call no argument, and reach nothing beyond the goal's space.
const PLAIN: &str = "\
    !/0 </2 =/2 =../2 =:=/2 =</2 ==/2 =\\=/2 >/2 >=/2 @</2 @=</2 @>/2 @>=/2 \\=/2 \\==/2 append/2 append/3 arg/3 atom/1 \
    atom_chars/2 atom_codes/2 atom_concat/3 atom_length/2 atomic/1 between/3 broadcast/1 callable/1 char_code/2 \
    compare/3 compound/1 copy_term/2 dif/2 fail/0 false/0 float/1 functor/3 ground/1 group_pairs_by_key/2 integer/1 \
    is/2 keysort/2 last/2 length/2 list_max/2 list_min/2 list_to_set/2 max_list/2 member/2 memberchk/2 min_list/2 \
    msort/2 nonvar/1 nth0/3 nth1/3 number/1 number_chars/2 number_codes/2 numlist/3 pairs_keys/2 pairs_keys_values/3 \
    pairs_values/2 repeat/0 reverse/2 select/3 sort/2 sort/4 sub_atom/5 succ/2 sum_list/2 term_variables/2 throw/1 \
    true/0 var/1 cancel_event/1 event_time/1 caller/1 schedule_event/2 \
    date_add/4 date_format/4 date_parse/4 date_parts/3 json_get/3 json_text/2";

/// Returns which arguments of a predicate are goals.
fn goals_in(name: &str, arity: usize) -> Option<&'static [usize]> {
    Some(match (name, arity) {
        ("," | ";" | "->" | "*->" | "forall", 2) => &[0, 1],
        ("\\+" | "call" | "ignore" | "linearizable" | "once" | "transaction", 1) => &[0],
        ("countall", 2) => &[0],
        ("aggregate_all" | "bagof" | "findall" | "setof", 3) | ("as_of" | "^", 2) => &[1],
        ("catch", 3) => &[0, 2],
        _ => return None,
    })
}

/// Returns how many arguments a predicate adds to its first one, which it calls.
fn added_by(name: &str, arity: usize) -> Option<usize> {
    match (name, arity) {
        ("maplist", 2..=5) | ("foldl", 4..=5) => Some(arity - 1),
        ("exclude" | "include", 3) => Some(1),
        _ => None,
    }
}

impl Own {
    /// Returns the error for the first call in a goal that is not permitted.
    pub(super) fn permit(&self, goal: &Term) -> Result<(), Ball> {
        let mut open = vec![goal];
        // A goal from elsewhere may be nested deeply.
        while let Some(goal) = open.pop() {
            let (name, args) = parts(goal);
            let arity = args.len();
            if let Some(places) = goals_in(name, arity) {
                open.extend(places.iter().rev().map(|place| &args[*place]));
            } else if let Some(added) = added_by(name, arity) {
                let (name, given) = parts(&args[0]);
                self.permit_predicate(name, given.len() + added)?;
            } else if matches!(
                (name, arity),
                ("ascending" | "descending", 2 | 3) | ("count_facts", 2) | ("retract_range", 3)
            ) && !has(&self.rules, name, arity)
                && !has(&self.facts, name, arity)
            {
                open.push(&args[usize::from(name != "count_facts")]);
            } else if !self.writes_fact(name, args) {
                self.permit_predicate(name, arity)?;
            }
        }
        Ok(())
    }

    fn permit_predicate(&self, name: &str, arity: usize) -> Result<(), Ball> {
        let is_own = has(&self.rules, name, arity) || has(&self.facts, name, arity);
        let calls = goals_in(name, arity).is_some() || added_by(name, arity).is_some();
        if is_own && !calls || is_plain(name, arity) {
            return Ok(());
        }
        let indicator = Term::structure("/", [Term::atom(name), Term::integer(arity as u64)]);
        Err(errors::permission("call", "remote", indicator))
    }

    fn writes_fact(&self, name: &str, args: &[Term]) -> bool {
        let ("asserta" | "assertz" | "retract" | "retractall", [fact]) = (name, args) else {
            return false;
        };
        let (name, args) = parts(fact);
        has(&self.facts, name, args.len())
    }
}

fn has(predicates: &BTreeSet<(String, u32)>, name: &str, arity: usize) -> bool {
    u32::try_from(arity).is_ok_and(|arity| predicates.contains(&(name.to_owned(), arity)))
}

fn is_plain(name: &str, arity: usize) -> bool {
    let mut all = PLAIN.split(' ').filter_map(|indicator| indicator.rsplit_once('/'));
    all.any(|(known, count)| known == name && count.parse() == Ok(arity))
}

/// Returns the name and the arguments of a goal. What is no goal yet is called as by `call`.
fn parts(goal: &Term) -> (&str, &[Term]) {
    match goal {
        Term::Atom(name) => (name, &[]),
        Term::Compound(name, args) => (name, args),
        _ => ("call", &[]),
    }
}
