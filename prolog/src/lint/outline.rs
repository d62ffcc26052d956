//! A text as tokens with matched brackets. An outline needs no table of operators, so any text has one.

use synod_term::Term;
use synod_term::text::{Dialect, PieceKind, Pieces, read_as_written};

/// The characters of names such as `:-`.
const SYMBOLS: &str = "+-*/\\^<>=~:.?@#&$";

/// A piece of code.
#[derive(Debug)]
pub(super) struct Token<'a> {
    /// Its offset in the text, in bytes.
    pub(super) at: usize,
    pub(super) text: &'a str,
    /// For an opening bracket, the number of tokens up to and with the closing one. Otherwise 1.
    len: usize,
    is_full_stop: bool,
}

/// Consecutive tokens, such as a clause or an argument.
pub(super) type Part<'a> = &'a [Token<'a>];

impl<'a> Token<'a> {
    pub(super) fn end(&self) -> usize {
        self.at + self.text.len()
    }

    /// Returns the end of the token that follows this one in its text.
    pub(super) fn end_of_next(&self, text: &str) -> Option<usize> {
        Some(self.end() + tokens_through(&text[self.end()..], 0).first()?.end())
    }

    pub(super) fn is_variable(&self) -> bool {
        self.text.starts_with(|c: char| c == '_' || c.is_uppercase())
    }

    /// Returns the name of an atom that is a word, or is quoted without escapes.
    pub(super) fn name(&self) -> Option<&'a str> {
        match self.text.strip_prefix('\'') {
            Some(quoted) => quoted.strip_suffix('\'').filter(|it| !it.contains(['\\', '\''])),
            None => Some(self.text)
                .filter(|it| it.starts_with(char::is_alphabetic) && !self.is_variable()),
        }
    }
}

/// Returns the tokens of a text.
pub(super) fn tokens(text: &str) -> Vec<Token<'_>> {
    tokens_through(text, text.len())
}

/// Returns the tokens of the clauses that begin at or before an offset.
pub(super) fn tokens_through(text: &str, last: usize) -> Vec<Token<'_>> {
    let (mut all, mut open) = (Vec::<Token<'_>>::new(), Vec::new());
    let mut end = if text.starts_with("#!") { text.find('\n').unwrap_or(text.len()) } else { 0 };
    let is_symbol = |text: &str| text.starts_with(|c| SYMBOLS.contains(c));
    for (kind, piece) in Pieces::new(&text[end..]) {
        let at = end;
        end += piece.len();
        if kind == PieceKind::Comment || piece.trim().is_empty() {
            continue;
        }
        match all.last_mut() {
            Some(before) if before.is_full_stop && at > last => break,
            Some(before) if before.end() == at && is_symbol(before.text) && is_symbol(piece) => {
                before.text = &text[before.at..end];
                continue;
            }
            _ => {}
        }
        let is_full_stop = piece == "."
            && text[end..].chars().next().is_none_or(|c| c.is_whitespace() || c == '%');
        all.push(Token { at, text: piece, len: 1, is_full_stop });
        match piece {
            "(" | "[" | "{" => open.push(all.len() - 1),
            ")" | "]" | "}" => open.pop().into_iter().for_each(|n| all[n].len = all.len() - n),
            _ if is_full_stop => open.clear(),
            _ => {}
        }
    }
    all
}

/// Returns the clauses, without their full stops. None is empty.
pub(super) fn clauses<'a>(tokens: Part<'a>) -> impl Iterator<Item = Part<'a>> {
    tokens.split(|it| it.is_full_stop).filter(|it| !it.is_empty())
}

/// Returns what stands before and behind the first of these operators outside of brackets.
pub(super) fn sides<'a>(part: Part<'a>, operators: &[&str]) -> Option<(Part<'a>, Part<'a>)> {
    let mut n = 0;
    while !operators.contains(&part.get(n)?.text) {
        n += part[n].len;
    }
    Some((&part[..n], &part[n + 1..]))
}

/// Divides a part at each of these operators outside of brackets. No piece is empty.
pub(super) fn split<'a>(mut part: Part<'a>, operators: &[&str]) -> Vec<Part<'a>> {
    let mut pieces = Vec::new();
    while let Some((first, rest)) = sides(part, operators) {
        pieces.push(first);
        part = rest;
    }
    pieces.push(part);
    pieces.retain(|it| !it.is_empty());
    pieces
}

/// Returns the content of a part that is one pair of these brackets.
pub(super) fn inside<'a>(part: Part<'a>, bracket: &str) -> Option<Part<'a>> {
    match part {
        [open, content @ .., _] if open.text == bracket && open.len == part.len() => Some(content),
        _ => None,
    }
}

/// Returns the first token of a part, together with its arguments if it has some.
pub(super) fn first_term<'a>(part: Part<'a>) -> Part<'a> {
    let len = match part {
        [name, open, ..] if open.text == "(" && open.at == name.end() => 1 + open.len,
        _ => 1,
    };
    part.get(..len).unwrap_or(part)
}

/// Returns the name and the arguments of a part that is an atom, or a compound without an operator.
pub(super) fn compound<'a>(part: Part<'a>) -> Option<(&'a str, Vec<Part<'a>>)> {
    let (name, rest) = part.split_first().filter(|_| first_term(part).len() == part.len())?;
    let arguments = if rest.is_empty() { Vec::new() } else { split(inside(rest, "(")?, &[","]) };
    Some((name.name()?, arguments))
}

/// Returns the name and the arity of a part that begins with `Name/Arity` or `Name//Arity`.
pub(super) fn indicator<'a>(part: Part<'a>) -> Option<(&'a str, usize)> {
    let [name, slash, arity, ..] = part else { return None };
    let extra = ["/", "//"].iter().position(|it| *it == slash.text)? * 2;
    Some((name.name()?, usize::from(arity.text.parse::<u8>().ok()?) + extra))
}

/// Returns a part from each of its tokens on.
pub(super) fn tails<'a>(part: Part<'a>) -> impl Iterator<Item = Part<'a>> {
    (0..part.len()).map(move |n| &part[n..])
}

/// Returns the text of a part, with one blank for any layout.
pub(super) fn written(part: Part<'_>) -> String {
    let mut text = String::new();
    for (n, token) in part.iter().enumerate() {
        text.extend((n > 0 && part[n - 1].end() < token.at).then_some(' '));
        text.push_str(token.text);
    }
    text
}

/// Reads a part. `None` if it needs more than the standard syntax, such as an operator of the program.
pub(super) fn term(part: Part<'_>) -> Option<Term> {
    read_as_written(&written(part), Dialect::Swi).ok()
}
