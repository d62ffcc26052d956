//! Strings in requests. The machine writes `"hi"` as `'.'(h,'.'(i,[]))`, and the reader would make an atom and a list of each
//! of these cells, which takes longer than all else in a request that stores a text.

use std::borrow::Cow;
use synod_term::MAX_TERMS_BYTES;

/// How a cell of a list begins.
const CELL: &str = "'.'(";

/// Returns a canonical text that means the same, with lists of ordinary characters in double quotes.
pub(super) fn with_strings(text: &str) -> Cow<'_, str> {
    // The reader is to refuse a text that is too long, also if it could be shortened.
    if text.len() > MAX_TERMS_BYTES || !text.contains(CELL) {
        return text.into();
    }
    let (mut shortened, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(quote) = rest.find(['\'', '"']) {
        let (before, quoted) = rest.split_at(quote);
        shortened.push_str(before);
        let start = shortened.len();
        shortened.push('"');
        let (mut tail, mut cells) = (quoted, 0);
        while let Some((character, after)) = tail.strip_prefix(CELL).and_then(first_character) {
            shortened.push(character);
            (tail, cells) = (after, cells + 1);
        }
        if let Some(after) = after_list(tail, cells) {
            shortened.push('"');
            rest = after;
        } else {
            let kept = if cells > 0 { quoted.len() - tail.len() } else { quoted_len(quoted) };
            shortened.truncate(start);
            shortened.push_str(&quoted[..kept]);
            rest = &quoted[kept..];
        }
    }
    shortened.push_str(rest);
    shortened.into()
}

/// Returns the first argument of a cell and the text after its comma, if it is a character that a string needs no escape for.
fn first_character(arguments: &str) -> Option<(char, &str)> {
    let mut chars = arguments.chars();
    let character = match chars.next()? {
        '\'' => {
            let quoted =
                chars.next().filter(|c| !c.is_control() && !matches!(c, '\'' | '"' | '\\'));
            quoted.filter(|_| chars.next() == Some('\''))?
        }
        letter if letter.is_lowercase() && letter.is_alphabetic() => letter,
        symbol if "+-*/:=<>@#$&?^~!;".contains(symbol) => symbol,
        _ => return None,
    };
    Some((character, chars.as_str().strip_prefix(',')?))
}

/// Returns what follows a proper list, if `tail` ends one of so many cells.
fn after_list(tail: &str, cells: usize) -> Option<&str> {
    let (brackets, after) = tail.strip_prefix("[]")?.split_at_checked(cells)?;
    brackets.bytes().all(|byte| byte == b')').then_some(after)
}

/// Returns the length of the quoted item with which a text begins.
pub(super) fn quoted_len(text: &str) -> usize {
    let (bytes, mut at) = (text.as_bytes(), 1);
    loop {
        at += match &bytes[at..] {
            [] => return at,
            // A character's code ends with a backslash, which escapes nothing.
            [b'\\', b'x' | b'0'..=b'7', code @ ..] => {
                code.iter().position(|byte| *byte == b'\\').map_or(2, |len| len + 3)
            }
            [b'\\', _, ..] => 2,
            [one, other, ..] if *one == bytes[0] && one == other => 2,
            [last, ..] if *last == bytes[0] => return at + 1,
            _ => 1,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use synod_term::text::{Dialect, read_with_terms};

    #[test]
    fn only_proper_lists_of_characters_become_strings() {
        for (text, shortened) in [
            ("f('.'(h,'.'('I','.'(' ','.'(:,'.'(é,[]))))),[])", r#"f("hI :é",[])"#),
            (r"'.'(a,'.'('\n','.'(b,[])))", r#"'.'(a,'.'('\n',"b"))"#),
            (r"f('\x0\','.'(a,[]))", r#"f('\x0\',"a")"#),
            ("'.'('.'(a,[]),[])", r#"'.'("a",[])"#),
        ] {
            assert_eq!(with_strings(text), shortened);
        }
        for text in [
            "'.'(a,_1)",
            "'.'(ab,[])",
            "'.'(1,[])",
            "'.'(a,[],b)",
            r"'a\'.\'(a,[])'",
            "'''.'(a,[])",
        ] {
            assert_eq!(with_strings(text), text);
        }
    }

    fn terms() -> impl Strategy<Value = String> {
        let atomic = prop::sample::select(vec![
            "a",
            "é",
            "-",
            "[]",
            "ab",
            "1",
            "_1",
            "'A'",
            "'.'",
            "','",
            "')'",
            r#"'"'"#,
            r"'\''",
            r"'\\'",
            r"'\x0\'",
            r"'\n'",
            r"'\'.\'(a,[])'",
            "''",
        ]);
        atomic.prop_map(String::from).prop_recursive(4, 40, 6, |inner| {
            let (items, tail) = (prop::collection::vec(inner.clone(), 1..6), inner.clone());
            let list = (items, prop_oneof![3 => Just("[]".to_owned()), 1 => tail]);
            prop_oneof![
                list.prop_map(|(items, tail)| {
                    items.iter().fold(tail, |tail, item| format!("'.'({item},{tail})"))
                }),
                (inner.clone(), inner).prop_map(|(a, b)| format!("'f g'({a},{b})")),
            ]
        })
    }

    proptest! {
        #[test]
        fn the_shorter_text_is_read_as_the_same_term(text in terms()) {
            let read = |text: &str| format!("{:?}", read_with_terms(text, Dialect::Scryer).unwrap());
            prop_assert_eq!(read(&with_strings(&text)), read(&text));
        }
    }
}
