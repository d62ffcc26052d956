//! The libraries of the evaluator, and how the machine's imports lead to them. They have the clauses that the machine runs,
//! except for the predicates in `lib/scryer/evaluator`.

use super::modules::{self, Imports, Name};
use super::provided::{COMMON, clauses_of, is_provided, predicate};
use super::pure::{PureLibraries, PureLibrary};
use crate::library::{EVALUATED, EVALUATED_SWI, EVALUATED_WORKFLOW};
use crate::scryer::libraries::{automatic, exports_of};
use std::collections::{BTreeMap, BTreeSet};
use synod_core::agenda::{WORKFLOW, WORKFLOW_FACTS};
use synod_solver::{Dialect, Import, Library, Module, Printing, Setting, Solver};
use synod_term::Term;

/// The built-in predicates that `system.pl` defines.
const BUILT_IN: [(&str, u32); 15] = [
    ("$tabled", 2),
    ("atom_codes", 2),
    ("atom_concat", 3),
    ("bagof", 3),
    ("char_code", 2),
    ("findall", 4),
    ("nl", 0),
    ("number_chars", 2),
    ("number_codes", 2),
    ("put_char", 1),
    ("repeat", 0),
    ("setof", 3),
    ("sub_atom", 5),
    ("write", 1),
    ("writeq", 1),
];

/// What the machine has found out about a program.
pub(in crate::scryer) struct Program<'a> {
    /// The descriptions of its files, and the clauses of each.
    pub(in crate::scryer) files: &'a Term,
    pub(in crate::scryer) clauses: BTreeMap<String, Vec<Term>>,
    pub(in crate::scryer) imports: &'a Imports,
    pub(in crate::scryer) facts: Vec<(&'a str, u32)>,
    /// The predicates that only the machine has.
    pub(in crate::scryer) opaque: &'a [Name],
    /// Those among them that the clauses of the program's own module have all the same.
    pub(in crate::scryer) tabled: &'a BTreeSet<Name>,
    /// Whether the names of Scryer's library predicates mean these.
    pub(in crate::scryer) has_library: bool,
    /// Whether it may call `library(swi)`, and whether it has its dialect.
    pub(in crate::scryer) has_swi_library: bool,
    pub(in crate::scryer) has_swi: bool,
    pub(in crate::scryer) printing: Printing,
}

/// Compiles the clauses of a program, none of which means something else in the machine.
pub(in crate::scryer) fn compile(program: Program<'_>, pure: &PureLibraries) -> Solver {
    let Program { facts, opaque, tabled, has_library, has_swi_library, has_swi, .. } = program;
    let mut printing = program.printing;
    let modules = modules::modules(program.files, program.clauses, program.imports);
    let has_workflows = facts.iter().any(|(name, _)| name.starts_with(WORKFLOW_FACTS));
    let further = if has_swi_library { EVALUATED_SWI } else { &[] };
    let further = further.iter().chain(has_workflows.then_some(EVALUATED_WORKFLOW));
    let further: Vec<_> = further.map(|it| (it.name, clauses_of(it))).collect();
    let swi_goals = further.iter().filter(|(name, _)| has_swi && *name == "swi_goals");
    let swi_goals = swi_goals.flat_map(|(name, goals)| {
        goals.iter().filter_map(predicate).map(|(goal, arity)| (goal, arity as u32, *name))
    });

    let sources = Sources { pure, has_library, has_swi_library };
    let of_libraries: Vec<_> = pure.all().iter().map(|it| sources.of_library(it)).collect();
    let of_modules: Vec<_> = modules.iter().map(|it| sources.of_module(it)).collect();
    let qualified = sources.qualified(&modules);
    let own = EVALUATED.iter().map(|it| it.name).zip(&*COMMON);
    let own = own.chain(further.iter().map(|(name, clauses)| (*name, clauses)));
    let own = own.map(|(name, clauses)| Library { name, clauses, imports: None });
    let loaded = pure.all().iter().zip(&of_libraries).map(|(library, imports)| Library {
        name: &library.path,
        clauses: &library.clauses,
        imports: Some(borrowed(imports).collect()),
    });

    let declared: BTreeSet<_> = modules.iter().flat_map(|it| &it.facts).map(as_str).collect();
    let linked = modules.iter().zip(&of_modules).enumerate().map(|(n, (module, imports))| {
        let own_facts: BTreeSet<_> = module.facts.iter().map(as_str).collect();
        let sees = |fact: &&(&str, u32)| own_facts.contains(*fact) || !declared.contains(*fact);
        let opaque = opaque.iter().filter(|it| n > 0 || !tabled.contains(*it));
        Module {
            name: &module.name,
            clauses: &module.clauses,
            facts: facts.iter().filter(sees).copied().collect(),
            is_read_only: !module.has_synod,
            opaque: opaque.chain(&module.opaque).map(as_str).collect(),
            imports: borrowed(imports).chain(swi_goals.clone()).collect(),
            borrowed: module.borrowed.iter().map(|(it, from)| (&*it.0, it.1, *from)).collect(),
        }
    });
    printing.prints &= !(has_swi && modules.iter().flat_map(|it| &it.clauses).any(has_column_stop));
    let setting = Setting {
        dialect: if has_swi { Dialect::ScryerSwi } else { Dialect::Scryer },
        libraries: own.chain(loaded).collect(),
        qualified: (qualified.iter())
            .map(|(name, imports)| {
                let expanded = swi_goals.clone().filter(|_| *name == "user");
                (*name, borrowed(imports).chain(expanded).collect())
            })
            .collect(),
        has_library,
        printing,
    };
    Solver::new(&linked.collect::<Vec<_>>(), &setting)
}

/// Says from which of the evaluator's libraries the imports of Scryer's come.
struct Sources<'a> {
    pure: &'a PureLibraries,
    has_library: bool,
    has_swi_library: bool,
}

impl<'a> Sources<'a> {
    fn of_module(&self, module: &modules::Module) -> Vec<(Name, &'a str)> {
        let mut imports = built_in();
        imports.push(((WORKFLOW.to_owned(), 1), "synod"));
        // The machine imports these when a goal calls them.
        if self.has_library {
            let automatic = automatic().into_iter();
            imports.extend(automatic.flat_map(|(library, names)| self.of(library, names)));
        }
        imports.extend(self.imported_by(module));
        imports
    }

    fn imported_by(&self, module: &modules::Module) -> impl Iterator<Item = (Name, &'a str)> {
        module.libraries.iter().flat_map(|(library, names)| self.of(library, names.clone()))
    }

    fn of(&self, library: &str, names: Vec<Name>) -> Vec<(Name, &'a str)> {
        match ["synod", "cbor", "swi"].into_iter().find(|own| *own == library) {
            Some("swi") if !self.has_swi_library => Vec::new(),
            Some(own) => names.into_iter().map(|name| (name, own)).collect(),
            None if self.has_library => self.import(library, names),
            None => Vec::new(),
        }
    }

    /// Returns what may be called behind the name of each module and library. The machine imports nothing by itself for such
    /// a goal, and of the libraries that no module imports, only `lists` is sure to be loaded.
    fn qualified<'m>(
        &self,
        modules: &'m [modules::Module],
    ) -> Vec<(&'m str, Vec<(Name, &'a str)>)> {
        let loaded = modules.iter().flat_map(|it| it.libraries.keys());
        let loaded: BTreeSet<_> = loaded.map(String::as_str).chain(["lists"]).collect();
        let of_modules = modules.iter().map(|module| {
            (module.name.as_str(), built_in().into_iter().chain(self.imported_by(module)).collect())
        });
        let of_libraries = loaded.into_iter().map(|name| (name, self.of(name, exports_of(name))));
        of_modules.chain(of_libraries).collect()
    }

    /// A library also imports those of its own exports that the evaluator has in another way.
    fn of_library(&self, library: &PureLibrary) -> Vec<(Name, &'a str)> {
        let used = library.uses.iter().map(String::as_str).chain([library.name]);
        let mut imports = built_in();
        imports.extend(used.flat_map(|library| self.import(library, exports_of(library))));
        imports
    }

    fn import(&self, library: &str, names: Vec<Name>) -> Vec<(Name, &'a str)> {
        let loaded = self.pure.get(library).map(|it| it.path.as_str());
        let with_source = |name: Name| {
            let source = loaded.filter(|_| !is_provided(&name.0, name.1));
            (name, source.unwrap_or("system"))
        };
        names.into_iter().map(with_source).collect()
    }
}

fn built_in() -> Vec<(Name, &'static str)> {
    BUILT_IN.iter().map(|(name, arity)| (((*name).to_owned(), *arity), "system")).collect()
}

fn borrowed<'a>(imports: &'a [(Name, &'a str)]) -> impl Iterator<Item = Import<'a>> {
    imports.iter().map(|((name, arity), library)| (name.as_str(), *arity, *library))
}

fn as_str((name, arity): &Name) -> (&str, u32) {
    (name, *arity)
}

/// Whether a term may have a format whose output depends on the column, which only the machine follows.
fn has_column_stop(term: &Term) -> bool {
    match term {
        Term::Atom(text) | Term::String(text) => text.contains('~') && text.contains(['|', '+']),
        Term::List(parts) | Term::Compound(_, parts) | Term::Partial(parts, _) => {
            parts.iter().any(has_column_stop)
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_solver::read_clauses;

    /// A predicate that lacks only some of its clauses would give wrong answers.
    #[test]
    fn the_clauses_with_other_operators_are_whole_predicates() {
        let all = EVALUATED
            .iter()
            .chain(EVALUATED_SWI)
            .chain([EVALUATED_WORKFLOW])
            .flat_map(|it| [it.own, it.shared]);
        let unreadable: Vec<_> = all.flat_map(|text| read_clauses(text).1).collect();
        let heads: Vec<_> = unreadable.iter().filter_map(|it| it.split(" :-").next()).collect();
        assert_eq!(heads, ["A =@= B", "A \\=@= B"]);
    }
}
