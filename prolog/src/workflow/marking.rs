//! Marks the goals that may wait as `'$at'(Site, Line, Goal)`.
//!
//! A site is a digest of its clause up to and with the goal. If a later program has the same site, it has bound the same
//! variables by then, so a parked workflow can go on with the rest of the new clause.

use super::MAIN;
use super::source::{Clause, Predicate, Source, Waits};
use crate::lint::places::{Written, written_clause};
use crate::terms::arguments::{arguments, indicator};
use std::collections::BTreeSet;
use synod_term::Term;

/// Goals that are nested deeper get no mark. They wait all the same.
const MAX_LEVELS: usize = 500;

struct Marker<'a> {
    source: &'a Source,
    module: &'a str,
    /// The numbers of the clause's variables with their names, if its text tells these.
    names: Option<Vec<(u32, &'a str)>>,
    /// The names in the rest of the text, with their lines.
    words: &'a [(&'a str, u32)],
    line: u32,
    so_far: blake3::Hasher,
    /// Those of the predicate, whose clauses may begin alike.
    sites: &'a mut BTreeSet<u32>,
}

impl Source {
    /// Returns `rule(Head, Env, Body)` for each clause.
    pub(super) fn marked<'t>(
        &self,
        of: &Predicate,
        text_of: impl Fn(&str) -> Option<&'t str>,
    ) -> Vec<Term> {
        let mut sites = BTreeSet::new();
        let rule = |clause: &Clause| {
            let Clause { head, body, file, line } = clause;
            let text = text_of(file).filter(|_| body.predicate() != Some(("true", 0)));
            let Written { variables, words } =
                text.and_then(|it| written_clause(it, *line, &of.name)).unwrap_or_default();
            let numbers = variables_of(&[body, head]);
            let names = (numbers.len() == variables.len())
                .then(|| numbers.into_iter().zip(variables).filter(|it| it.1 != "_").collect());
            let (module, so_far, sites) = (&*of.module, blake3::Hasher::new(), &mut sites);
            let mut marker =
                Marker { source: self, module, names, words: &words, line: *line, so_far, sites };
            marker.pass(head);
            let body = marker.goal(body, 0);
            let binding =
                |(n, name): (u32, &str)| Term::structure("=", [Term::atom(name), Term::Var(n)]);
            let bindings =
                marker.names.map(|all| Term::List(all.into_iter().map(binding).collect()));
            let env = [
                Term::atom(if module == self.main { MAIN } else { module }),
                indicator((&*of.name, of.arity as u32)),
                Term::atom(file.rsplit('/').next().unwrap_or_default()),
                bindings.unwrap_or(Term::atom("none")),
            ];
            Term::structure("rule", [head.clone(), Term::structure("env", env), body])
        };
        of.clauses.iter().map(rule).collect()
    }
}

impl Marker<'_> {
    fn goal(&mut self, goal: &Term, level: usize) -> Term {
        let key = goal.predicate().unwrap_or_default();
        let is_control = level < MAX_LEVELS && self.source.resolve(self.module, key).is_none();
        let ([yes, no], level) = (["true", "fail"].map(Term::atom), level + 1);
        match (if is_control { key.0 } else { "" }, arguments(goal)) {
            (";", [Term::Compound(name, args), otherwise])
                if &**name == "->" && args.len() == 2 =>
            {
                self.choice([&args[0], &args[1], otherwise], level)
            }
            ("->", [condition, then]) => self.choice([condition, then, &no], level),
            ("\\+", [inner]) if let Some(forall) = self.as_forall(inner) => {
                self.goal(&forall, level)
            }
            ("\\+" | "not", [condition]) => self.choice([condition, &no, &yes], level),
            ("once", [condition]) => self.choice([condition, &yes, &no], level),
            ("ignore", [condition]) => self.choice([condition, &yes, &yes], level),
            ("*->", [condition, then]) => {
                self.pass(condition);
                Term::structure("*->", [condition.clone(), self.goal(then, level)])
            }
            (name @ ("," | ";"), [a, b]) => {
                Term::structure(name, [self.goal(a, level), self.goal(b, level)])
            }
            ("catch", [inner, catcher, recovery]) => {
                let inner = self.apart(inner, level);
                self.pass(catcher);
                Term::structure("catch", [inner, catcher.clone(), self.goal(recovery, level)])
            }
            _ => {
                let line = self.pass(goal);
                let call = match goal {
                    Term::Var(_) => Term::structure("call", [goal.clone()]),
                    _ => goal.clone(),
                };
                if level > MAX_LEVELS || !self.may_wait(goal) {
                    return call;
                }
                self.mark(self.so_far.finalize(), line, call)
            }
        }
    }

    /// Returns the call of `forall/2` that a library may have expanded into the negation of this goal, if its action waits.
    fn as_forall(&self, negated: &Term) -> Option<Term> {
        let (Some((",", 2)), [condition, last]) = (negated.predicate(), arguments(negated)) else {
            return None;
        };
        let (Some(("\\+", 1)), [action]) = (last.predicate(), arguments(last)) else { return None };
        let is_it = !self.may_wait(condition)
            && self.source.goal_waits(self.module, action) == Waits::Yes
            && self.source.resolve(self.module, ("forall", 2)).is_none();
        is_it.then(|| Term::structure("forall", [condition.clone(), action.clone()]))
    }

    fn choice(&mut self, [condition, then, otherwise]: [&Term; 3], level: usize) -> Term {
        let first = Term::structure("->", [self.apart(condition, level), self.goal(then, level)]);
        Term::structure(";", [first, self.goal(otherwise, level)])
    }

    /// Marks a goal whose bindings have to be undone if it fails or throws.
    fn apart(&mut self, goal: &Term, level: usize) -> Term {
        // What follows the goal depends only on which variables it has, so a fix may change the rest of it.
        let (mut outer, own) = (self.so_far.update(b"(").clone(), variables_of(&[goal]));
        for (_, name) in self.names.iter().flatten().filter(|it| own.contains(&it.0)) {
            outer.update(name.as_bytes()).update(b" ");
        }
        let inner = self.goal(goal, level);
        self.so_far.update(b")");
        match self.may_wait(goal) {
            true => self.mark(outer.finalize(), self.line, Term::structure("$apart", [inner])),
            false => inner,
        }
    }

    fn may_wait(&self, goal: &Term) -> bool {
        self.source.goal_waits(self.module, goal) > Waits::Never
    }

    fn mark(&mut self, digest: blake3::Hash, line: u32, goal: Term) -> Term {
        let [a, b, c, d, ..] = *digest.as_bytes();
        let mut site = u32::from_le_bytes([a, b, c, d]);
        while !self.sites.insert(site) {
            site = site.wrapping_add(1);
        }
        Term::structure("$at", [Term::integer(site), Term::integer(line), goal])
    }

    /// Goes over a term of the clause, and returns its line.
    fn pass(&mut self, term: &Term) -> u32 {
        let (mut open, mut first) = (vec![term], None);
        while let Some(part) = open.pop() {
            let text = match (part, part.predicate()) {
                (Term::Var(n), _) => {
                    let name = self.names.iter().flatten().find(|it| it.0 == *n);
                    name.map_or("_", |it| it.1).to_owned()
                }
                (_, Some((name, arity))) => {
                    let is_it = |it: &(&str, u32)| it.0 == name && !matches!(name, "true" | "fail");
                    // An operator stands behind its first operand, so only the term itself is looked for further on.
                    let reach = if first.is_none() && name != "is" { self.words.len() } else { 2 };
                    if let Some(at) = self.words.iter().take(reach).position(is_it) {
                        (self.line, self.words) = (self.words[at].1, &self.words[at + 1..]);
                    }
                    format!("{name}/{arity}")
                }
                (Term::List(items) | Term::Partial(items, _), _) => format!("[{}", items.len()),
                _ => part.to_string(),
            };
            first.get_or_insert(self.line);
            self.so_far.update(text.as_bytes()).update(b"\0");
            open.extend(part.parts().collect::<Vec<_>>().into_iter().rev());
        }
        first.unwrap_or(self.line)
    }
}

/// Returns the variables of some terms in the order of the text, of which the last term is the first.
fn variables_of(terms: &[&Term]) -> Vec<u32> {
    let (mut open, mut seen, mut found) = (terms.to_vec(), BTreeSet::new(), Vec::new());
    while let Some(part) = open.pop() {
        match part {
            Term::Var(n) => found.extend(seen.insert(*n).then_some(*n)),
            _ => open.extend(part.parts().collect::<Vec<_>>().into_iter().rev()),
        }
    }
    found
}
