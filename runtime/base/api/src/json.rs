//! Prolog terms as JSON.
//!
//! | term | JSON |
//! |---|---|
//! | integer of up to 53 bits, float | number |
//! | larger integer, rational | `{"number": "…"}`, as Prolog writes it |
//! | atom | string |
//! | string | string |
//! | list | array |
//! | partial list | `{"list": […], "tail": …}` |
//! | compound | `{"functor": "…", "args": […]}` |
//! | variable | `{"variable": "_N"}` |
//! | what cannot be encoded, or is nested deeper than [`MAX_LEVELS`] | `{"text": "…"}`, all of it |

use serde_json::{Value, json};
use synod_term::Term;

/// The largest integer that every JSON parser represents exactly: 2^53.
const MAX_EXACT: u64 = 1 << 53;
/// The maximum depth of a term that becomes nested JSON. A compound takes two levels of JSON, an answer three more, and
/// many parsers allow only 128.
pub const MAX_LEVELS: usize = 60;

/// Converts an encoded term, or falls back to its text.
pub fn of_encoded(term: Option<&[u8]>, text: &str) -> Value {
    let term = term.and_then(|bytes| Term::decode_spelled(bytes).ok());
    let value = term.and_then(|term| value(&term, MAX_LEVELS));
    value.unwrap_or_else(|| json!({ "text": text }))
}

/// Converts a term.
pub fn of(term: &Term) -> Value {
    value(term, MAX_LEVELS).unwrap_or_else(|| json!({ "text": term.to_string() }))
}

/// Converts a term, unless it exceeds this depth.
fn value(term: &Term, levels: usize) -> Option<Value> {
    let below = levels.checked_sub(1)?;
    let one = |term: &Term| value(term, below);
    let all = |terms: &[Term]| terms.iter().map(one).collect::<Option<Vec<_>>>();
    Some(match term {
        Term::Integer(n) if n.unsigned_abs() <= MAX_EXACT => json!(n),
        Term::Integer(_) | Term::Big(_) | Term::Rational(_) => {
            json!({ "number": term.to_string() })
        }
        Term::Float(f) => json!(f),
        Term::Atom(name) => json!(name),
        Term::String(text) => json!(text),
        Term::List(items) => json!(all(items)?),
        Term::Partial(items, tail) => json!({ "list": all(items)?, "tail": one(tail)? }),
        Term::Compound(name, args) => json!({ "functor": name, "args": all(args)? }),
        Term::Var(n) => json!({ "variable": format!("_{n}") }),
    })
}

/// An encoded term as text, for people.
pub fn text_of(bytes: &[u8]) -> String {
    text_in(bytes, false)
}

/// The same for a space that may keep spellings. Its rationals are written as SWI-Prolog reads them.
pub fn text_in(bytes: &[u8], keeps_spellings: bool) -> String {
    match Term::decode_spelled(bytes) {
        Ok(term) if keeps_spellings || synod_term::spelling::is_spelled(bytes) => {
            format!("{term:#}")
        }
        Ok(term) => term.to_string(),
        Err(e) => format!("(cannot be read: {e})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_term_has_its_form() {
        let form = |term: &Term| value(term, MAX_LEVELS).unwrap();
        let f = Term::structure("f", [Term::atom("a"), Term::Var(0), Term::string("hi")]);
        let expected = json!({ "functor": "f", "args": ["a", { "variable": "_0" }, "hi"] });
        assert_eq!(form(&f), expected);
        assert_eq!(form(&Term::list(vec![Term::Integer(1), Term::Float(2.5)])), json!([1, 2.5]));
        for n in [i64::MAX, i64::MIN] {
            assert_eq!(form(&Term::Integer(n)), json!({ "number": n.to_string() }));
        }
        assert_eq!(form(&Term::list(vec![])), json!([]));
    }
}
