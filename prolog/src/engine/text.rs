//! Terms as the text that the host and the machine exchange.

use crate::frame::Value;
use synod_term::Term;
use synod_term::text::{self, Dialect, WriteOptions};

/// Reads what the machine wrote. Canonical text preserves every term but a cyclic one, which the host call detects.
pub(super) fn read(text: &str) -> Result<Term, text::SyntaxError> {
    text::read_with_terms(text, Dialect::Scryer)
}

/// Appends a term in a form that the machine reads as the same term.
pub(super) fn write(term: &Term, out: &mut String) {
    text::write(term, out, WriteOptions::default());
}

/// Appends a value. `parts` counts the encoded parts of the text, whose variables it keeps apart.
pub(super) fn write_value(value: &Value<'_>, parts: &mut usize, out: &mut String) -> Option<()> {
    match value {
        Value::Ground(term) => write(term, out),
        Value::Encoded(term) => {
            *parts += 1;
            text::write_encoded(term, out, &format!("_{parts}_")).ok()?;
        }
        Value::Compound(name, arguments) => {
            out.push_str(name);
            for (n, argument) in arguments.iter().enumerate() {
                out.push(if n == 0 { '(' } else { ',' });
                write_value(argument, parts, out)?;
            }
            out.push(')');
        }
    }
    Some(())
}

/// Characters of atoms such as `=..`. A full stop behind one of them ends no clause.
pub(super) const SYMBOLS: &str = "+-*/\\^<>=~:.?@#&$";
