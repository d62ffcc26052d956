//! The modules of a program: which files they consist of, and which predicates each has of the others.
//!
//! Where the machine's choice depends on the order of loading, as for a predicate that two files define, the name is left to it.

use super::grammar::translated;
use crate::engine::tables::purity::defined_by;
use crate::scryer::libraries::exports_of;
use crate::terms::arguments::{arguments, chars, indicators, items};
use std::collections::{BTreeMap, BTreeSet};
use synod_term::Term;

/// A name and an arity.
pub(super) type Name = (String, u32);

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
    /// The libraries that it imports in the order of its text, with the predicates if it names them.
    pub(super) libraries: Vec<(String, Option<Vec<Name>>)>,
    defined: BTreeSet<Name>,
    /// What other modules may import; everything if it is `None`.
    exports: Option<Vec<Name>>,
    /// The modules that it imports, with the predicates if it names them.
    uses: Vec<(String, Option<Vec<Name>>)>,
}

/// Returns the modules, that of the program's own file first.
///
/// `files` is the list that `file_description/2` of `synod_clauses` makes, and `clauses` has those of each file.
pub(super) fn modules(files: &Term, mut clauses: BTreeMap<String, Vec<Term>>) -> Vec<Module> {
    let (mut modules, mut shared) = (Vec::<Module>::new(), BTreeSet::new());
    for (n, file) in items(files).iter().enumerate() {
        let [path, name, exports, uses, libraries, facts, has_synod] = arguments(file) else {
            continue;
        };
        let name = chars(name);
        let position = modules.iter().position(|it| it.name == name).unwrap_or_else(|| {
            modules.push(Module { name, exports: listed(exports), ..Module::default() });
            modules.len() - 1
        });
        let module = &mut modules[position];
        module.uses.extend(imports(uses));
        module.libraries.extend(imports(libraries));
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
    for n in 0..modules.len() {
        borrow(&mut modules, n);
        modules[n].opaque.extend(shared.iter().cloned());
    }
    modules
}

/// Gives a module what it imports of others.
fn borrow(modules: &mut [Module], n: usize) {
    let mut lenders = BTreeMap::<Name, BTreeSet<usize>>::new();
    for (used, named) in &modules[n].uses {
        let Some(lender) = modules.iter().position(|it| it.name == *used) else { continue };
        let exports = modules[lender].exports.iter().flatten();
        for name in exports.filter(|it| named.as_ref().is_none_or(|named| named.contains(it))) {
            lenders.entry(name.clone()).or_default().insert(lender);
        }
    }
    // The machine imports nothing from a library by itself that another file offers.
    let offered = modules.iter().enumerate().filter(|(other, _)| *other != n);
    let offered = offered.flat_map(|(_, it)| {
        it.exports.clone().unwrap_or_else(|| it.defined.iter().cloned().collect())
    });
    let mut opaque: BTreeSet<_> = offered.filter(|it| !modules[n].defined.contains(it)).collect();
    for (name, lenders) in lenders {
        let only = lenders.first().filter(|_| lenders.len() == 1 && !modules[n].has_other(&name));
        match only.copied() {
            _ if modules[n].facts.contains(&name) => {}
            Some(lender) if modules[lender].defined.contains(&name) => {
                opaque.remove(&name);
                modules[n].borrowed.insert(name, lender);
            }
            Some(lender) if modules[lender].facts.contains(&name) => {
                modules[n].facts.insert(name);
            }
            _ => drop(opaque.insert(name)),
        }
    }
    modules[n].opaque.extend(opaque);
}

impl Module {
    /// Whether it defines a predicate itself, or imports one of that name from a library.
    fn has_other(&self, name: &Name) -> bool {
        let has = |(library, named): &(String, Option<Vec<Name>>)| match named {
            Some(named) => named.contains(name),
            // That library gives way to the program's predicates.
            None => library != "synod" && exports_of(library).contains(name),
        };
        self.defined.contains(name) || self.libraries.iter().any(has)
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

/// Reads a list of `From-Predicates`.
fn imports(list: &Term) -> impl Iterator<Item = (String, Option<Vec<Name>>)> {
    items(list).iter().filter_map(|import| match arguments(import) {
        [from, predicates] => Some((chars(from), listed(predicates))),
        _ => None,
    })
}

/// Reads a list of predicates and nonterminals, or `all`.
fn listed(list: &Term) -> Option<Vec<Name>> {
    let name = |item: &Term| match (item.predicate()?.0, arguments(item)) {
        (kind @ ("/" | "//"), [name, Term::Integer(arity)]) => {
            Some((chars(name), u32::try_from(*arity).ok()? + if kind == "//" { 2 } else { 0 }))
        }
        _ => None,
    };
    (*list != Term::atom("all")).then(|| items(list).iter().filter_map(name).collect())
}
