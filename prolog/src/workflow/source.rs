//! The predicates of a program, and which of them wait.

use super::MAIN;
use super::calls::{Call, acts_outside, calls, is_wait, is_word, is_write};
use crate::terms::arguments::arguments;
use std::collections::{BTreeMap, BTreeSet};
use synod_term::Term;

/// A clause as its engine has read it.
#[derive(Debug)]
pub(crate) struct Clause {
    pub(crate) head: Term,
    pub(crate) body: Term,
    pub(crate) file: String,
    pub(crate) line: u32,
}

/// Whether a goal waits, by its text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Waits {
    #[default]
    Never,
    /// It calls a goal that it is given.
    Perhaps,
    Yes,
}

#[derive(Debug, Default)]
pub(crate) struct Predicate {
    pub(super) module: String,
    pub(super) name: String,
    pub(super) arity: usize,
    pub(crate) clauses: Vec<Clause>,
    /// Whether only the engine can run it, as a dynamic or tabled one.
    pub(crate) is_opaque: bool,
    pub(crate) is_exported: bool,
    pub(crate) is_replicated: bool,
    pub(super) waits: Waits,
    /// Whether it may do what no rollback undoes.
    acts: bool,
    /// The clauses for the interpreter.
    pub(super) rules: Vec<Term>,
}

/// A program with workflows.
#[derive(Debug, Default)]
pub(crate) struct Source {
    /// The module that declares them.
    pub(crate) main: String,
    pub(crate) declared: BTreeSet<(String, u32)>,
    /// The declarations of meta-predicates.
    pub(crate) modes: Vec<Term>,
    pub(super) predicates: Vec<Predicate>,
    by_name: BTreeMap<String, Vec<usize>>,
}

/// What the interpreter asks about.
#[derive(Debug)]
pub(crate) struct Compiled {
    pub(crate) source: Source,
    /// The arguments of the clauses of `on/1` that may take the end of a workflow.
    pub(crate) handlers: Vec<Term>,
}

impl Source {
    /// Returns a predicate, which is new if it was unknown.
    pub(crate) fn define(&mut self, module: &str, (name, arity): (&str, usize)) -> &mut Predicate {
        let (all, named) = (&mut self.predicates, self.by_name.entry(name.to_owned()).or_default());
        let known = named.iter().find(|n| all[**n].arity == arity && all[**n].module == module);
        let number = known.copied().unwrap_or_else(|| {
            let (module, name) = (module.to_owned(), name.to_owned());
            named.push(all.len());
            all.push(Predicate { module, name, arity, ..Predicate::default() });
            all.len() - 1
        });
        &mut all[number]
    }

    /// Returns the number of the predicate that a name means in a module, unless it is a library's.
    pub(super) fn resolve(&self, module: &str, (name, arity): (&str, usize)) -> Option<usize> {
        let module = if module == MAIN { &self.main } else { module };
        let rank = |n: &usize| {
            let it = Some(&self.predicates[*n]).filter(|it| it.arity == arity)?;
            // A module has imported the waits from library(synod), whatever `user` defines.
            let is_inherited = it.module == "user" && !is_wait((name, arity));
            Some((
                [it.module == module, it.is_exported, is_inherited].iter().position(|is| *is)?,
                *n,
            ))
        };
        Some(self.by_name.get(name)?.iter().filter_map(rank).min()?.1)
    }

    /// Whether the main module has a predicate.
    pub(crate) fn has(&self, key: (&str, usize)) -> bool {
        self.resolve(MAIN, key).is_some()
    }

    pub(super) fn callee(&self, call: &Call<'_>) -> Option<usize> {
        self.resolve(call.module, call.key()?)
    }

    pub(super) fn calls<'a>(&self, module: &'a str, goal: &'a Term) -> Vec<Call<'a>> {
        calls(module, goal, |call| self.callee(call).is_some())
    }

    pub(super) fn waits(&self, call: &Call<'_>) -> Waits {
        match (self.callee(call), call.key()) {
            (Some(own), _) => self.predicates[own].waits,
            (_, Some(key)) if is_wait(key) => Waits::Yes,
            (_, None | Some((":", _))) => Waits::Perhaps,
            _ => Waits::Never,
        }
    }

    pub(super) fn goal_waits(&self, module: &str, goal: &Term) -> Waits {
        let open = self.calls(module, goal).into_iter().filter(|it| it.barrier.is_none());
        open.map(|it| self.waits(&it)).max().unwrap_or_default()
    }

    /// Finds out which predicates wait.
    pub(crate) fn analyse(&mut self) {
        let (mut callers, mut raised) = (vec![Vec::new(); self.predicates.len()], Vec::new());
        for (n, it) in self.predicates.iter().enumerate() {
            let all = it.clauses.iter().flat_map(|clause| self.calls(&it.module, &clause.body));
            for call in all.filter(|it| it.barrier.is_none()) {
                match self.callee(&call) {
                    Some(callee) => callers[callee].push(n),
                    None => raised.push((n, self.waits(&call))),
                }
            }
        }
        while let Some((n, waits)) = raised.pop() {
            let it = &mut self.predicates[n];
            if it.waits < waits && !it.is_opaque {
                it.waits = waits;
                raised.extend(callers[n].iter().map(|caller| (*caller, waits)));
            }
        }
    }

    fn acts(&self, call: &Call<'_>) -> bool {
        let written = || call.goal.parts().next().and_then(Term::predicate);
        call.key().is_some_and(|key| {
            acts_outside(key.0) || is_write(key) && written().is_some_and(|it| self.is_local(it))
        })
    }

    /// Whether only this engine has the clauses of such a head.
    pub(crate) fn is_local(&self, key: (&str, usize)) -> bool {
        key != (":", 2)
            && !self.resolve(MAIN, key).is_some_and(|n| self.predicates[n].is_replicated)
    }

    fn find_acting(&mut self) {
        let (mut callers, mut found) = (vec![Vec::new(); self.predicates.len()], Vec::new());
        for (n, it) in self.predicates.iter().enumerate() {
            for call in it.clauses.iter().flat_map(|clause| self.calls(&it.module, &clause.body)) {
                match self.callee(&call) {
                    Some(callee) => callers[callee].push(n),
                    None => found.extend(self.acts(&call).then_some(n)),
                }
            }
        }
        while let Some(n) = found.pop() {
            self.predicates[n].acts = true;
            found.append(&mut callers[n]);
        }
    }

    /// Prepares the clauses of the predicates that wait, and drops all others. `text_of` returns the text of a file.
    pub(crate) fn compile<'a>(mut self, text_of: impl Fn(&str) -> Option<&'a str>) -> Compiled {
        let clauses =
            self.resolve(MAIN, ("on", 1)).map_or(&[][..], |n| &self.predicates[n].clauses);
        let triggers = clauses.iter().flat_map(|it| arguments(&it.head));
        let handlers = triggers.filter(|it| it.predicate().is_none_or(|of| of == ("workflow", 2)));
        let handlers = handlers.cloned().collect();
        self.find_acting();
        for n in 0..self.predicates.len() {
            if self.predicates[n].waits > Waits::Never {
                self.predicates[n].rules = self.marked(&self.predicates[n], &text_of);
            }
            self.predicates[n].clauses = Vec::new();
        }
        Compiled { source: self, handlers }
    }
}

impl Compiled {
    /// Returns how the interpreter solves a goal: by its `rules`, as a `word` of its own, or as a `plain`, `acting` or `write` call. `meta(Modes)`
    /// stands for the rules of a meta-predicate in another module.
    pub(crate) fn kind(&self, module: &str, key: (&str, usize)) -> Term {
        let Source { predicates, modes, main, .. } = &self.source;
        match self.source.resolve(module, key).map(|n| &predicates[n]) {
            Some(own) if own.waits > Waits::Never => {
                let is_foreign = own.module != if module == MAIN { main } else { module };
                let modes = modes.iter().find(|it| is_foreign && it.predicate() == Some(key));
                modes.map_or(Term::atom("rules"), |it| Term::structure("meta", [it.clone()]))
            }
            None if is_word(key) => Term::atom("word"),
            Some(own) if own.acts => Term::atom("acting"),
            None if acts_outside(key.0) => Term::atom("acting"),
            None if is_write(key) => Term::atom("write"),
            _ => Term::atom("plain"),
        }
    }

    /// Whether the rest of a branch may reach `compensate/1`. Any term may be called, with further arguments, so only names count.
    pub(crate) fn may_compensate(&self, rest: &Term) -> bool {
        let (mut open, mut seen) = (vec![rest], BTreeSet::new());
        while let Some(term) = open.pop() {
            match term.predicate() {
                Some(("compensate", _)) => return true,
                // It names the clause that has been entered, and has values that the rest may not need.
                Some(("env", 4)) => continue,
                Some((name, _)) if seen.insert(name) => {
                    let named = self.source.by_name.get(name).into_iter().flatten();
                    open.extend(named.flat_map(|n| &self.source.predicates[*n].rules));
                }
                _ => {}
            }
            open.extend(term.parts());
        }
        false
    }

    pub(crate) fn rules(&self, module: &str, key: (&str, usize)) -> &[Term] {
        self.source.resolve(module, key).map_or(&[], |n| &self.source.predicates[n].rules)
    }
}
