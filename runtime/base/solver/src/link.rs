//! Makes one program of modules and libraries: gives each predicate a number, and each name its meaning.

use crate::compile::{self, Scope};
use crate::dialect::Dialect;
use crate::program::{
    COMPILED, Indicator, Instruction, LibraryNames, ModuleNames, Predicate, Program,
};
use crate::source::read_clauses;
use crate::stop::Beyond;
use crate::store::Store;
use crate::write::Printing;
use ahash::HashMap;
use std::sync::LazyLock;
use synod_term::Term;

/// The clauses that mean the same in every dialect.
pub(crate) static LISTS: LazyLock<Vec<Term>> =
    LazyLock::new(|| read_clauses(include_str!("library.pl")).0);

/// The name and the arity of a predicate, and the name of its library.
pub type Import<'a> = (&'a str, u32, &'a str);

/// Clauses that programs share. `Name:Goal` calls another library. A closure that they call means what it means in the module
/// that has called the library.
#[derive(Clone, Debug, Default)]
pub struct Library<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its clauses.
    pub clauses: &'a [Term],
    /// All that they may call beside each other. Without this list they see the first library of the [`Setting`], and then the
    /// solver's own, which is named `lists`.
    pub imports: Option<Vec<Import<'a>>>,
}

/// A part of a program, with names of its own.
#[derive(Clone, Debug, Default)]
pub struct Module<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its clauses.
    pub clauses: &'a [Term],
    /// The replicated predicates that they may call.
    pub facts: Vec<(&'a str, u32)>,
    /// Whether `assertz/1` and its like are only the machine's here, and know no replicated predicates.
    pub is_read_only: bool,
    /// The predicates that only the machine has.
    pub opaque: Vec<(&'a str, u32)>,
    /// What they may call of libraries. These hide built-in predicates, and the later ones hide the earlier.
    pub imports: Vec<Import<'a>>,
    /// What they may call of other modules, with the position of the module.
    pub borrowed: Vec<(&'a str, u32, usize)>,
}

/// What all modules of a program share.
#[derive(Clone, Debug, Default)]
pub struct Setting<'a> {
    /// The Prolog to agree with.
    pub dialect: Dialect,
    /// Libraries beside the solver's own.
    pub libraries: Vec<Library<'a>>,
    /// The modules and libraries whose names may stand before a goal, each with what it is sure to have of libraries.
    pub qualified: Vec<(&'a str, Vec<Import<'a>>)>,
    /// Whether modules may also call the library `lists`, `between/3`, `forall/2` and `length/2`.
    pub has_library: bool,
    /// How terms are written.
    pub printing: Printing,
}

/// Returns the name and the arity of each predicate that the solver has in the place of Scryer's `library(lists)`.
pub fn list_predicates() -> impl Iterator<Item = (&'static str, u32)> {
    LISTS.iter().filter_map(compile::predicate).chain([("length", 2)])
}

/// Compiles modules, of which the first solves goals. `lists` are the clauses of the solver's own library.
pub(crate) fn link(
    store: &mut Store,
    modules: &[Module<'_>],
    setting: &Setting<'_>,
    lists: &[Term],
) -> Program {
    let mut program = Program {
        dialect: setting.dialect,
        // The instructions `END` and `ELSEWHERE` of a run.
        code: vec![Instruction::Proceed; 2],
        has_library: setting.has_library,
        compiled: store.symbol(COMPILED),
        printing: setting.printing.clone(),
        ..Program::default()
    };
    let own = Library { name: "lists", clauses: lists, imports: None };
    let libraries: Vec<_> = [&own].into_iter().chain(&setting.libraries).collect();
    for library in &libraries {
        let own = declare(&mut program, store, library.clauses);
        program.libraries.push(LibraryNames { name: library.name.into(), own, imported: None });
    }
    for (n, library) in libraries.iter().enumerate() {
        let imported = |imports: &Vec<_>| import(&program, store, HashMap::default(), imports);
        program.libraries[n].imported = library.imports.as_ref().map(imported);
    }
    program.interpreter = program.in_library(0, (store.symbol("$called"), 1));
    for (module, imports) in &setting.qualified {
        let numbered = imports.iter().map(|(name, arity, library)| {
            let name = (store.symbol(name), *arity);
            (name, program.in_library(program.library(library), name))
        });
        let numbered = numbered.collect();
        program.qualified.entry(store.symbol(module)).or_insert(numbered);
    }
    for module in modules {
        let names = names_of(&mut program, store, module);
        program.facts.extend(&names.facts);
        program.modules.push(names);
    }
    for (n, module) in modules.iter().enumerate() {
        for (name, arity, lender) in &module.borrowed {
            let name = (store.symbol(name), *arity);
            if let Some(number) = program.modules[*lender].own.get(&name).copied() {
                program.modules[n].own.entry(name).or_insert(number);
            }
        }
    }
    for (n, library) in libraries.iter().enumerate() {
        define(&mut program, store, library.clauses, Scope::Library(n));
    }
    for (n, module) in modules.iter().enumerate() {
        define(&mut program, store, module.clauses, Scope::Module(n));
    }
    program.predicates.iter_mut().for_each(Predicate::index);
    program.len = (program.code.len(), program.predicates.len());
    program
}

/// Gives the predicates of a module their numbers, and finds those that it imports.
fn names_of(program: &mut Program, store: &mut Store, module: &Module<'_>) -> ModuleNames {
    let is_visible = |((name, _), _): &(Indicator, usize)| {
        program.has_library && !store.name(*name).starts_with('$')
    };
    let lists = program.libraries[0].own.clone().into_iter().filter(is_visible).collect();
    let mut names = ModuleNames {
        name: module.name.into(),
        imported: import(program, store, lists, &module.imports),
        own: declare(program, store, module.clauses),
        facts: module.facts.iter().map(|(name, n)| (store.symbol(name), *n)).collect(),
        is_read_only: module.is_read_only,
    };
    for (name, arity) in &module.opaque {
        let name = (store.symbol(name), *arity);
        if !names.facts.contains(&name) {
            let number = number_of(&mut program.predicates, &mut names.own, name);
            program.predicates[number].is_opaque = true;
        }
    }
    names
}

/// Adds imports to those that are there. One that its library lacks here is left to the machine.
fn import(
    program: &Program,
    store: &mut Store,
    mut imported: HashMap<Indicator, usize>,
    imports: &[Import<'_>],
) -> HashMap<Indicator, usize> {
    for (name, arity, library) in imports {
        let name = (store.symbol(name), *arity);
        match program.in_library(program.library(library), name) {
            Some(predicate) => imported.insert(name, predicate),
            None => imported.remove(&name),
        };
    }
    imported
}

/// Gives the predicates of clauses their numbers.
fn declare(
    program: &mut Program,
    store: &mut Store,
    clauses: &[Term],
) -> HashMap<Indicator, usize> {
    let mut names = HashMap::default();
    for (name, arity) in clauses.iter().filter_map(compile::predicate) {
        number_of(&mut program.predicates, &mut names, (store.symbol(name), arity));
    }
    names
}

fn number_of(
    predicates: &mut Vec<Predicate>,
    names: &mut HashMap<Indicator, usize>,
    name: Indicator,
) -> usize {
    *names.entry(name).or_insert_with(|| {
        predicates.push(Predicate::default());
        predicates.len() - 1
    })
}

/// Compiles clauses whose predicates have numbers.
fn define(program: &mut Program, store: &mut Store, clauses: &[Term], scope: Scope) {
    for clause in clauses {
        let Some((name, arity)) = compile::predicate(clause) else { continue };
        let name = (store.symbol(name), arity);
        let number = match scope {
            Scope::Module(n) => program.modules[n].own[&name],
            Scope::Library(n) => program.libraries[n].own[&name],
        };
        let compiled = compile::parts(clause)
            .ok_or(Beyond)
            .and_then(|(head, body)| compile::clause(program, store, scope, head, body));
        let predicate = &mut program.predicates[number];
        match compiled {
            Ok(clause) => predicate.clauses.push(clause),
            Err(Beyond) => predicate.is_opaque = true,
        }
    }
}
