//! Puts text and numbers in the place of variables of a goal or term that is text itself. Whatever the text contains, it stays text.

use super::{PieceKind, Pieces, WriteOptions, write};
use crate::Term;
use std::collections::{BTreeMap, BTreeSet};

/// Replaces variables by double-quoted text, or by numbers.
///
/// # Errors
/// Names a variable that is not there.
pub fn bind(text: &str, bindings: &BTreeMap<String, Term>) -> Result<String, String> {
    let (mut bound, mut used) = (String::with_capacity(text.len()), BTreeSet::new());
    for (kind, piece) in Pieces::new(text) {
        match bindings.get(piece) {
            Some(value) if kind == PieceKind::Word && is_variable(piece) => {
                used.insert(piece);
                // A number would join a sign or a digit that stands beside it.
                let is_number = matches!(value, Term::Integer(_) | Term::Float(_));
                bound.push_str(if is_number { " (" } else { "" });
                write(value, &mut bound, WriteOptions::CANONICAL);
                bound.push_str(if is_number { ")" } else { "" });
            }
            _ => bound.push_str(piece),
        }
    }
    match bindings.keys().find(|name| !used.contains(name.as_str())) {
        Some(name) if is_variable(name) => Err(format!("there is no variable {name} in the term")),
        Some(name) => {
            Err(format!("{name} is not a variable: variables begin with a capital letter"))
        }
        None => Ok(bound),
    }
}

/// Says what to do about a term that was to be data, and has these named variables.
pub fn why_no_data(variables: &[(String, u32)]) -> String {
    match variables.iter().map(|(name, _)| name).min_by_key(|name| name.starts_with('_')) {
        Some(name) => format!(
            "{name} is a variable, which matches anything: a name is '{name}' and a text is \"{name}\", with quotes"
        ),
        None => "_ is a variable, which matches anything: give a value, such as none".to_owned(),
    }
}

fn is_variable(name: &str) -> bool {
    name.starts_with(|c: char| c.is_uppercase() || c == '_')
}

#[cfg(test)]
mod tests {
    use super::super::{Dialect, read};
    use super::*;
    use proptest::prelude::*;

    fn bound(text: &str, name: &str, value: &str) -> Result<String, String> {
        bind(text, &BTreeMap::from([(name.to_owned(), Term::string(value))]))
    }

    #[test]
    fn only_the_variable_is_replaced() {
        assert_eq!(bound("p(Who, X)", "Who", "Ada"), Ok("p(\"Ada\", X)".to_owned()));
        let text = "q(aWho, Who_, 'Who', \"Who\", 0'W, '\\0\\', Who) % Who";
        let wanted = "q(aWho, Who_, 'Who', \"Who\", 0'W, '\\0\\', \"x\") % Who";
        assert_eq!(bound(text, "Who", "x"), Ok(wanted.to_owned()));
        assert!(bound("p(X)", "Who", "x").unwrap_err().contains("no variable Who"));
        assert!(bound("p(x)", "x", "x").unwrap_err().contains("capital letter"));
    }

    #[test]
    fn a_number_is_what_its_variable_was() {
        for (text, number, wanted) in [
            ("1-N", Term::Integer(-1), "-(1, -1)"),
            ("-N", Term::Integer(1), "-(1)"),
            ("[N|N]", Term::Float(0.5), "[0.5|0.5]"),
        ] {
            let text = bind(text, &BTreeMap::from([("N".to_owned(), number)])).unwrap();
            assert_eq!(read(&text, Dialect::Scryer), read(wanted, Dialect::Scryer), "{text}");
        }
    }

    proptest! {
        #[test]
        fn text_stays_text(value in "\\PC*|[\"'\\\\.\\n\\t)%]{0,9}") {
            let text = bound("p(X)", "X", &value).unwrap();
            let term = Term::Compound("p".into(), vec![Term::string(value)]);
            prop_assert_eq!(read(&text, Dialect::Scryer), Ok(term));
        }
    }
}
