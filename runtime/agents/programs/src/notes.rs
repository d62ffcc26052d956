//! What a space notes about the meaning of its facts, since a later program may no longer say it.
//!
//! | fact | says |
//! |---|---|
//! | `'$shape'(columns(Declaration))` | the columns that a predicate had when a program dropped them and kept its facts |
//! | `'$shape'(rule(Name, From, Index, Digests))` | the rule of the migration whose mark is from that index |
//!
//! The caller commits the operations that are returned here.

use std::collections::BTreeSet;
use synod_core::command::Op;
use synod_core::kb::{End, Indicator, Kb};
use synod_core::migration::{MARKS, Migration, SHAPES, applied, is_same_agent};
use synod_json::Relation;
use synod_prolog::invariant::relation::{in_space, predicate};
use synod_prolog::lint::digests::{self, Defined};
use synod_term::{Term, shape};

const COLUMNS: &str = "columns";
const RULE: &str = "rule";

/// Returns the notes of a kind, each with its clause order, its index and its arguments.
fn notes(kb: &Kb, kind: &str) -> Vec<(i64, u64, Vec<Term>)> {
    let facts = kb.predicate(&Indicator::new(SHAPES, 1)).into_iter();
    let found = facts.flat_map(|it| it.facts_after(None)).filter_map(|(order, it)| {
        let Term::Compound(name, args) = Term::decode(shape::argument(&it.bytes, 1)?).ok()? else {
            return None;
        };
        (*name == *kind).then_some((order, it.id.index, args))
    });
    found.collect()
}

fn assertion(kind: &str, args: Vec<Term>) -> Option<Op> {
    let fact = Term::structure(SHAPES, [Term::Compound(kind.into(), args)]).normalized();
    Some(Op::Assert { end: End::Last, fact: fact.encode().ok()?.into() })
}

/// Returns the columns that a predicate last had, unless a migration has changed its facts since.
pub(crate) fn former_columns(kb: &Kb, of: &Indicator) -> Option<Relation> {
    let (index, relation) = notes(kb, COLUMNS).into_iter().rev().find_map(|(_, index, args)| {
        Some((index, Relation::of(args.first()?).ok().filter(|it| predicate(it) == *of)?))
    })?;
    let marks = kb.predicates().filter(|(it, _)| it.name.starts_with(MARKS));
    let later = marks.flat_map(|(_, it)| it.facts_after(None)).filter(|it| it.1.id.index > index);
    let mut later = later.filter_map(|(_, it)| Migration::of(shape::argument(&it.bytes, 1)?));
    later.all(|it| it.predicates().all(|it| it != of)).then_some(relation)
}

/// Notes the columns that an agent is about to drop for a program with these declarations and due migrations.
pub fn of_dropped_columns(kb: &Kb, agent: &str, kept: &[Relation], due: &[Migration]) -> Vec<Op> {
    let mut seen: BTreeSet<_> =
        kept.iter().map(predicate).chain(due.iter().map(|it| it.from.clone())).collect();
    let mut ops = Vec::new();
    for (_, old) in in_space(kb).into_iter().rev().filter(|it| is_same_agent(&it.0, agent)) {
        let of = predicate(&old);
        if !seen.insert(of.clone()) || kb.predicate(&of).is_none_or(|it| it.is_empty()) {
            continue;
        }
        let earlier = notes(kb, COLUMNS).into_iter().filter(|(.., args)| {
            args.first().and_then(|it| Relation::of(it).ok()).is_some_and(|it| predicate(&it) == of)
        });
        let retraction = |order| Op::Retract { predicate: Indicator::new(SHAPES, 1), order };
        ops.extend(earlier.map(|it| retraction(it.0)));
        ops.extend(assertion(COLUMNS, vec![old.term()]));
    }
    ops
}

/// Returns the digests of the rules of a program's migrations, in their order.
pub fn rules_in(texts: impl FnOnce() -> Vec<String>, all: &[Migration]) -> Vec<Vec<Defined>> {
    let rules: Vec<_> = all.iter().map(|it| (&*it.name, &*it.from.name)).collect();
    if rules.is_empty() { Vec::new() } else { digests::of_rules(&texts(), &rules) }
}

/// Returns what a migration was when it was applied, and the first arguments of the note about its rule. A rebuild makes marks
/// of its own, which those notes do not fit.
fn as_applied(kb: &Kb, migration: &Migration) -> Option<(Migration, [Term; 3])> {
    let (done, index) = applied(kb, &migration.from).into_iter().find(|it| it.0.is(migration))?;
    let key = [Term::atom(&*done.name), Term::atom(done.from.to_string()), Term::integer(index)];
    Some((done, key))
}

fn noted_rule(kb: &Kb, key: &[Term; 3]) -> Option<Term> {
    notes(kb, RULE).into_iter().find(|it| it.2.starts_with(key))?.2.pop()
}

fn digest_term(it: &Defined) -> Term {
    Term::structure("-", [Term::atom(&*it.predicate), Term::atom(&*it.digest)])
}

/// Notes the rules of the applied migrations that have no such note yet.
pub fn of_rules(kb: &Kb, migrations: &[Migration], rules: &[Vec<Defined>]) -> Vec<Op> {
    let written = migrations.iter().zip(rules).filter(|(_, rule)| !rule.is_empty());
    let ops = written.filter_map(|(migration, rule)| {
        let (_, key) = as_applied(kb, migration).filter(|it| noted_rule(kb, &it.1).is_none())?;
        let digests = Term::List(rule.iter().map(digest_term).collect());
        assertion(RULE, key.into_iter().chain([digests]).collect())
    });
    ops.collect()
}

/// Refuses a migration that has the name of an applied one, and would do something else.
pub(crate) fn check_unchanged(
    kb: &Kb,
    migration: &Migration,
    rule: &[Defined],
) -> Result<(), String> {
    let Some((done, key)) = as_applied(kb, migration) else { return Ok(()) };
    let noted = noted_rule(kb, &key).unwrap_or(Term::EMPTY);
    // What the rest of the program uses, too, may change for other reasons.
    let changed = rule.iter().filter(|it| !it.is_shared).find(|now| {
        let now = digest_term(now);
        noted.parts().any(|it| it.parts().next() == now.parts().next() && *it != now)
    });
    let [one, other] = [&done, migration].map(|it| it.to.iter().collect::<BTreeSet<_>>());
    let how = match changed {
        _ if one != other => format!("as `{done}`"),
        Some(it) => format!("with other clauses for {}", it.predicate),
        None => return Ok(()),
    };
    Err(format!(
        "the migration {name} was applied at index {} {how}, and does not run again: keep its \
         directive as it was, restore or delete its rule, and add a migration with a new name for \
         a further change",
        key[2],
        name = done.name
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_core::kb::{Fact, Position};
    use synod_prolog::invariant::relation::definition;
    use synod_term::text::{Dialect, read};

    fn store(kb: &mut Kb, index: u64, bytes: bytes::Bytes) {
        let (of, id) = (Indicator::of(&bytes).unwrap(), Position { index, n: 0 });
        kb.assert(&of, End::Last, Fact { id, bytes });
    }

    fn commit(kb: &mut Kb, index: u64, ops: Vec<Op>) {
        for op in ops {
            let Op::Assert { fact, .. } = op else { panic!("{op:?}") };
            store(kb, index, fact);
        }
    }

    fn migration(to: &str) -> Migration {
        let (from, to) = (Indicator::new("p", 1), vec![Indicator::new(to, 1)]);
        Migration { module: "user".into(), name: "fix".into(), from, to, derived: None }
    }

    #[test]
    fn dropped_columns_are_known_until_a_migration_changes_their_facts() {
        let (mut kb, term) = (Kb::new(), |text| read(text, Dialect::Scryer).unwrap());
        let typed = [Relation::of(&term("p(a:integer)")).unwrap()];
        store(&mut kb, 1, definition(&typed[0]).fact("a").unwrap());
        store(&mut kb, 2, term("p(1)").encode().unwrap().into());
        assert!(of_dropped_columns(&kb, "a", &typed, &[]).is_empty());
        assert!(of_dropped_columns(&kb, "other", &[], &[]).is_empty());
        let ops = of_dropped_columns(&kb, "a", &[], &[]);
        commit(&mut kb, 3, ops);
        let of = predicate(&typed[0]);
        assert!(former_columns(&kb, &of).is_some_and(|it| it.record == typed[0].record));
        store(&mut kb, 4, migration("p").mark(""));
        assert!(former_columns(&kb, &of).is_none());
    }

    #[test]
    fn an_applied_migration_keeps_its_rule_or_loses_it() {
        let (mut kb, all) = (Kb::new(), [migration("p")]);
        let rule = |text: &str| rules_in(|| vec![text.to_owned()], &all);
        let first =
            "fix(p(A), p(B)) :- rate(R), unit(U), B is A*R*U. rate(100). unit(1). q :- unit(_).";
        store(&mut kb, 1, all[0].mark(""));
        let ops = of_rules(&kb, &all, &rule(first));
        commit(&mut kb, 2, ops);
        assert!(of_rules(&kb, &all, &rule(first)).is_empty());
        for (old, new, is_same) in [
            ("A*R", "A+R", false),
            ("100", "10", false),
            ("A", "Euros", true),
            (":- rate", ":- % cents\n  'rate'", true),
            ("unit(1).", "unit(2).", true),
            ("q :-", "fix(other(X), X). fix(_, _, _). q :-", true),
            (first, "", true),
        ] {
            let checked = check_unchanged(&kb, &all[0], &rule(&first.replace(old, new))[0]);
            assert_eq!(checked.is_ok(), is_same, "{new}: {checked:?}");
        }
        assert!(check_unchanged(&kb, &migration("q"), &[]).is_err());
    }
}
