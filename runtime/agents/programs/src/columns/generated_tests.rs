//! Generated pairs of declarations, with a fact: either the change is refused, or each value reads the same under its name.

use super::*;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::Value;
use synod_core::kb::{End, Fact, Position};
use synod_json::{Type, from_text, to_text};
use synod_prolog::invariant::relation::definition;
use synod_term::text::{Dialect, read};

fn kind(text: &str) -> Type {
    Type::of(&read(text, Dialect::Scryer).unwrap()).unwrap()
}

/// Types, with JSON whose terms other types have, too. `term` is left out, since it reads as the text of any of them.
const PLAIN: [(&str, &[&str]); 11] = [
    ("string", &[r#""""#, r#""ab""#, r#""2027-01-31""#]),
    ("atom", &[r#""null""#, r#""true""#, r#""a""#, r#""[]""#]),
    ("oneof([a,true])", &[r#""a""#, r#""true""#]),
    ("integer", &["1", "2", "3"]),
    ("number", &["1", "2", "0.5"]),
    ("boolean", &["true", "false"]),
    ("json", &["null", "true", r#""ab""#, "7"]),
    ("list(atom)", &["[]", r#"["a","b"]"#]),
    ("optional(integer)", &["null", "4"]),
    ("date", &[r#""2027-01-31""#]),
    ("time", &[r#""2027-01-31T09:00:00Z""#]),
];

fn column(name: String, kind: Type) -> Column {
    Column { name, kind, default: None }
}

fn record_types(
    name: &'static str,
    parts: impl Strategy<Value = (Type, String)>,
) -> impl Strategy<Value = (RecordType, String)> {
    proptest::collection::vec(parts, 1..4).prop_map(move |parts| {
        let members = parts.iter().enumerate().map(|(n, it)| format!("\"c{n}\":{}", it.1));
        let json = format!("{{{}}}", members.collect::<Vec<_>>().join(","));
        let columns = parts.into_iter().enumerate().map(|(n, it)| column(format!("c{n}"), it.0));
        (RecordType { name: name.to_owned(), columns: columns.collect() }, json)
    })
}

fn typed_json() -> impl Strategy<Value = (Type, String)> {
    let plain = (select(&PLAIN[..]), any::<Index>())
        .prop_map(|((name, values), n)| (kind(name), (*n.get(values)).to_owned()));
    plain.prop_recursive(3, 12, 3, |part| {
        let record_type =
            || record_types("r", part.clone()).prop_map(|it| (Type::Record(it.0), it.1));
        prop_oneof![
            record_type(),
            record_type()
                .prop_map(|(of, json)| (Type::List(of.into()), format!("[{json},{json}]"))),
            record_type().prop_map(|(of, json)| (Type::Optional(of.into()), json)),
        ]
    })
}

/// One change of a column. `way` leads to it through the record types.
#[derive(Clone, Debug)]
struct Edit {
    way: Vec<Index>,
    what: u8,
    other: Index,
}

fn edits() -> impl Strategy<Value = Vec<Edit>> {
    let edit = (proptest::collection::vec(any::<Index>(), 1..5), 0..7_u8, any::<Index>());
    proptest::collection::vec(edit.prop_map(|(way, what, other)| Edit { way, what, other }), 1..3)
}

fn record_type_in(kind: &mut Type) -> Option<&mut RecordType> {
    match kind {
        Type::Record(record_type) => Some(record_type),
        Type::List(of) | Type::Optional(of) => record_type_in(of),
        _ => None,
    }
}

fn apply(record_type: &mut RecordType, edit: &Edit, depth: usize, name: String) {
    let (len, columns) = (record_type.columns.len(), &mut record_type.columns);
    let n = edit.way[depth].index(len);
    if let Some(inner) = record_type_in(&mut columns[n].kind).filter(|_| depth + 1 < edit.way.len())
    {
        return apply(inner, edit, depth + 1, name);
    }
    match edit.what {
        0 => columns.swap(n, edit.other.index(len)),
        1 => columns.insert(n, column(name, kind("optional(integer)"))),
        2 => columns.insert(n, Column { default: Some(9.into()), ..column(name, kind("integer")) }),
        3 if len > 1 => drop(columns.remove(n)),
        4 => columns[n].name = name,
        5 if !matches!(columns[n].kind, Type::Optional(_)) => {
            columns[n].kind = Type::Optional(columns[n].kind.clone().into());
        }
        _ => (columns[n].kind, columns[n].default) = (kind(edit.other.get(&PLAIN).0), None),
    }
}

/// Deploys a declaration over another one. Returns the fact afterwards and the plan's renames, or the refusal.
fn deploy(old: &RecordType, fact: &Term, new: &RecordType) -> Result<(Term, String), String> {
    let ([old, new], mut kb) = ([old, new].map(|it| Relation::of(&it.term()).unwrap()), Kb::new());
    for bytes in [definition(&old).fact("a").unwrap(), fact.encode().unwrap().into()] {
        let of = Indicator::of(&bytes).unwrap();
        kb.assert(&of, End::Last, Fact { id: Position::default(), bytes });
    }
    let declared = [predicate(&new)].into();
    let columns = Columns { agent: "a".into(), relations: vec![new.clone()], may_remove: true };
    // As a rebuild reads them from their marks.
    let stored = |it: &Migration| Migration::of(synod_term::shape::argument(&it.mark(""), 1)?);
    let due: Vec<_> = columns.due(&kb, &[], &declared)?.iter().filter_map(stored).collect();
    let all = columns.successions(&kb, &[], &declared);
    if let Some(why) = all.iter().find_map(|it| it.misreading(&due, fact, Some(fact))) {
        return Err(why);
    }
    let after = due.iter().try_fold(fact.clone(), |fact, it| it.convert(&fact));
    let after = after.filter(|it| new.record.check(it).is_ok()).ok_or_else(|| fact.to_string())?;
    Ok((after, all.iter().flat_map(Succession::renames).collect()))
}

fn json(record_type: &RecordType, fact: &Term) -> Value {
    serde_json::from_str(&to_text(&record_type.write(fact, false).unwrap()).unwrap()).unwrap()
}

/// Whether each value is there under its name. One that has another name has to be named by the plan.
fn reads_same(before: &Value, after: &Value, plan: &str) -> bool {
    match (before, after) {
        (Value::Object(before), Value::Object(after)) => {
            let is_unset = |it: &Value| it.is_null() || *it == 9;
            let is_kept = |(name, value): (&String, &Value)| match after.get(name) {
                Some(now) => reads_same(value, now, plan),
                None => is_unset(value) || plan.contains(&format!("{name} of p/")),
            };
            let is_explained = |(name, value): (&String, &Value)| {
                before.contains_key(name)
                    || is_unset(value)
                    || plan.contains(&format!("{name}, and"))
            };
            before.iter().all(is_kept) && after.iter().all(is_explained)
        }
        (Value::Array(before), Value::Array(after)) => {
            before.len() == after.len()
                && before.iter().zip(after).all(|(one, other)| reads_same(one, other, plan))
        }
        _ => before == after,
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn a_change_is_refused_with_a_fact_or_keeps_each_value_under_its_name(
        (old, text) in record_types("p", typed_json()),
        edits in edits(),
    ) {
        let fact = old.read(&from_text(&text).unwrap()).unwrap().normalized();
        let mut new = old.clone();
        edits.iter().enumerate().for_each(|(n, it)| apply(&mut new, it, 0, format!("new{n}")));
        let only_adds = edits.iter().all(|it| matches!(it.what, 1 | 2));
        match deploy(&old, &fact, &new) {
            Err(why) => {
                let named = format!("{:.400}", fact.to_string());
                prop_assert!(!only_adds && why.contains(&named), "{why}");
            }
            Ok((after, plan)) => {
                let (before, now) = (json(&old, &fact), json(&new, &after));
                prop_assert!(reads_same(&before, &now, &plan), "{before} {now} {plan}");
                match deploy(&new, &after, &old) {
                    Ok((back, plan)) => prop_assert!(reads_same(&now, &json(&old, &back), &plan)),
                    Err(why) => prop_assert!(!only_adds, "no rollback: {why}"),
                }
            }
        }
    }
}
