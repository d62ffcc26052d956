//! The libraries of the evaluator, and which of them a name in a program means. They have the clauses that the machine runs,
//! except for the predicates in `lib/scryer/evaluator`.

use crate::library::{EVALUATED, EVALUATED_SWI, EVALUATED_WORKFLOW, Evaluated};
use crate::scryer::libraries::{automatic, exports_of};
use crate::terms::arguments::{arguments, chars, indicators, items};
use std::collections::BTreeSet;
use synod_core::agenda::{WORKFLOW, WORKFLOW_FACTS};
use synod_solver::{Dialect, Library, Printing, Setting, Solver, read_clauses};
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
    pub(in crate::scryer) facts: Vec<(&'a str, u32)>,
    /// The predicates that only the machine has.
    pub(in crate::scryer) opaque: &'a [(String, u32)],
    /// Whether the names of Scryer's library predicates mean these.
    pub(in crate::scryer) has_library: bool,
    pub(in crate::scryer) has_swi: bool,
    /// A list of `Library-PIs` or `Library-all`, in the order in which they are imported.
    pub(in crate::scryer) imports: &'a Term,
    pub(in crate::scryer) printing: Printing,
}

/// Compiles the clauses of a program, none of which means something else in the machine.
pub(in crate::scryer) fn compile(clauses: &[Term], program: Program<'_>) -> Solver {
    let Program { facts, opaque, has_library, has_swi, imports, mut printing } = program;
    let texts = EVALUATED.iter().chain(if has_swi { EVALUATED_SWI } else { &[] });
    let has_workflows = facts.iter().any(|(name, _)| name.starts_with(WORKFLOW_FACTS));
    let texts = texts.chain(has_workflows.then_some(EVALUATED_WORKFLOW));
    let libraries: Vec<_> = texts.map(|it| (it.name, clauses_of(it))).collect();
    let built_in = BUILT_IN.map(|(name, arity)| (name.to_owned(), arity));
    let mut imported =
        vec![(built_in.to_vec(), "system"), (vec![(WORKFLOW.to_owned(), 1)], "synod")];
    imported.extend(has_library.then(|| (automatic(), "system")));
    for import in items(imports) {
        let [library, predicates] = arguments(import) else { continue };
        let (library, is_whole) = (chars(library), *predicates == Term::atom("all"));
        let predicates = if is_whole { exports_of(&library) } else { indicators(predicates) };
        match &*library {
            "synod" => imported.push((predicates, "synod")),
            "swi" => imported.push((predicates, "swi")),
            _ => imported.extend(has_library.then_some((predicates, "system"))),
        }
    }
    if let Some((name, goals)) = libraries.iter().find(|(name, _)| *name == "swi_goals") {
        let goals = goals.iter().filter_map(predicate);
        imported.push((goals.map(|(name, arity)| (name.to_owned(), arity as u32)).collect(), name));
    }
    printing.prints &= !(has_swi && clauses.iter().any(has_column_stop));
    let setting = Setting {
        dialect: if has_swi { Dialect::ScryerSwi } else { Dialect::Scryer },
        facts,
        opaque: opaque.iter().map(|(name, arity)| (&**name, *arity)).collect(),
        libraries: libraries.iter().map(|(name, clauses)| Library { name, clauses }).collect(),
        imports: imported
            .iter()
            .flat_map(|(all, library)| all.iter().map(|(name, arity)| (&**name, *arity, *library)))
            .collect(),
        has_library,
        printing,
    };
    Solver::with(clauses, &setting)
}

fn clauses_of(library: &Evaluated) -> Vec<Term> {
    let (own, mut clauses) = (read_clauses(library.own).0, read_clauses(library.shared).0);
    let replaced: BTreeSet<_> = own.iter().filter_map(predicate).collect();
    // The others are hooks for the loader.
    clauses.retain(|clause| {
        predicate(clause).is_some_and(|it| it.0 != ":" && !replaced.contains(&it))
    });
    clauses.extend(own);
    clauses
}

fn predicate(clause: &Term) -> Option<(&str, usize)> {
    match (clause.predicate()?, arguments(clause)) {
        ((":-", _), [head, _]) => head.predicate(),
        (fact, _) => Some(fact),
    }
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
