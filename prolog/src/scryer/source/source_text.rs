//! Source texts as other Prolog systems take them, put into what the machine reads.
//!
//! Lines stay where they are, so that messages name the right ones. Only behind back-quoted codes and bare operators
//! the columns move.

use super::bare_operators::in_parentheses;
use super::clauses::ends_clause;
use super::grammar_text::{Change, GrammarText};
use super::import_lists::replace_as;
use std::ops::Range;
use synod_term::Term;
use synod_term::text::{self, Dialect, PieceKind, Pieces, escape_len};

/// Returns the text of a whole file for the machine. Its lines may end with CR LF or CR, also in quoted text.
pub(crate) fn converted_file(text: &str) -> String {
    let text = crate::source::with_line_feeds(text);
    converted(&text).unwrap_or(text)
}

/// Returns the text for the machine, or `None` if it can read the text as it is:
///
/// - a line break in quoted text becomes `\n`, and the text goes on in the next line;
/// - back-quoted text becomes a list of character codes;
/// - `?- Goal.` becomes a directive, unless indented answers follow it, which the machine skips with the query;
/// - a first line that begins with `#!` becomes a comment;
/// - in grammar rules `\+` becomes `-`, and `->` gets an alternative; see [`GrammarText`];
/// - `net(name@3)` becomes `net('name@3')`;
/// - `as` becomes `is` in the list of `use_module(remote(Agent), List)`;
/// - an operator that is an operand gets parentheses;
/// - no-break spaces become spaces, and single carriage returns line breaks.
pub(crate) fn converted(text: &str) -> Option<String> {
    let mut out = String::with_capacity(text.len() + 16);
    let mut source = text;
    if let Some(line) = source.strip_prefix("#!") {
        out.push_str("%!");
        source = line.find('\n').map_or("", |end| &line[end..]);
        out.push_str(&line[..line.len() - source.len()]);
    }
    let mut pieces = Pieces::new(source);
    let (mut before, mut is_clause_start) = (' ', true);
    let mut grammar = GrammarText::default();
    while let Some((kind, piece)) = pieces.next() {
        let rest = pieces.rest();
        let ends_clause = ends_clause(piece, before, rest);
        if piece == "("
            && is_net(&out)
            && let Some(pin) = pinned_module(rest)
        {
            // The machine has no operator `@`.
            out.push_str(&format!("('{pin}'"));
            pieces = Pieces::new(&rest[pin.len()..]);
            before = '\'';
            continue;
        }
        let piece = match grammar.next((kind, piece), before, rest, ends_clause) {
            Change::Keep => piece,
            Change::Replace(piece) => piece,
            Change::Before(text) => {
                out.push_str(text);
                piece
            }
        };
        match (kind, piece) {
            (PieceKind::Comment, _) => out.push_str(piece),
            (PieceKind::Quoted, _) => out.push_str(&quoted(piece)),
            (_, "\u{a0}") => out.push(' '),
            (_, "\r") if !rest.starts_with('\n') => out.push('\n'),
            (_, "?") if is_clause_start && rest.starts_with('-') && !has_answers(rest) => {
                out.push(':')
            }
            _ => out.push_str(piece),
        }
        if kind != PieceKind::Comment && !piece.trim().is_empty() {
            is_clause_start = ends_clause;
        }
        before = piece.chars().next_back().unwrap_or(' ');
    }
    replace_as(&mut out);
    in_parentheses(&out).or((out != text).then_some(out))
}

/// Whether the text before a parenthesis ends with the name `net`.
fn is_net(text: &str) -> bool {
    let before = text.strip_suffix("net").map(|before| before.chars().next_back());
    before.is_some_and(|before| before.is_none_or(|c| !c.is_alphanumeric() && c != '_'))
}

/// Returns the `NAME@PIN` that a closing parenthesis follows.
fn pinned_module(text: &str) -> Option<&str> {
    let (inner, _) = text.split_once(')')?;
    let (name, pin) = inner.split_once('@')?;
    let is_name = |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let is_atom = name.starts_with(|c: char| c.is_ascii_lowercase()) && is_name(name);
    (is_atom && !pin.is_empty() && is_name(pin)).then_some(inner)
}

/// Whether answers follow a query: a clause that is indented.
fn has_answers(query: &str) -> bool {
    let end = query.find(".\n").map_or(query.len(), |at| at + 2);
    let next = query[end..].lines().find(|line| !line.trim().is_empty());
    next.is_some_and(|line| line.starts_with([' ', '\t']) && !line.trim_start().starts_with('%'))
}

/// Converts a quoted item.
fn quoted(item: &str) -> String {
    let (mut out, mut rest) = (String::with_capacity(item.len()), item);
    while let Some(next) = rest.chars().next() {
        let len = if next == '\\' { escape_len(rest) } else { next.len_utf8() };
        match next {
            '\n' => out.push_str("\\n\\\n"),
            '\r' if rest.starts_with("\r\n") => {}
            _ => out.push_str(&rest[..len]),
        }
        rest = &rest[len..];
    }
    codes(&out).unwrap_or(out)
}

/// Returns the list of codes that a back-quoted item stands for. `None` for others, and for what cannot be read.
fn codes(item: &str) -> Option<String> {
    let inner = item.strip_prefix('`')?.strip_suffix('`')?.replace("``", "`").replace('"', "\"\"");
    let text = match text::read(&format!("\"{inner}\""), Dialect::Scryer).ok()? {
        Term::String(text) => text,
        _ => "".into(),
    };
    let codes: Vec<String> = text.chars().map(|code| u32::from(code).to_string()).collect();
    Some(format!("[{}]", codes.join(",")))
}

/// Replaces a part of a text by as many spaces, and keeps its lines.
pub(crate) fn blank(text: &mut String, part: Range<usize>) {
    let Some(bytes) = text.get(part.clone()).map(str::bytes) else { return };
    let spaces: String = bytes.map(|byte| if byte == b'\n' { '\n' } else { ' ' }).collect();
    text.replace_range(part, &spaces);
}

/// Returns the byte offset of a line and a column, which count from 1.
pub(crate) fn offset_of(text: &str, line: usize, column: usize) -> usize {
    let before = text.split_inclusive('\n').take(line.saturating_sub(1));
    let start: usize = before.map(str::len).sum();
    let rest = text.get(start..).unwrap_or_default();
    let columns = rest.char_indices().nth(column.saturating_sub(1));
    start + columns.map_or(rest.len(), |(at, _)| at)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn becomes(from: &str, to: &str) {
        assert_eq!(converted(from).as_deref().unwrap_or(from), to, "{from}");
    }

    #[test]
    fn what_other_systems_read_becomes_what_the_machine_reads() {
        becomes("t(\"one\ntwo\").", "t(\"one\\n\\\ntwo\").");
        becomes("t('one\r\ntwo').", "t('one\\n\\\ntwo').");
        becomes("t('a \\\nb').", "t('a \\\nb').");
        becomes("p :- phrase(q, `a\\n`).", "p :- phrase(q, [97,10]).");
        becomes("a.\n?- main.\n", "a.\n:- main.\n");
        becomes("#!/usr/bin/env synod\na.", "%!/usr/bin/env synod\na.");
        becomes("a\u{a0}:- b.", "a :- b.");
        becomes("a --> \\+ b, {\\+ c}, d(\\+ e).", "a -->  - b, {\\+ c}, d(\\+ e).");
        becomes(
            "a --> ( b -> c ), d -> {e -> f}.",
            "a --> ( b -> c ;{fail}), d -> {e -> f};{fail}.",
        );
        becomes("a --> b -> c ; d -> e.\nx.", "a --> b -> c ; d -> e;{fail}.\nx.");
        becomes("a.\rb.\r", "a.\nb.\n");
        becomes(":- use_module(net(geo@3)).\np(`a`).", ":- use_module(net('geo@3')).\np([97]).");
        becomes("consult(net(geo@1f2e3d4c)).", "consult(net('geo@1f2e3d4c')).");
    }

    #[test]
    fn a_declared_encoding_counts_at_the_beginning() {
        let text = |head: &str| {
            crate::source::decoded(&[head.as_bytes(), b"p(\xe9)."].concat()).map(String::from)
        };
        assert!(text("% caf\u{e9}\n:- encoding(iso_latin_1).\n").unwrap().ends_with("p(é)."));
        assert!(text(":- encoding('ISO-8859-1').\n").unwrap().ends_with("p(é)."));
        assert!(text(":- encoding(utf8).\n").is_err());
        assert!(text("a.\n:- encoding(iso_latin_1).\n").is_err());
    }

    #[test]
    fn all_else_stays() {
        let same = [
            "?- append([a], [b], Xs).\n   Xs = [a,b].\n",
            "p(0'', 0'\", 0'a, \"it's\") :- X = 'don''t', q(0'`). % `not` \"this\nr.",
            "/* \"a\nb\" `c` */ x --> \"a\", {X =.. Y}. y.",
            "a :- b ?- c.",
            "p(subnet(a@3), net(X@3), 'net(a@3)', net(a-3), net(a@3, 4)).",
            "a --> ( b -> c ; d ), [x|T], ( e -> f | g ). h :- \\+ i, ( j -> k ).",
            "t('a\\'b\"', \"\u{a0}\").",
            "t('\\0\\', '\\x41\\', 0'\\x27\\, \"\\\\\"). % '",
        ];
        for text in same {
            assert_eq!(converted(text), None, "{text}");
        }
    }
}
