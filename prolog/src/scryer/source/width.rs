//! Compounds with more arguments than a term can have. The machine's reader drops 256 of them without a word.

use super::SYMBOLS;
use super::bare_operators::tokens;
use crate::terms::errors::Ball;
use synod_term::text::is_infix;
use synod_term::{MAX_ARITY, Term};

/// Returns the offset of the name of the first such compound, among so many clauses of a text.
pub(crate) fn too_wide(text: &str, mut clauses: usize) -> Option<usize> {
    text.matches(',').nth(MAX_ARITY - 1)?;
    let tokens = tokens(text);
    let name = |n: usize| &text[tokens[n].clone()];
    let is_symbol = |n: usize| name(n).starts_with(|c| SYMBOLS.contains(c));
    let ends_term = |n: usize| {
        !is_symbol(n) && !is_infix(name(n)) && !matches!(name(n), "," | "|" | "(" | "[" | "{")
    };
    // In `a:-(b, c)`, the commas part no arguments.
    let is_functor = |n: usize| {
        !matches!(name(n), "," | "|" | "(" | "[" | "{")
            && !((is_symbol(n) || is_infix(name(n))) && n > 0 && ends_term(n - 1))
    };
    // For each open bracket: the offset of its functor, and its commas.
    let mut open = Vec::<(Option<usize>, usize)>::new();
    for (n, token) in tokens.iter().enumerate() {
        match (name(n), open.last_mut()) {
            ("(", _) => {
                let before = n.checked_sub(1).filter(|it| tokens[*it].end == token.start);
                open.push((before.filter(|it| is_functor(*it)).map(|it| tokens[it].start), 0));
            }
            ("[" | "{", _) => open.push((None, 0)),
            (")" | "]" | "}", _) => drop(open.pop()),
            (",", Some((Some(functor), commas))) => {
                *commas += 1;
                if *commas == MAX_ARITY {
                    return Some(*functor);
                }
            }
            (".", None) if !text[token.end..].starts_with('(') => {
                clauses = clauses.checked_sub(1).filter(|left| *left > 0)?;
            }
            _ => {}
        }
    }
    None
}

/// Throws `error(representation_error(max_arity), offset(Offset))` if there is one.
pub(crate) fn check_width(text: &str, clauses: usize) -> Result<(), Ball> {
    let Some(at) = too_wide(text, clauses) else { return Ok(()) };
    let formal = Term::structure("representation_error", [Term::atom("max_arity")]);
    Err(Term::structure("error", [formal, Term::structure("offset", [Term::integer(at as u64)])]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_arguments_are_counted() {
        let [most, more] = [MAX_ARITY, MAX_ARITY + 1].map(|n| vec!["a"; n].join(","));
        for (before, after, at) in [
            ("p(row(", "))", Some(2)),
            ("x. p :- X = 'a b'(", ").", Some(12)),
            ("[-(", ")]", Some(1)),
            ("X = -(", ")", Some(4)),
            ("a likes row(", ")", Some(8)),
            ("p(f(0',, /* , */ ',', [1,2], (1,2)), g(", "))", Some(37)),
            ("p([", "])", None),
            ("p((", "))", None),
            ("p({", "})", None),
            ("p:-(", ").", None),
            ("p :- (", ").", None),
            ("p('f(", ")')", None),
            ("% f(", ")", None),
        ] {
            assert_eq!(too_wide(&format!("{before}{more}{after}"), usize::MAX), at, "{before}");
            assert_eq!(too_wide(&format!("{before}{most}{after}"), usize::MAX), None, "{before}");
        }
        assert_eq!(too_wide(&format!("a. p(f({more}))."), 1), None);
    }
}
