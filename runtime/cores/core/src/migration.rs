//! Migrations: rules of programs that give the facts of a predicate another shape.
//!
//! The new facts are written under [other names](staged), and an exchange puts them in place. It also adds a *mark* for each
//! migration: a fact `'$migrated:account/2'(Migration)`. Each predicate has marks of its own, so that they can go with its
//! facts when a rebuild is exchanged.

use crate::kb::{Indicator, Kb};
use bytes::Bytes;
use std::fmt;
use synod_term::{Term, shape};

/// The most migrations of a program.
pub const MAX_MIGRATIONS: usize = 1024;
/// What the names of staged predicates begin with. They pass for a rebuild's, of an agent that cannot exist.
pub const STAGED: &str = "rebuild:$migration:";
/// What the names of marks begin with.
pub const MARKS: &str = "$migrated:";
/// The name of the facts that say what stored facts mean, where the present programs no longer do.
pub const SHAPES: &str = "$shape";
const WITHIN: &str = "$within";

/// A migration that a program declares, or that follows from its columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Migration {
    /// The module of its rule.
    pub module: String,
    /// The name of its rule.
    pub name: String,
    /// The predicate whose facts it replaces.
    pub from: Indicator,
    /// The predicates of the new facts.
    pub to: Vec<Indicator>,
    /// If it follows from columns, and so has no rule in the program: the old fact and the new one. Each of their arguments is
    /// a variable that they share, or a value. An argument of the new fact may also be made by [`within`].
    pub derived: Option<[Term; 2]>,
}

impl Migration {
    /// Reads an encoded `migration(Module, Name, From, To)`. A derived one has `Old-New` for its module.
    pub fn of(encoded: &[u8]) -> Option<Self> {
        let Term::Compound(_, args) = Term::decode(encoded).ok()? else { return None };
        let [module, Term::Atom(name), from, to] = &args[..] else { return None };
        let (module, derived) = match module {
            Term::Atom(module) => (module.to_string(), None),
            Term::Compound(_, facts) => (String::new(), Some(facts.clone().try_into().ok()?)),
            _ => return None,
        };
        let indicator = |of: &Term| match *of.parts().collect::<Vec<_>>() {
            [Term::Atom(name), Term::Integer(n)] => {
                Some(Indicator::new(name, (*n).try_into().ok()?))
            }
            _ => None,
        };
        let (from, to) = (indicator(from)?, to.parts().map(indicator).collect::<Option<_>>()?);
        Some(Self { module, name: name.to_string(), from, to, derived })
    }

    /// Whether a space takes both for the same migration.
    pub fn is(&self, other: &Self) -> bool {
        (&self.name, &self.from) == (&other.name, &other.from)
            && self.derived.is_some() == other.derived.is_some()
    }

    /// Returns what a derived migration makes of a fact; `None` if that would lose a value.
    pub fn convert(&self, fact: &Term) -> Option<Term> {
        let [old, new] = self.derived.as_ref()?;
        converted(old, new, fact)
    }

    /// The predicates that it changes.
    pub fn predicates(&self) -> impl Iterator<Item = &Indicator> {
        [&self.from].into_iter().chain(&self.to)
    }

    /// Returns its mark, among the facts whose names have a prefix.
    pub fn mark(&self, prefix: &str) -> Bytes {
        let to = Term::list(self.to.iter().map(term).collect());
        let rule = self.derived.clone().map(|it| Term::structure("-", it));
        let rule = rule.unwrap_or_else(|| Term::atom(&*self.module));
        let args = [rule, Term::atom(&*self.name), term(&self.from), to];
        let name = format!("{prefix}{}", marks(&self.from).name);
        Term::structure(name, [Term::structure("migration", args)])
            .encode()
            .unwrap_or_default()
            .into()
    }
}

/// Writes its directive, or what a derived one does.
impl fmt::Display for Migration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let to = match &self.to[..] {
            [one] => term(one),
            all => Term::list(all.iter().map(term).collect()),
        };
        if self.derived.is_some() {
            return write!(f, "{}, from {} to {to}", self.name, term(&self.from));
        }
        write!(f, ":- migration({}, {}, {to}).", Term::atom(&*self.name), term(&self.from))
    }
}

/// Returns the argument of a derived migration that converts the records in a value by a rule of the same form.
pub fn within(value: Term, [old, new]: [Term; 2]) -> Term {
    Term::structure(WITHIN, [value, old, new])
}

fn converted(old: &Term, new: &Term, value: &Term) -> Option<Term> {
    let pairs = || old.parts().zip(value.parts());
    let is_kept = |(it, value): (&Term, &Term)| {
        matches!(it, Term::Var(_)) || *it == value.clone().normalized()
    };
    let bound = |variable: &Term| pairs().find(|pair| pair.0 == variable).map(|pair| pair.1);
    let value_of = |it: &Term| match it {
        Term::Var(_) => bound(it).cloned(),
        Term::Compound(name, args) if &**name == WITHIN => match &args[..] {
            [variable @ Term::Var(_), old, new] => records_converted(old, new, bound(variable)?),
            _ => Some(it.clone()),
        },
        _ => Some(it.clone()),
    };
    let Term::Compound(name, new) = new else { return None };
    let values = new.iter().map(value_of).collect::<Option<_>>()?;
    pairs().all(is_kept).then(|| Term::Compound(name.clone(), values))
}

/// Converts a record, or those in a list. An absent one stays.
fn records_converted(old: &Term, new: &Term, value: &Term) -> Option<Term> {
    match value {
        Term::List(items) => {
            let items = items.iter().map(|it| records_converted(old, new, it));
            items.collect::<Option<_>>().map(Term::List)
        }
        _ if value.functor() == old.functor() => converted(old, new, value),
        _ => Some(value.clone()),
    }
}

fn term(of: &Indicator) -> Term {
    Term::structure("/", [Term::atom(&*of.name), Term::integer(of.arity)])
}

/// Returns where the next facts of a predicate are written.
pub fn staged(of: &Indicator) -> Indicator {
    Indicator::new(&format!("{STAGED}{}", of.name), of.arity)
}

/// Returns the predicate of a predicate's marks.
pub fn marks(of: &Indicator) -> Indicator {
    Indicator::new(&format!("{MARKS}{of}"), 1)
}

/// Returns the migrations from a predicate that were applied, in their order, each with its index.
pub fn applied(kb: &Kb, from: &Indicator) -> Vec<(Migration, u64)> {
    let facts = kb.predicate(&marks(from)).into_iter().flat_map(|it| it.facts_after(None));
    facts
        .filter_map(|(_, it)| Some((Migration::of(shape::argument(&it.bytes, 1)?)?, it.id.index)))
        .collect()
}

/// Returns all migrations that were applied, in their order.
pub fn all_applied(kb: &Kb) -> Vec<Migration> {
    let marks = kb.predicates().filter(|(of, _)| of.name.starts_with(MARKS));
    let mut marks: Vec<_> = marks.flat_map(|(_, facts)| facts.facts_after(None)).collect();
    marks.sort_by_key(|(_, it)| it.id);
    marks.iter().filter_map(|(_, it)| Migration::of(shape::argument(&it.bytes, 1)?)).collect()
}

/// Whether two names in a space are those of one agent, or of its instances.
pub fn is_same_agent(one: &str, other: &str) -> bool {
    one.split(['@', '#']).next() == other.split(['@', '#']).next()
}
