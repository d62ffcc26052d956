//! Which tabled predicates of a loaded program are pure, and the clauses by which the evaluator calls these.

use super::Adapter;
use crate::engine::tables::purity::{Purity, Rules, defined_by, predicates};
use crate::scryer::libraries;
use crate::terms::arguments::arguments;
use std::collections::BTreeSet;
use synod_core::kb::Indicator;
use synod_term::Term;

/// The libraries with names that programs like to use, and without predicates that depend on anything but their arguments.
const HARMLESS: [&str; 6] = ["assoc", "lists", "ordsets", "pairs", "queues", "ugraphs"];

impl Adapter {
    /// Has the host keep the tables of the pure ones among `tabled`. The evaluator may fill those among `own`, which
    /// are in `module`, the program's.
    pub(super) fn declare_tables(&mut self, module: &Term, [tabled, own, opaque]: [&Term; 3]) {
        let clauses: Vec<_> =
            self.clauses.iter().chain(self.used_clauses.values().flatten()).collect();
        let mut opaque = predicates(opaque);
        if !self.used_clauses.is_empty() {
            // One module may call a library's predicate whose name another module has for its own.
            let defined: BTreeSet<_> = clauses.iter().filter_map(|it| defined_by(it)).collect();
            opaque.extend(defined.into_iter().filter(|of| {
                libraries::having(&of.name, of.arity).is_some_and(|it| !HARMLESS.contains(&it))
            }));
        }
        let facts = self.host.facts.replica.predicates().cloned().collect();
        let purity = Purity::of(&Rules { clauses, tabled: predicates(tabled), opaque, facts });
        for of in predicates(own).into_iter().filter(|of| purity.tables.contains_key(of)) {
            if let Some(caller) = rename_clauses(&mut self.clauses, module, &of) {
                self.clauses.push(caller);
                self.evaluated_tables.insert((of.name.to_string(), of.arity));
            }
        }
        self.host.facts.keep_tables(purity);
    }
}

/// Does to the clauses of a tabled predicate what `synod_tabling` does in the machine: gives them another name, and
/// returns the clause that calls them. Does nothing if there are none, or if one is not a plain clause.
fn rename_clauses(clauses: &mut [Term], module: &Term, of: &Indicator) -> Option<Term> {
    let is_own = |clause: &&mut Term| defined_by(clause).as_ref() == Some(of);
    let heads: Vec<_> = clauses.iter_mut().filter(is_own).filter_map(head_of).collect();
    let wanted = Some((&*of.name, of.arity as usize));
    if heads.is_empty() || heads.iter().any(|head| head.predicate() != wanted) {
        return None;
    }
    let renamed = format!("{} tabled", of.name);
    for head in heads {
        *head = goal(&renamed, arguments(head).to_vec());
    }
    let variables = || (0..of.arity).map(Term::Var).collect();
    let head = goal(&of.name, variables());
    let qualified = Term::structure(":", [module.clone(), head.clone()]);
    let body = Term::structure("$tabled", [qualified, goal(&renamed, variables())]);
    Some(Term::structure(":-", [head, body]))
}

fn head_of(clause: &mut Term) -> Option<&mut Term> {
    match clause.predicate() == Some((":-", 2)) {
        true => clause.parts_mut().next(),
        false => Some(clause),
    }
}

fn goal(name: &str, arguments: Vec<Term>) -> Term {
    Term::compound(name, arguments).unwrap_or_else(|_| Term::atom(name))
}
