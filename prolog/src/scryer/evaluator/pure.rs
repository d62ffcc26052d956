//! Those of Scryer's libraries that consist of plain clauses. The machine has their texts, and sends each one that a program
//! may call. So the evaluator runs the very clauses that the machine would.

use super::grammar::translated;
use super::provided::{is_provided, is_provided_name, predicate};
use crate::library::EVALUATED_LAMBDA;
use crate::scryer::libraries::exports_of;
use crate::terms::arguments::{arguments, chars};
use std::collections::{BTreeSet, HashMap};
use std::sync::LazyLock;
use synod_solver::read_clauses;
use synod_term::Term;

/// They call no closure of their own but by `maplist/N`, `foldl/N` and `if_/3`, whose arguments the solver knows.
const PURE: [&str; 9] =
    ["assoc", "dcgs", "lambda", "lists", "ordsets", "pairs", "queues", "reif", "ugraphs"];

/// An export of such a library that the evaluator lacks without it.
struct Export {
    library: &'static str,
    /// The arity, if terms with this name and another arity are common. Otherwise they may be closures.
    arity: Option<u32>,
}

static EXPORTS: LazyLock<HashMap<String, Vec<Export>>> = LazyLock::new(|| {
    let mut all = HashMap::<_, Vec<_>>::new();
    for library in PURE {
        for (name, arity) in exports_of(library) {
            let is_common =
                is_provided_name(&name) || ["=", ",", ";", "^", "-->"].contains(&&*name);
            if !is_provided(&name, arity) && name != "-->" {
                let arity = is_common.then_some(arity);
                all.entry(name).or_default().push(Export { library, arity });
            }
        }
    }
    all
});

/// One of these libraries.
pub(super) struct PureLibrary {
    pub(super) name: &'static str,
    /// Its name in the solver, which has a library `lists` of its own.
    pub(super) path: String,
    pub(super) clauses: Vec<Term>,
    /// The libraries that it imports.
    pub(super) uses: Vec<String>,
}

/// The libraries that a program may call, as far as the machine has sent them.
#[derive(Default)]
pub(in crate::scryer) struct PureLibraries {
    wanted: BTreeSet<&'static str>,
    received: Vec<PureLibrary>,
}

impl PureLibraries {
    /// Notes the libraries whose predicates a clause names.
    pub(in crate::scryer) fn note(&mut self, clause: &Term) {
        let mut open = vec![clause];
        while let Some(term) = open.pop() {
            open.extend(term.parts());
            let Some((name, arity)) = term.predicate() else { continue };
            let exports = EXPORTS.get(name).into_iter().flatten();
            let named = exports.filter(|it| it.arity.is_none_or(|n| n as usize == arity));
            self.wanted.extend(named.map(|it| it.library));
        }
    }

    /// Returns a library whose text is still needed.
    pub(in crate::scryer) fn lacking(&self) -> Option<&'static str> {
        self.wanted.iter().copied().find(|name| self.get(name).is_none())
    }

    pub(in crate::scryer) fn receive(&mut self, name: &str, text: &str) {
        let Some(name) = PURE.into_iter().find(|known| *known == name) else { return };
        let (terms, unreadable) = read_clauses(text);
        let own = if name == "lambda" { read_clauses(EVALUATED_LAMBDA).0 } else { Vec::new() };
        let exports = exports_of(name);
        // A predicate that lacks only some of its clauses would give wrong answers.
        let is_left_out = |(name, arity): (&str, usize)| {
            let is_exported = exports.iter().any(|it| it.0 == name && it.1 as usize == arity);
            name == ":"
                || is_exported && is_provided(name, arity as u32)
                || own.iter().any(|it| predicate(it) == Some((name, arity)))
                || unreadable.iter().any(|text| text.starts_with(name))
        };
        let (mut clauses, mut uses) = (Vec::new(), Vec::new());
        for term in terms {
            match (term.predicate(), arguments(&term)) {
                (Some((":-", 1)), [directive]) => uses.extend(library_of(directive)),
                _ => clauses.push(unqualified(translated(term), name)),
            }
        }
        clauses.retain(|clause| predicate(clause).is_some_and(|it| !is_left_out(it)));
        clauses.extend(own);
        clauses.iter().for_each(|clause| self.note(clause));
        self.received.push(PureLibrary { name, path: format!("library({name})"), clauses, uses });
    }

    pub(super) fn all(&self) -> &[PureLibrary] {
        &self.received
    }

    pub(super) fn get(&self, name: &str) -> Option<&PureLibrary> {
        self.received.iter().find(|it| it.name == name)
    }
}

/// Returns the library that a directive imports.
fn library_of(directive: &Term) -> Option<String> {
    let what = arguments(directive).first()?;
    let is_import = directive.predicate()?.0 == "use_module" && what.predicate()? == ("library", 1);
    is_import.then(|| chars(&arguments(what)[0]))
}

/// Returns a library's clause without the library's own name before its closures.
fn unqualified(mut clause: Term, library: &str) -> Term {
    let mut open = vec![&mut clause];
    while let Some(term) = open.pop() {
        if let (Some((":", 2)), [module, closure]) = (term.predicate(), arguments(term))
            && module.predicate() == Some((library, 0))
        {
            *term = closure.clone();
        }
        open.extend(term.parts_mut());
    }
    clause
}
