//! Terms as the text that the host and the machine exchange.

use super::cells::{quoted_len, with_strings};
use crate::engine::facts::Page;
use crate::frame::Trigger;
use crate::terms::errors::{self, Ball};
use crate::terms::value::Value;
use synod_term::Term;
use synod_term::text::{self, Dialect, WriteOptions};

/// Reads what the machine wrote. Canonical text preserves every term but a cyclic one, which the host call detects.
pub(super) fn read(text: &str) -> Result<Term, text::SyntaxError> {
    text::read_with_terms(&with_strings(text), Dialect::Scryer)
}

/// Appends a term in a form that the machine reads as the same term.
pub(super) fn write(term: &Term, out: &mut String) {
    text::write(term, out, WriteOptions::default());
}

/// Appends a value. `parts` counts the encoded parts of the text, whose variables it keeps apart.
fn write_value(value: &Value<'_>, parts: &mut usize, out: &mut String) -> Option<()> {
    match value {
        Value::Ground(term) => write(term, out),
        Value::Encoded(term) => {
            *parts += 1;
            text::write_encoded(term, out, &format!("_{parts}_")).ok()?;
        }
        Value::Compound(name, arguments) => {
            let quote = if name.starts_with('$') { "'" } else { "" };
            out.extend([quote, name, quote]);
            for (n, argument) in arguments.iter().enumerate() {
                out.push(if n == 0 { '(' } else { ',' });
                write_value(argument, parts, out)?;
            }
            out.push(')');
        }
    }
    Some(())
}

/// Appends a list of triggers. Fails if one contains bytes that are no term.
pub(super) fn write_triggers(triggers: &[Trigger], out: &mut String) -> Option<()> {
    let mut parts = 0;
    out.push('[');
    for (n, trigger) in triggers.iter().enumerate() {
        if n > 0 {
            out.push(',');
        }
        write_value(&trigger.value(), &mut parts, out)?;
    }
    out.push(']');
    Some(())
}

/// Does the same for a page of facts.
pub(super) fn write_page(page: &Page, out: &mut String) -> Option<()> {
    out.push('[');
    for (n, found) in page.facts.iter().enumerate() {
        if n > 0 {
            out.push(',');
        }
        if page.are_handles {
            out.push_str("h(");
            out.push_str(&found.order.to_string());
            out.push(',');
        }
        // Each fact of a page has variables of its own.
        let is_ground = synod_term::shape::is_ground(&found.fact);
        let prefix = if is_ground { String::new() } else { format!("_{n}_") };
        text::write_encoded(&found.fact, out, &prefix).ok()?;
        if page.are_handles {
            out.push(')');
        }
    }
    if let Some(more) = page.more {
        out.push('|');
        out.push_str(&more.to_string());
    }
    out.push(']');
    Some(())
}

/// Returns whether a request has one of the texts that the machine writes for two terms: see `sure/2` of the host call.
pub(super) fn is_ambiguous(request: &str) -> bool {
    let is_in = |text: &str| text.contains("...") || text.contains("rdiv(");
    if !is_in(request) && !request.contains("''") {
        return false;
    }
    let mut rest = request;
    while let Some(quote) = rest.find(['\'', '"']) {
        let (before, quoted) = rest.split_at(quote);
        let (item, after) = quoted.split_at(quoted_len(quoted));
        if is_in(before) || item == "''" {
            return true;
        }
        rest = after;
    }
    is_in(rest)
}

pub(super) fn unreadable(error: &text::SyntaxError) -> Ball {
    use synod_term::text::Fault;
    match error.what {
        Fault::TooLong | Fault::IntegerTooLong => errors::resource("term_size"),
        Fault::TooDeep => errors::resource("term_depth"),
        _ => errors::system(format!("a request cannot be read: {error}")),
    }
}
