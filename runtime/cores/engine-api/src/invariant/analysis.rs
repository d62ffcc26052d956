//! What a goal calls: which rules, and which facts with what effect on its solutions.

use super::rules::{Rules, predicate_of, split};
use std::collections::{BTreeMap, BTreeSet};
use synod_core::kb::Indicator;
use synod_solver::{Dialect, is_function, is_provided};
use synod_term::Term;

/// How deeply terms, goals and calls of rules may be nested.
const MAX_DEPTH: usize = 200;
/// The most parts of terms that an analysis makes.
const MAX_SIZE: usize = 1 << 20;

/// Which changes of the facts of a call can give the goal a solution.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Risk {
    Asserted,
    Retracted,
    Both,
}

impl Risk {
    fn negated(self) -> Self {
        match self {
            Self::Asserted => Self::Retracted,
            Self::Retracted => Self::Asserted,
            Self::Both => Self::Both,
        }
    }
}

/// Errors are texts for the author of the goal.
pub(super) struct Analysis<'a> {
    dialect: Dialect,
    pub(super) facts: &'a BTreeSet<Indicator>,
    pub(super) rules: &'a Rules<'a>,
    /// All predicates that were met.
    pub(super) called: BTreeSet<Indicator>,
    /// All functions that were met.
    pub(super) functions: BTreeSet<Indicator>,
    /// The predicates of which ranges are read, each with the argument.
    pub(super) ranges: BTreeSet<(Indicator, u32)>,
    pub(super) recursive: BTreeSet<Indicator>,
    /// The rules that are being entered, and those that were entered with any arguments.
    path: Vec<Indicator>,
    general: BTreeSet<(Indicator, Risk)>,
    found: Vec<(Term, Risk)>,
    variables: u32,
    size: usize,
}

/// Whether a goal has a cut that reaches beyond it.
pub(super) fn cuts(goal: &Term) -> bool {
    match split(goal) {
        ("," | ";" | "->", [a, b]) => cuts(a) || cuts(b),
        (name, args) => name == "!" && args.is_empty(),
    }
}

/// Returns a term and all terms in it.
pub(super) fn subterms(term: &Term) -> impl Iterator<Item = &Term> {
    let mut pending = vec![term];
    std::iter::from_fn(move || pending.pop().inspect(|term| pending.extend(term.parts())))
}

impl<'a> Analysis<'a> {
    pub(super) fn new(
        dialect: Dialect,
        facts: &'a BTreeSet<Indicator>,
        rules: &'a Rules<'a>,
    ) -> Self {
        let (called, functions, ranges, recursive, path, general, found) = Default::default();
        Self {
            dialect,
            facts,
            rules,
            called,
            functions,
            ranges,
            recursive,
            path,
            general,
            found,
            variables: 0,
            size: 0,
        }
    }

    pub(super) fn spend(&mut self, size: usize, depth: usize) -> Result<(), String> {
        self.size += size;
        if depth > MAX_DEPTH {
            return Err(format!("its goals, terms or rules are nested more than {MAX_DEPTH} deep"));
        }
        let error = || format!("with its rules written out, it has more than {MAX_SIZE} parts");
        (self.size <= MAX_SIZE).then_some(()).ok_or_else(error)
    }

    fn variable(&mut self) -> Term {
        self.variables += 1;
        Term::Var(self.variables)
    }

    /// Replaces the variables of a term by their values, or else by new ones.
    pub(super) fn rename(
        &mut self,
        term: &Term,
        values: &mut BTreeMap<u32, Term>,
        depth: usize,
    ) -> Result<Term, String> {
        self.spend(1, depth)?;
        let mut parts = Vec::new();
        for part in term.parts() {
            parts.push(self.rename(part, values, depth + 1)?);
        }
        Ok(match term {
            Term::Var(n) => {
                let value = values.entry(*n).or_insert_with(|| self.variable());
                self.spend(subterms(value).count(), depth + depth_of(value))?;
                value.clone()
            }
            Term::Compound(name, _) => Term::Compound(name.clone(), parts),
            // Not by the constructors, which would drop the spelling.
            Term::List(_) => Term::List(parts),
            Term::Partial(..) => {
                let tail = parts.pop().unwrap_or(Term::EMPTY);
                Term::Partial(parts, Box::new(tail))
            }
            _ => term.clone(),
        })
    }

    /// Returns the goals that a call comes to by a clause: the unifications that its head needs, and its body.
    pub(super) fn unfold(
        &mut self,
        call: &Term,
        (head, body): (&Term, &Term),
    ) -> Result<Vec<Term>, String> {
        let (mut values, mut goals) = (BTreeMap::new(), Vec::new());
        for (formal, actual) in head.parts().zip(call.parts().cloned()) {
            match formal {
                Term::Var(n) if !values.contains_key(n) => drop(values.insert(*n, actual)),
                _ => {
                    goals.push(Term::structure("=", [actual, self.rename(formal, &mut values, 0)?]))
                }
            }
        }
        goals.push(self.rename(body, &mut values, 0)?);
        Ok(goals)
    }

    /// Returns terms of which each call of facts that a goal ever makes is an instance.
    pub(super) fn calls(&mut self, goal: &Term) -> Result<Vec<(Term, Risk)>, String> {
        self.general.clear();
        self.body(goal, Risk::Asserted, 0)?;
        Ok(std::mem::take(&mut self.found))
    }

    fn body(&mut self, goal: &Term, risk: Risk, depth: usize) -> Result<(), String> {
        self.walk(goal, if cuts(goal) { Risk::Both } else { risk }, depth)
    }

    fn walk(&mut self, goal: &Term, risk: Risk, depth: usize) -> Result<(), String> {
        self.spend(1, depth)?;
        let (of, depth) = (predicate_of(goal), depth + 1);
        self.called.insert(of.clone());
        match split(goal) {
            ("", _) => Err("it calls a variable, or a term that is no goal".to_owned()),
            ("!", []) => Ok(()),
            ("," | ";", [a, b]) => {
                self.walk(a, risk, depth).and_then(|()| self.walk(b, risk, depth))
            }
            ("->", [a, b]) => {
                self.walk(a, Risk::Both, depth).and_then(|()| self.walk(b, risk, depth))
            }
            ("\\+", [goal]) => self.body(goal, risk.negated(), depth),
            ("findall", [_, goal, _]) => self.walk(goal, Risk::Both, depth),
            ("call", [goal, more @ ..]) => self.body(&extended(goal, more), risk, depth),
            _ if self.facts.contains(&of) => {
                self.found.push((goal.clone(), risk));
                Ok(())
            }
            _ if self.rules.contains_key(&of) => self.enter(of, goal, risk, depth),
            _ => self.library(goal, risk, depth),
        }
    }

    fn library(&mut self, goal: &Term, risk: Risk, depth: usize) -> Result<(), String> {
        let (name, args) = split(goal);
        let is_provided = is_provided(self.dialect, name, args.len() as u32);
        match (name, args) {
            ("once", [goal]) => self.walk(goal, Risk::Both, depth),
            ("forall", [each, holds]) => {
                self.body(each, risk.negated(), depth)?;
                self.body(holds, risk, depth)
            }
            ("aggregate_all", [what, goal, _]) => match split(what) {
                ("count", []) | ("sum" | "max" | "min" | "bag" | "set", [_]) => {
                    self.walk(goal, Risk::Both, depth)
                }
                _ => Err("aggregate_all/3 takes count, sum/1, max/1, min/1, bag/1 or set/1".into()),
            },
            ("maplist", [closure, _] | [closure, _, _]) | ("foldl", [closure, _, _, _]) => {
                let more: Vec<_> = goal.parts().skip(1).map(|_| self.variable()).collect();
                self.body(&extended(closure, &more), risk, depth)
            }
            ("is" | "<" | ">" | "=<" | ">=" | "=:=" | "=\\=", sides @ [_, _]) => {
                for (name, n) in sides.iter().flat_map(subterms).filter_map(Term::predicate) {
                    if !is_function(self.dialect, name, n) {
                        return Err(format!("invariants have no function {name}/{n}"));
                    }
                    self.functions.insert(Indicator::new(name, n as u32));
                }
                Ok(())
            }
            ("count_facts", [fact, _]) if is_provided => self.facts_of(goal, fact, Risk::Both),
            ("ascending" | "descending", [key, fact, ..]) if is_provided => {
                let risk = if unlimited_options(goal).is_some() { risk } else { Risk::Both };
                self.facts_of(goal, fact, risk)?;
                let argument = fact.parts().position(|it| it == key && matches!(key, Term::Var(_)));
                let argument = argument.ok_or_else(|| {
                    format!(
                        "the key of {} must be a variable argument of the fact",
                        predicate_of(goal)
                    )
                })?;
                self.ranges.insert((predicate_of(fact), argument as u32 + 1));
                Ok(())
            }
            ("setof" | "bagof", [_, _, _]) => {
                Err("use findall/3 and sort/2 in the place of setof/3 and bagof/3".to_owned())
            }
            _ if is_provided => Ok(()),
            _ => Err(format!(
                "it calls {}, which is neither replicated, nor a plain rule in the program's text, nor one of the \
                 predicates that the documentation of invariant/2 lists",
                predicate_of(goal)
            )),
        }
    }

    /// Notes the facts of which a goal reads a range or the number.
    fn facts_of(&mut self, goal: &Term, fact: &Term, risk: Risk) -> Result<(), String> {
        if !self.facts.contains(&predicate_of(fact)) {
            return Err(format!(
                "{} needs a call of a replicated predicate, written out in its argument",
                predicate_of(goal)
            ));
        }
        self.called.insert(predicate_of(fact));
        self.found.push((fact.clone(), risk));
        Ok(())
    }

    fn enter(
        &mut self,
        of: Indicator,
        call: &Term,
        risk: Risk,
        depth: usize,
    ) -> Result<(), String> {
        let (mut call, clauses) = (call.clone(), &self.rules[&of]);
        if self.path.contains(&of) {
            self.recursive.insert(of.clone());
            if !self.general.insert((of.clone(), risk)) {
                return Ok(());
            }
            let any: Vec<_> = call.parts().map(|_| self.variable()).collect();
            call = extended(&Term::atom(&*of.name), &any);
        }
        self.path.push(of);
        for &(head, body) in clauses.iter().filter(|(_, body)| split(body) != ("true", &[])) {
            // The arguments of the call only narrow down the facts. What may be called does not depend on them.
            let values = head.parts().zip(call.parts()).filter_map(|pair| match pair {
                (Term::Var(n), actual @ Term::Var(_)) => Some((*n, actual.clone())),
                _ => None,
            });
            let body = self.rename(body, &mut values.collect(), 0)?;
            self.body(&body, risk, depth)?;
        }
        self.path.pop();
        Ok(())
    }
}

/// Returns the options of a range if it certainly has no limit. With one, a fact that goes makes room for another.
pub(super) fn unlimited_options(goal: &Term) -> Option<&[Term]> {
    match split(goal) {
        ("ascending" | "descending", [_, _]) => Some(&[]),
        ("ascending" | "descending", [_, _, Term::List(options)]) => {
            options.iter().all(|it| split(it).1.len() == 2).then_some(options)
        }
        _ => None,
    }
}

fn depth_of(term: &Term) -> usize {
    term.parts().map(|part| 1 + depth_of(part)).max().unwrap_or(0)
}

fn extended(closure: &Term, more: &[Term]) -> Term {
    let (name, args) = split(closure);
    if more.is_empty() {
        closure.clone()
    } else {
        Term::Compound(name.into(), [args, more].concat())
    }
}
