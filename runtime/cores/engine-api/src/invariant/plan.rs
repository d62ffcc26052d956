//! The goals by which a check starts from a changed fact (Nicolas, Acta Informatica 18, 1982).
//!
//! The goal is written out as alternatives, each a conjunction. If one has a new solution, then a call in one of its parts
//! matches a changed fact. That fact gives the values of the call's *plain* variables: those that first occur in a part
//! which calls facts directly. Facts are ground, so binding these early only selects among the solutions. A call without
//! plain variables leaves the whole alternative to be solved. A range without a limit is narrowed to the key of the new fact.

use super::analysis::{Analysis, Risk, cuts, subterms, unlimited_options};
use super::rules::{predicate_of, split};
use std::collections::{BTreeMap, BTreeSet};
use synod_core::kb::Indicator;
use synod_solver::IS_NEW;
use synod_term::Term;

/// The most alternatives. Further disjunctions stay parts of them.
const MAX_ALTERNATIVES: usize = 64;

/// What to solve after a change of a predicate.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) predicate: Indicator,
    pub(super) risk: Risk,
    /// The predicate to call with a variable for the invariant's name, and the changed fact.
    pub(super) name: String,
}

/// Returns the plans, and their clauses.
pub(super) fn plans(
    of: &mut Analysis<'_>,
    name: &Term,
    goal: &Term,
) -> Result<(Vec<Plan>, Vec<Term>), String> {
    let (mut plans, mut clauses) = (Vec::new(), Vec::new());
    for parts in alternatives(of, goal)? {
        let (mut seen, mut plain, mut movable) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
        let mut calls = Vec::new();
        for (n, part) in parts.iter().enumerate() {
            let (own, is_fact) = (variables(part), of.facts.contains(&predicate_of(part)));
            if is_fact {
                plain.extend(own.difference(&seen));
            }
            movable.push(is_fact && own.is_subset(&plain));
            let is_absence = (&own & &seen).is_subset(&plain)
                && matches!(split(part), ("\\+", [it]) if of.facts.contains(&predicate_of(it)));
            for (call, risk) in of.calls(part)? {
                calls.push((n, &variables(&call) & &plain, call, risk, is_absence));
            }
            seen.extend(own);
        }
        for (n, bound, call, risk, is_absence) in calls {
            let mut values = bound.iter().map(|n| (*n, Term::Var(*n))).collect();
            let fact = of.rename(&call, &mut values, 0)?;
            // All that the fact tells the goal.
            let mut told: Vec<_> = bound.iter().copied().map(Term::Var).collect();
            let narrowed = narrowed(of, &parts[n], &values);
            let mut rest: Vec<_> = parts.iter().zip(movable.iter().copied()).collect();
            if let Some((range, key)) = &narrowed {
                rest[n].0 = range;
                told.push(key.clone());
            } else if movable[n] {
                // The asserted fact is its solution.
                rest.remove(n);
            } else if is_absence {
                // A fact that was only replaced needs no search for what refers to it.
                rest[..=n].rotate_right(1);
            }
            of.spend(0, rest.len())?;
            let plan = Plan {
                predicate: predicate_of(&call),
                risk,
                name: format!("$plan{}", plans.len()),
            };
            let head = Term::structure(&*plan.name, [name.clone(), fact]);
            let is_new = Term::structure(IS_NEW, [Term::List(told)]);
            let body = Term::structure(",", [is_new, ordered(rest, bound)]);
            let clause = Term::structure(":-", [head, body]);
            of.spend(subterms(&clause).count(), 0)?;
            plans.push(plan);
            clauses.push(clause);
        }
    }
    Ok((plans, clauses))
}

/// If a part is a range without a limit, returns it with bounds that leave only the key of the changed fact, and that key.
/// `values` has the variables of the changed fact by those of the call.
fn narrowed(of: &Analysis<'_>, part: &Term, values: &BTreeMap<u32, Term>) -> Option<(Term, Term)> {
    let (own, options) = (predicate_of(part), unlimited_options(part)?);
    let (direction, [key @ Term::Var(n), fact, ..]) = split(part) else { return None };
    let changed =
        values.get(n).filter(|_| !of.rules.contains_key(&own) && !of.facts.contains(&own))?;
    let bounds = ["@>=", "@=<"].map(|test| Term::structure(test, [key.clone(), changed.clone()]));
    let options = Term::List([options, &bounds].concat());
    let range = Term::structure(direction, [key.clone(), fact.clone(), options]);
    // The program may have a predicate of its own with three arguments.
    let is_free =
        !of.rules.contains_key(&predicate_of(&range)) && !of.facts.contains(&predicate_of(&range));
    is_free.then(|| (range, changed.clone()))
}

/// Returns a conjunction in which movable parts follow those that bind their variables, so that indexes find their facts.
fn ordered(mut rest: Vec<(&Term, bool)>, mut bound: BTreeSet<u32>) -> Term {
    let mut parts = Vec::new();
    while let Some(&(_, may_wait)) = rest.first() {
        let is_joined = |it: &(&Term, bool)| it.1 && !variables(it.0).is_disjoint(&bound);
        let next = rest.iter().position(is_joined).filter(|_| may_wait);
        let (part, _) = rest.remove(next.unwrap_or(0));
        bound.extend(variables(part));
        parts.push(part.clone());
    }
    parts.into_iter().rfold(Term::atom("true"), |rest, part| Term::structure(",", [part, rest]))
}

fn alternatives(of: &mut Analysis<'_>, goal: &Term) -> Result<Vec<Vec<Term>>, String> {
    if cuts(goal) {
        return Ok(vec![vec![Term::structure("call", [goal.clone()])]]);
    }
    // Each with the number of its parts that are written out.
    let (mut open, mut all) = (vec![(vec![goal.clone()], 0)], Vec::new());
    while let Some((parts, n)) = open.pop() {
        of.spend(parts.len(), parts.len())?;
        let Some(part) = parts.get(n) else {
            all.push(parts);
            continue;
        };
        let ways = ways(of, part)?;
        if ways.is_empty() || all.len() + open.len() + ways.len() > MAX_ALTERNATIVES {
            open.push((parts, n + 1));
        } else {
            open.extend(
                ways.iter().rev().map(|way| ([&parts[..n], way, &parts[n + 1..]].concat(), n)),
            );
        }
    }
    Ok(all)
}

/// Returns the conjunctions that together have the solutions of a goal; none if it stays as it is.
fn ways(of: &mut Analysis<'_>, goal: &Term) -> Result<Vec<Vec<Term>>, String> {
    let (predicate, rules) = (predicate_of(goal), of.rules);
    match (split(goal), rules.get(&predicate)) {
        ((",", both @ [_, _]), _) => Ok(vec![both.to_vec()]),
        _ if of.calls(goal)?.is_empty() || of.recursive.contains(&predicate) => Ok(Vec::new()),
        ((";", [a, b]), _) if a.functor() != Some(("->", 2)) => {
            Ok(vec![vec![a.clone()], vec![b.clone()]])
        }
        (_, Some(clauses)) if !clauses.iter().any(|(_, body)| cuts(body)) => {
            clauses.iter().map(|clause| of.unfold(goal, *clause)).collect()
        }
        _ => Ok(Vec::new()),
    }
}

fn variables(term: &Term) -> BTreeSet<u32> {
    subterms(term).filter_map(|it| if let Term::Var(n) = it { Some(*n) } else { None }).collect()
}
