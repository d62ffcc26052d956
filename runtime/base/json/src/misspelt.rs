//! Finds an unknown field that was meant for an omitted one, whose default would silently take its place.

use crate::shape::member;
use crate::types::{Column, Type, members_named};
use synod_term::Term;

/// Names of this length may differ in one letter, and those of twice this length in two. Shorter ones are all alike.
const LETTERS_FOR_A_MISTAKE: usize = 4;

/// Checks a JSON object and the records in it. The error begins with the name of the field.
pub(crate) fn check<'a>(
    columns: impl Iterator<Item = &'a Column> + Clone,
    object: &Term,
) -> Result<(), String> {
    for Column { name, kind, .. } in columns.clone() {
        if let Some(value) = members_named(object, name).next() {
            check_value(kind, value).map_err(|why| format!("{name}{why}"))?;
            continue;
        }
        let mut given = object.parts().flat_map(Term::parts).flat_map(member).map(|it| it.0);
        let is_unknown = |given: &str| columns.clone().all(|it| it.name != given);
        if let Some(meant) = given.find(|it| is_close(it, name) && is_unknown(it)) {
            return Err(format!(
                "{meant:.60} is an unknown field, and {name} is left out: did you mean {name}?"
            ));
        }
    }
    Ok(())
}

fn check_value(kind: &Type, value: &Term) -> Result<(), String> {
    match kind {
        Type::Optional(of) => check_value(of, value),
        Type::Record(record) => {
            check(record.columns.iter(), value).map_err(|why| format!(".{why}"))
        }
        Type::List(of) => {
            let mut items = value.parts().flat_map(Term::parts).enumerate();
            items.try_for_each(|(n, item)| {
                check_value(of, item).map_err(|why| format!("[{n}]{why}"))
            })
        }
        _ => Ok(()),
    }
}

/// Case, `_` and `-` make no difference, so `isPrivate` is `is_private`.
fn is_close(one: &str, other: &str) -> bool {
    let letters = |name: &str| name.replace(['_', '-'], "").to_lowercase();
    let (one, other) = (letters(one), letters(other));
    let lengths = [&one, &other].map(|it| it.chars().count());
    let most = (lengths[0].max(lengths[1]) / LETTERS_FOR_A_MISTAKE).min(2);
    // Short words with another first letter are other words, as `same` and `name` are.
    let is_long = lengths[0].max(lengths[1]) > LETTERS_FOR_A_MISTAKE;
    (is_long || one.chars().next() == other.chars().next())
        && lengths[0].abs_diff(lengths[1]) <= most
        && strsim::osa_distance(&one, &other) <= most
}
