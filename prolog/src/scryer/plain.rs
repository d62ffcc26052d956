//! Answers whose text is the same whatever the machine knows: without variables, without operators but that of pairs, and
//! without names that need escapes. To write them here is several times as fast as in the machine.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use synod_solver::float_text;
use synod_term::Term;

/// What is known of a program's operators.
#[derive(Clone, Copy)]
pub(super) struct Operators<'a> {
    pub(super) names: &'a BTreeSet<String>,
    /// Whether `-` is the standard's operator, and stays so.
    pub(super) are_fixed: bool,
}

/// Appends the text of a plain term.
pub(super) fn write(term: &Term, known: Operators<'_>, out: &mut String) -> Option<()> {
    let operators = known.names;
    match term {
        // Writing to a string cannot fail.
        Term::Integer(n) => drop(write!(out, "{n}")),
        Term::Float(f) => out.push_str(&float_text(*f)),
        Term::Atom(name) if &**name == "[]" => out.push_str("[]"),
        Term::Atom(name) if is_phrase(name) && !operators.contains(&**name) => {
            out.extend(["'", &**name, "'"]);
        }
        Term::Atom(name) => out.push_str(plain_name(name, operators)?),
        Term::String(text) => write_string(text, out)?,
        Term::List(items) => {
            out.push('[');
            write_all(items, known, out)?;
            out.push(']');
        }
        Term::Compound(_, args) if is_pair(term) && known.are_fixed => {
            write_operand(&args[0], known, out)?;
            out.push('-');
            // It would need brackets.
            (!is_pair(&args[1])).then_some(())?;
            write_operand(&args[1], known, out)?;
        }
        Term::Compound(name, args) => {
            out.push_str(plain_name(name, operators)?);
            out.push('(');
            write_all(args, known, out)?;
            out.push(')');
        }
        _ => return None,
    }
    Some(())
}

fn is_pair(term: &Term) -> bool {
    term.predicate() == Some(("-", 2))
}

/// A negative number may need a space or brackets beside an operator.
fn write_operand(term: &Term, known: Operators<'_>, out: &mut String) -> Option<()> {
    let start = out.len();
    write(term, known, out)?;
    (!out[start..].starts_with('-')).then_some(())
}

fn write_all(terms: &[Term], known: Operators<'_>, out: &mut String) -> Option<()> {
    for (n, term) in terms.iter().enumerate() {
        if n > 0 {
            out.push(',');
        }
        write(term, known, out)?;
    }
    Some(())
}

fn plain_name<'a>(name: &'a str, operators: &BTreeSet<String>) -> Option<&'a str> {
    let is_word = name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    (is_word && !operators.contains(name)).then_some(name)
}

/// Whether an atom consists of words and numbers, and needs quotes but no escapes.
fn is_phrase(name: &str) -> bool {
    let is_unquoted = name.starts_with(|c: char| c.is_ascii_lowercase()) && !name.contains(' ');
    !is_unquoted && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == ' ')
}

/// Appends a string as the machine quotes it.
fn write_string(text: &str, out: &mut String) -> Option<()> {
    out.push('"');
    for c in text.chars() {
        match c {
            '"' | '\'' | '\\' | '\n' | '\r' | '\t' => out.extend(c.escape_default()),
            _ if c.is_control() => return None,
            _ if c.is_whitespace() && c != ' ' => drop(write!(out, "\\x{:x}\\", u32::from(c))),
            _ => out.push(c),
        }
    }
    out.push('"');
    Some(())
}
