//! Finds things in a text that has Prolog terms in it, without taking what is quoted for them.

use std::ops::Range;

pub(super) fn is_name(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// Returns a text of the same length in bytes, with `x` for all that is between quotes. In a program, comments become spaces.
pub(super) fn masked(text: &str, is_program: bool) -> String {
    let (mut out, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(c) = rest.chars().next() {
        let (length, filler) = match c {
            // As in "the goal's engine", or in `0'a`.
            '\'' if out.ends_with(is_name) => (0, ' '),
            '\'' | '"' => (quoted_length(rest, c).unwrap_or(0), 'x'),
            '%' if is_program => (rest.find('\n').unwrap_or(rest.len()), ' '),
            '/' if is_program && rest.starts_with("/*") => {
                (rest.find("*/").map_or(rest.len(), |end| end + 2), ' ')
            }
            _ => (0, ' '),
        };
        match length {
            0 => out.push(c),
            _ => {
                out.extend(rest[..length].bytes().map(|it| if it == b'\n' { '\n' } else { filler }))
            }
        }
        rest = &rest[length.max(c.len_utf8())..];
    }
    out
}

/// Returns the bytes up to the closing quote. A text that was cut short has none.
fn quoted_length(text: &str, quote: char) -> Option<usize> {
    let mut chars = text.char_indices().skip(1).peekable();
    while let Some((at, c)) = chars.next() {
        match c {
            '\\' => drop(chars.next()),
            '\n' => return None,
            _ if c == quote && chars.next_if(|it| it.1 == quote).is_none() => return Some(at + 1),
            _ => {}
        }
    }
    None
}

/// Returns where the first `error(_, _)` is that is no part of another term, and where its comma is.
pub(super) fn error_term(message: &str) -> Option<(Range<usize>, usize)> {
    let text = masked(message, false);
    let (mut depth, mut found) = (0_usize, None);
    for (at, c) in text.char_indices() {
        match (c, depth, &mut found) {
            ('(', 0, _) => {
                let before = text[..at].strip_suffix("error").filter(|it| !it.ends_with(is_name));
                (depth, found) = (1, before.map(|it| (it.len(), None)));
            }
            ('(' | '[' | '{', ..) => depth += 1,
            (',', 1, Some((_, comma @ None))) => *comma = Some(at),
            (')', 1, Some((start, Some(comma)))) => return Some((*start..at + 1, *comma)),
            (')' | ']' | '}', ..) => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    None
}
