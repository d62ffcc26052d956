//! Typed declarations as invariants. That is how they are stored, and how they bind every writer.
//!
//! The types and `unique` are one invariant, whose goal is the declaration in a dialect of its own. It is checked without the
//! solver, since it concerns every write. Each `references` is an ordinary invariant.

use super::meaning::Meaning;
use super::rules::split;
use crate::terms::errors::{self, Ball};
use synod_core::invariant::{DIALECT, Definition, owner, stored};
use synod_core::kb::{Indicator, Kb};
use synod_core::transaction::View;
use synod_json::{NULL, Reference, Relation, Type};
use synod_solver::Dialect;
use synod_term::spelling::normal;
use synod_term::{Term, shape};

const COLUMNS: &str = "columns";
/// The facts that a search for duplicates gets at a time.
const PAGE: usize = 64;

/// Returns the predicate that a declaration is about.
pub fn predicate(relation: &Relation) -> Indicator {
    Indicator::new(relation.name(), relation.arity() as u32)
}

/// Returns the invariant that stores a declaration.
pub fn definition(relation: &Relation) -> Definition {
    let names = relation.record.columns.iter().map(|it| Term::atom(&*it.name)).collect();
    let parts = [Term::atom(COLUMNS), Term::EMPTY, Term::EMPTY, relation.term().normalized()];
    Definition {
        name: Term::Compound(relation.name().into(), names),
        goal: Term::structure(DIALECT, parts),
        rules: Vec::new(),
        predicates: [predicate(relation)].into(),
    }
}

/// Returns the declaration that an invariant stores, if it is such a one.
pub fn of(invariant: &Definition) -> Option<Relation> {
    let (DIALECT, [dialect, _, _, declaration]) = split(&invariant.goal) else { return None };
    (dialect.predicate() == Some((COLUMNS, 0))).then(|| Relation::of(declaration).ok())?
}

/// Returns the declarations among the invariants that an engine has reported.
pub fn among(invariants: &[Vec<u8>]) -> Vec<Relation> {
    invariants.iter().filter_map(|it| of(&Definition::of(it)?)).collect()
}

/// Returns the declarations of a space, the oldest first, each with its agent.
pub fn in_space(kb: &Kb) -> Vec<(String, Relation)> {
    let declared = |fact: &[u8]| Some((owner(fact).to_owned(), of(&Definition::of(fact)?)?));
    stored(kb).filter_map(|(_, it)| declared(&it.bytes)).collect()
}

/// Returns the invariant for a reference to one of these declarations, or what is wrong with the reference.
pub fn of_reference(
    from: &Relation,
    reference: &Reference,
    all: &[Relation],
) -> Result<Definition, String> {
    let Reference { columns, target, target_columns } = reference;
    let unique_in = |it: &Relation| {
        let places: Vec<_> =
            target_columns.iter().map(|name| it.record.position(name)).collect::<Option<_>>()?;
        it.unique.iter().any(|set| set.iter().all(|n| places.contains(n))).then_some(places)
    };
    let mut namesakes = all.iter().filter(|it| it.name() == target);
    let (to, places) = namesakes.find_map(|it| Some((it, unique_in(it)?))).ok_or_else(|| {
        let names = target_columns.join(", ");
        let set = if target_columns.len() == 1 { names } else { format!("[{names}]") };
        format!("declare {target} in this program, with columns and `+ unique({set})`")
    })?;
    let own: Vec<Term> = (0..from.arity() as u32).map(Term::Var).collect();
    let mut other: Vec<Term> = (own.len() as u32..).take(to.arity()).map(Term::Var).collect();
    let mut goals = vec![Term::Compound(from.name().into(), own.clone())];
    for (&n, &place) in columns.iter().zip(&places) {
        let (column, theirs) = (&from.record.columns[n], &to.record.columns[place]);
        if !may_be_equal(&column.kind, &theirs.kind) {
            let (name, kind) = (&theirs.name, &theirs.kind);
            return Err(format!("give {} the type of {target}'s {name}, {kind}", column.name));
        }
        other[place] = own[n].clone();
        if matches!(column.kind, Type::Optional(_)) {
            goals.push(Term::structure("\\==", [own[n].clone(), Term::atom(NULL)]));
        }
    }
    let absent = Term::structure("\\+", [Term::Compound(to.name().into(), other)]);
    let goal = goals.into_iter().rfold(absent, |rest, it| Term::structure(",", [it, rest]));
    let name = Term::structure("references", [named(from, columns, &own), Term::atom(&**target)]);
    // This dialect compares normal forms, as types do.
    let meaning = Meaning { dialect: Dialect::Scryer, ..Meaning::default() };
    let whole = Term::structure("f", [name.clone(), goal.clone(), Term::EMPTY]);
    let goal = meaning.wrap(goal, &whole).map_err(|why| why.to_string())?;
    let predicates = [predicate(from), predicate(to)].into();
    Ok(Definition { name, goal, rules: Vec::new(), predicates })
}

fn may_be_equal(one: &Type, other: &Type) -> bool {
    match (one, other) {
        (Type::Optional(one), other) | (other, Type::Optional(one)) => may_be_equal(one, other),
        (Type::Term | Type::Json, _)
        | (_, Type::Term | Type::Json)
        | (Type::Integer | Type::Number, Type::Integer | Type::Number)
        | (Type::Time | Type::Number, Type::Time | Type::Number)
        | (Type::Date | Type::String, Type::Date | Type::String)
        | (Type::Atom | Type::OneOf(_), Type::Atom | Type::OneOf(_)) => true,
        _ => std::mem::discriminant(one) == std::mem::discriminant(other),
    }
}

/// Returns some columns of a fact as in `item(id=7)`.
fn named(relation: &Relation, columns: &[usize], values: &[Term]) -> Term {
    let name = |n: usize| Term::atom(&*relation.record.columns[n].name);
    let pairs = columns.iter().map(|&n| Term::structure("=", [name(n), values[n].clone()]));
    Term::Compound(relation.name().into(), pairs.collect())
}

fn decoded(fact: &[u8]) -> Result<Term, Ball> {
    Term::decode(fact).map_err(|why| errors::system(why.to_string()))
}

/// Fails with `error(Formal, column(Name/Arity, Column))` if a value of an encoded fact lacks its type.
pub fn check_types(relation: &Relation, fact: &[u8]) -> Result<(), Ball> {
    relation.record.check(&decoded(fact)?).map_err(|wrong| {
        let of = crate::terms::arguments::indicator((relation.name(), relation.arity() as u32));
        let place = Term::structure("column", [of, Term::atom(wrong.column())]);
        Term::structure("error", [wrong.formal(), place])
    })
}

/// Fails if a view has another fact with the unique values of this one. The view notes what this reads.
pub(super) fn check_unique(
    relation: &Relation,
    kb: &mut Kb,
    view: &mut View,
    fact: &[u8],
) -> Result<(), Ball> {
    for columns in &relation.unique {
        let is_absent = |&n: &usize| {
            matches!(relation.record.columns[n].kind, Type::Optional(_))
                && shape::argument(fact, n + 1).and_then(shape::predicate) == Some((NULL, 0))
        };
        if !columns.iter().any(is_absent) && has_twin(relation, columns, kb, view, fact)? {
            let values = named(relation, columns, split(&decoded(fact)?).1);
            let name = Term::structure("unique", [values]);
            return Err(errors::error(Term::structure("invariant_violated", [name])));
        }
    }
    Ok(())
}

/// Whether a view has two facts that agree with this one in some columns. Each index has one column, so the search goes by
/// the column whose value the fewest facts have. That tends to be the last, as in `unique([owner, title])`.
fn has_twin(
    relation: &Relation,
    columns: &[usize],
    kb: &mut Kb,
    view: &mut View,
    fact: &[u8],
) -> Result<bool, Ball> {
    let (mut fewest, mut best) = (usize::MAX, Vec::new());
    for &n in columns.iter().rev() {
        let mut values: Vec<Term> = (0..relation.arity() as u32).map(Term::Var).collect();
        // A dict may have a variable for its tag.
        if let Some(value) = shape::argument(fact, n + 1).filter(|it| shape::is_ground(it)) {
            values[n] = decoded(value)?;
        }
        let goal = Term::Compound(relation.name().into(), values);
        let goal = goal.encode().map_err(errors::unencodable)?;
        match view.count(kb, &goal).unwrap_or(usize::MAX) {
            0 | 1 => return Ok(false),
            count if count <= fewest => (fewest, best) = (count, goal),
            _ => {}
        }
    }
    let agrees = |other: &[u8]| {
        let value = |of, n: usize| shape::argument(of, n + 1).map(normal);
        columns.iter().all(|&n| value(other, n) == value(fact, n))
    };
    let (mut cursor, mut count) = (view.open(kb, &best).map_err(errors::unwritable)?, 0);
    loop {
        let chunk = view.next(kb, &mut cursor, PAGE, usize::MAX);
        count += chunk.facts.iter().filter(|it| agrees(&it.fact)).count();
        if count > 1 || chunk.is_last {
            return Ok(count > 1);
        }
    }
}

/// Returns up to `max` different violations among all facts: `unique(item(id=7))`, or `type(item(id=a), integer)`.
pub(super) fn violations(relation: &Relation, kb: &Kb, max: usize) -> Result<Vec<Term>, Ball> {
    let (mut all, mut seen) = (Vec::new(), std::collections::BTreeSet::new());
    let facts = kb.predicate(&predicate(relation)).into_iter().flat_map(|it| it.facts_after(None));
    for (_, fact) in facts {
        let fact = decoded(&fact.bytes)?;
        let mut found = relation.record.check(&fact).err().map(|wrong| {
            let value = Term::structure("=", [Term::atom(wrong.column()), wrong.found]);
            Term::structure("type", [Term::structure(relation.name(), [value]), wrong.expected])
        });
        for (set, columns) in relation.unique.iter().enumerate() {
            if relation.unique_key(columns, &fact).is_some_and(|key| !seen.insert((set, key))) {
                found = Some(Term::structure("unique", [named(relation, columns, split(&fact).1)]));
            }
        }
        all.extend(found.filter(|it| !all.contains(it)));
        if all.len() >= max {
            break;
        }
    }
    Ok(all)
}
