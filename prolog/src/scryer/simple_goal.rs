//! Typed goals that are read here: one call, whose arguments are words, variables, whole numbers, plain strings and
//! compounds of these. No operator can change what they mean. For any other text the machine opens a file, and the sandbox
//! looks at that.

use synod_term::Term;
use synod_term::text::{Dialect, read_named};

/// Bytes of a text that is tried.
const MAX_BYTES: usize = 1024;

/// A goal, and the names and numbers of its variables.
pub(super) fn read(text: &str) -> Option<(Term, Vec<(String, u32)>)> {
    if text.len() > MAX_BYTES || !is_simple(text) {
        return None;
    }
    let read = read_named(text, Dialect::Scryer).ok()?;
    if !matches!(read.term, Term::Atom(_) | Term::Compound(..)) {
        return None;
    }
    Some((read.term, read.variables))
}

/// Whether words, numbers and strings are separated by nothing but brackets, commas and spaces.
fn is_simple(text: &str) -> bool {
    let text = text.trim().trim_end_matches('.');
    let mut rest = text;
    // Whether an operand may stand here.
    let mut is_open = true;
    let mut depth = 0u32;
    while let Some(c) = rest.chars().next() {
        let len = match c {
            ' ' => 1,
            '(' if !is_open && depth < 64 => {
                (is_open, depth) = (true, depth + 1);
                1
            }
            ')' if !is_open && depth > 0 => {
                depth -= 1;
                1
            }
            ',' if !is_open && depth > 0 => {
                is_open = true;
                1
            }
            '"' if is_open => {
                let Some(len) = rest[1..].find('"') else { return false };
                let is_plain = |c: char| c == ' ' || c.is_ascii_graphic() && c != '\\';
                // Two quotes in a row are one in the string.
                if !rest[1..=len].chars().all(is_plain) || rest[len + 2..].starts_with('"') {
                    return false;
                }
                is_open = false;
                len + 2
            }
            _ if is_open && (c.is_ascii_alphabetic() || c == '_') => {
                is_open = false;
                word(rest)
            }
            _ if is_open && c.is_ascii_digit() => {
                is_open = false;
                let len = rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len());
                if len > 15 || rest[len..].starts_with(|c: char| !matches!(c, ',' | ')' | ' ')) {
                    return false;
                }
                len
            }
            _ => return false,
        };
        // A bracket follows the name of a compound at once, and nothing else.
        let is_call = c.is_ascii_lowercase() && rest[len..].starts_with('(');
        if !is_call && rest[len..].starts_with('(') {
            return false;
        }
        rest = &rest[len..];
    }
    !is_open && depth == 0 && text.starts_with(|c: char| c.is_ascii_lowercase())
}

fn word(text: &str) -> usize {
    text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(text.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn calls_of_plain_arguments_are_read_here() {
        for (text, goal, names) in [
            ("account(alice, X)", "account(alice, X)", "X"),
            ("p(X, f(Y, \"a b\"), 17, X).", "p(X, f(Y, \"a b\"), 17, X)", "X Y"),
            ("total(_)", "total(_)", ""),
            ("done", "done", ""),
        ] {
            let (found, found_names) = read(text).unwrap();
            let same = |term: &Term, text: &str| {
                let wanted = synod_term::text::read(text, Dialect::Scryer).unwrap();
                assert_eq!(term.to_string(), wanted.to_string(), "{text}");
            };
            same(&found, goal);
            let found_names: Vec<_> = found_names.into_iter().map(|(name, _)| name).collect();
            assert_eq!(found_names.join(" "), names);
        }
    }

    #[test]
    fn the_machine_reads_all_others() {
        for text in [
            "X = 1",
            "p(X), q(X)",
            "p(a b)",
            "a mod b",
            "p([a])",
            "p(-1)",
            "p('a b')",
            "p(1.5)",
            "p(0'a)",
            "p (a)",
            "p(X)(Y)",
            "X",
            "17",
            "\"text\"",
            "p(\"a\"\"b\")",
            "p(\"a\\n\")",
            "p(a",
            "p(a))",
            "p(,)",
            "p()",
            "",
            ".",
            "p(a) % x",
            "p((a,b))",
            "p(a:b)",
            "\\+ p",
            "!",
            "p(X(a))",
            "p(12345678901234567890)",
            "p(a,)",
            "é(a)",
            "f(a)\n.",
            "_x",
            "p(1 (a))",
        ] {
            assert!(read(text).is_none(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn no_text_is_too_much(text in "[ a-zX_0-9(),\"'.é]{0,40}") {
            drop(read(&text));
        }
    }
}
