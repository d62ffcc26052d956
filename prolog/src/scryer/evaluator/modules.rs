//! The modules of a program: their clauses, and what the machine has imported into each.
//!
//! The machine's loader reports each import as it makes it, so nothing here decides what a name means.

use super::grammar::translated;
use crate::engine::tables::purity::defined_by;
use crate::terms::arguments::{arguments, chars, indicators, items};
use std::collections::{BTreeMap, BTreeSet};
use synod_term::Term;

/// A name and an arity.
pub(super) type Name = (String, u32);

/// From where a module has got a name.
#[derive(Clone, Debug)]
enum Origin {
    Library(String),
    Module(String),
}

/// The imports of each module.
#[derive(Default)]
pub(in crate::scryer) struct Imports(BTreeMap<String, BTreeMap<Name, Origin>>);

impl Imports {
    /// Notes that a module gets those of the exports that are wanted, from `library(Name)` or `module(Name, File)`.
    pub(in crate::scryer) fn note(
        &mut self,
        module: String,
        from: &Term,
        exports: &Term,
        wanted: &Term,
    ) {
        let origin = match arguments(from) {
            [library] => Origin::Library(chars(library)),
            [other, _] => Origin::Module(chars(other)),
            _ => return,
        };
        let (exports, wanted) = (listed(exports), listed(wanted));
        let names = exports.intersection(&wanted).map(|name| (name.clone(), origin.clone()));
        self.0.entry(module).or_default().extend(names);
    }

    fn of(&self, module: &str) -> impl Iterator<Item = (&Name, &Origin)> {
        self.0.get(module).into_iter().flatten()
    }
}

/// A module, or all files that declare none.
#[derive(Default)]
pub(super) struct Module {
    pub(super) name: String,
    pub(super) clauses: Vec<Term>,
    /// The replicated predicates that it has declared, or has of other modules.
    pub(super) facts: BTreeSet<Name>,
    /// Whether it has imported `library(synod)`, without which it cannot write facts.
    pub(super) has_synod: bool,
    pub(super) opaque: BTreeSet<Name>,
    /// What it has of other modules, with the position of the one that defines it.
    pub(super) borrowed: BTreeMap<Name, usize>,
    /// What it has of each library.
    pub(super) libraries: BTreeMap<String, Vec<Name>>,
    defined: BTreeSet<Name>,
}

/// Returns the modules, that of the program's own file first.
///
/// `files` is the list that `file_description/2` of `synod_clauses` makes, and `clauses` has those of each file.
pub(super) fn modules(
    files: &Term,
    mut clauses: BTreeMap<String, Vec<Term>>,
    imports: &Imports,
) -> Vec<Module> {
    let (mut modules, mut shared) = (Vec::<Module>::new(), BTreeSet::new());
    for (n, file) in items(files).iter().enumerate() {
        let [path, name, facts, has_synod] = arguments(file) else { continue };
        let name = chars(name);
        let position = modules.iter().position(|it| it.name == name).unwrap_or_else(|| {
            modules.push(Module { name, ..Module::default() });
            modules.len() - 1
        });
        let module = &mut modules[position];
        module.facts.extend(indicators(facts));
        module.has_synod |= *has_synod == Term::atom("true");
        let mut defined = BTreeSet::new();
        for clause in clauses.remove(&chars(path)).into_iter().flatten().map(translated) {
            let Some(name) = defined_by(&clause).map(|it| (it.name.to_string(), it.arity)) else {
                continue;
            };
            if is_qualified(&clause) {
                shared.insert(name);
            } else {
                defined.insert(name);
                module.clauses.push(clause);
            }
        }
        // Only the program's own file has handlers.
        let is_unclear = |name: &&Name| module.defined.contains(*name) || n > 0 && name.0 == "on";
        module.opaque.extend(defined.iter().filter(is_unclear).cloned());
        module.defined.extend(defined);
    }
    let taken: BTreeSet<_> =
        modules.iter().flat_map(|it| it.defined.iter().chain(&it.facts)).cloned().collect();
    let homes: Vec<_> = (0..modules.len()).map(|n| homes(&modules, n, imports)).collect();
    for (n, homes) in homes.into_iter().enumerate() {
        let module = &mut modules[n];
        // The machine may not import such a name from a library by itself.
        let lacking = taken.iter().filter(|it| !module.has(it) && !homes.contains_key(*it));
        let lacking: Vec<_> = lacking.cloned().collect();
        module.opaque.extend(lacking.into_iter().chain(shared.iter().cloned()));
        for (name, home) in homes {
            match home {
                Home::Library(library) => module.libraries.entry(library).or_default().push(name),
                Home::Clauses(lender) => drop(module.borrowed.insert(name, lender)),
                Home::Facts => drop(module.facts.insert(name)),
                Home::Machine => drop(module.opaque.insert(name)),
            }
        }
    }
    modules
}

/// Where an imported predicate is defined.
enum Home {
    Library(String),
    /// In the module at this position.
    Clauses(usize),
    Facts,
    Machine,
}

/// Follows each import of a module to its definition.
fn homes(modules: &[Module], n: usize, imports: &Imports) -> BTreeMap<Name, Home> {
    let home = |name: &Name, origin: &Origin| {
        let mut origin = Some(origin.clone());
        // A module may export what it imports.
        for _ in 0..=modules.len() {
            let lender = match origin {
                Some(Origin::Library(library)) => return Home::Library(library),
                Some(Origin::Module(lender)) => lender,
                None => break,
            };
            match modules.iter().position(|it| it.name == lender) {
                Some(n) if modules[n].facts.contains(name) => return Home::Facts,
                Some(n) if modules[n].defined.contains(name) => return Home::Clauses(n),
                Some(_) => origin = imports.0.get(&lender).and_then(|it| it.get(name)).cloned(),
                None => break,
            }
        }
        Home::Machine
    };
    // The check pass imports libraries before it knows the program's predicates, which then replace theirs.
    let imported = imports.of(&modules[n].name).filter(|(name, _)| !modules[n].has(name));
    imported.map(|(name, origin)| (name.clone(), home(name, origin))).collect()
}

impl Module {
    fn has(&self, name: &Name) -> bool {
        self.defined.contains(name) || self.facts.contains(name)
    }
}

/// Whether a clause names the module that it is for.
fn is_qualified(clause: &Term) -> bool {
    let head = match (clause.predicate(), arguments(clause)) {
        (Some((":-", 2)), [head, _]) => head,
        _ => clause,
    };
    head.predicate() == Some((":", 2))
}

/// Reads the predicates and nonterminals of a list.
fn listed(list: &Term) -> BTreeSet<Name> {
    let name = |item: &Term| match (item.predicate()?.0, arguments(item)) {
        (kind @ ("/" | "//"), [name, Term::Integer(arity)]) => {
            Some((chars(name), u32::try_from(*arity).ok()? + if kind == "//" { 2 } else { 0 }))
        }
        _ => None,
    };
    items(list).iter().filter_map(name).collect()
}
