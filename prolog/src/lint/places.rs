//! Where in a clause a problem is, and which lines are meant as they are.

use super::goals::{Clause, Key};
use super::outline::{
    Part, Token, clauses, compound, first_term, indicator, tails, tokens, tokens_through,
};
use std::collections::BTreeSet;
use synod_term::text::{PieceKind, Pieces};

/// The first word of a comment that turns off the warnings of a line.
const IGNORE: &str = "synod:ignore";

/// What a problem is about.
#[derive(Debug)]
pub(crate) enum Culprit {
    /// A call of this predicate, or else another mention.
    Predicate(String, usize),
    /// A write to this predicate.
    Write(String, usize),
    /// The variable of this name.
    Variable(String),
    /// The term with this text, whatever its variables, parentheses and layout are.
    Term(String),
    /// The first token, for a reader that names the layout before it.
    Token,
}

impl Culprit {
    /// Returns the culprit of a kind of problem that both loaders report about a predicate.
    pub(crate) fn of(kind: &str, name: String, arity: u32) -> Self {
        match kind {
            "undeclared" | "no_fact" => Self::Write(name, arity as usize),
            _ => Self::Predicate(name, arity as usize),
        }
    }

    /// Returns its offset in the clauses that begin in the first line of a text.
    pub(crate) fn offset_in(&self, text: &str) -> Option<usize> {
        self.among(&tokens_through(text, text.find('\n').unwrap_or(text.len())))
    }

    /// Whether a line has the `Name/Arity` of the predicate that this write is to.
    pub(crate) fn is_declared_in(&self, line: &str) -> bool {
        let Self::Write(name, arity) = self else { return false };
        tails(&tokens(line)).any(|it| indicator(it) == Some((name, *arity)))
    }

    fn among(&self, all: Part<'_>) -> Option<usize> {
        let first =
            |is_it: &dyn Fn(Part<'_>) -> bool| tails(all).find(|it| is_it(it)).map(|it| it[0].at);
        match self {
            Self::Token => first(&|_| true),
            Self::Variable(name) => {
                let single = clauses(all).find_map(|clause| {
                    let mut found = clause.iter().filter(|it| it.text == name);
                    found.next().filter(|_| found.next().is_none())
                });
                single.map(|it| it.at).or_else(|| first(&|it| it[0].text == name))
            }
            Self::Term(text) => {
                let wanted = tokens(text);
                let wanted: Vec<_> = wanted.iter().filter_map(essence).collect();
                first(&|it| {
                    let found = it.iter().filter_map(essence).take(wanted.len());
                    essence(&it[0]).is_some() && found.eq(wanted.iter().copied())
                })
            }
            Self::Predicate(name, arity) | Self::Write(name, arity) => {
                let (key, is_write) = ((&**name, *arity), matches!(self, Self::Write(..)));
                let mut goals = clauses(all).flat_map(|it| Clause::of(it).goals(|_| false));
                let goal = goals.find(|it| it.key() == key && it.is_write() == is_write);
                let mention = goal.map(|it| it.at).or_else(|| mention(all, key));
                mention.or_else(|| first(&|it| it[0].name().unwrap_or(it[0].text) == name))
            }
        }
    }
}

/// Returns the offset of the first term or `Name/Arity` with this name and arity.
pub(super) fn mention(part: Part<'_>, key: Key<'_>) -> Option<usize> {
    let found = tails(part).find(|it| {
        let term = || compound(first_term(it)).map(|(name, all)| (name, all.len()));
        indicator(it).or_else(term) == Some(key)
    });
    found.map(|it| it[0].at)
}

/// What the text of a clause has that its term lacks.
#[derive(Debug, Default)]
pub(crate) struct Written<'a> {
    /// The names of its variables, in the order of their first occurrences.
    pub(crate) variables: Vec<&'a str>,
    /// Its atoms and functors, with their lines.
    pub(crate) words: Vec<(&'a str, u32)>,
}

/// Reads the only clause with a name that begins in a line.
pub(crate) fn written_clause<'a>(text: &'a str, mut line: u32, name: &str) -> Option<Written<'a>> {
    let text = &text[offset_of(text, line, 1)?..];
    let tokens = tokens_through(text, text.find('\n').unwrap_or(text.len()));
    let mut named = clauses(&tokens).filter(|it| it[0].name() == Some(name));
    let (clause, mut written, mut passed) = (named.next()?, Written::default(), 0);
    for token in clause {
        line += text[passed..token.at].matches('\n').count() as u32;
        passed = token.at;
        let word = &text[token.at..token.end()];
        if token.is_variable() && (word == "_" || !written.variables.contains(&word)) {
            written.variables.push(word);
        }
        written.words.extend(token.name().map(|_| (word.trim_matches('\''), line)));
    }
    named.next().is_none().then_some(written)
}

/// Returns the line and the column of the first directive with a name.
pub(crate) fn directive_place(text: &str, name: &str) -> Option<(u32, u32)> {
    let tokens = tokens(text);
    let is_it = |it: &&[Token<'_>]| matches!(it, [neck, word, ..] if neck.text == ":-" && word.text == name);
    Some(line_and_column(text, clauses(&tokens).find(is_it)?[0].at))
}

/// Returns the line and the column of the first clause of `on/1` whose trigger has a name.
pub(crate) fn handler_place(text: &str, name: &str) -> Option<(u32, u32)> {
    let tokens = tokens(text);
    let is_it = |it: &&[Token<'_>]| matches!(it, [on, _, trigger, ..] if on.text == "on" && trigger.text == name);
    Some(line_and_column(text, clauses(&tokens).find(is_it)?[0].at))
}

/// Returns what stays of a token when a term is read and written again.
fn essence<'a>(token: &Token<'a>) -> Option<&'a str> {
    match token.text {
        "(" | ")" => None,
        _ if token.is_variable() => Some("_"),
        text => Some(token.name().unwrap_or(text)),
    }
}

/// Returns the line and the column of a byte offset. Both count from 1, and columns are characters.
pub(crate) fn line_and_column(text: &str, offset: usize) -> (u32, u32) {
    let before = &text[..text.floor_char_boundary(offset)];
    let line = before.matches('\n').count() + 1;
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
    let small = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
    (small(line), small(column))
}

/// Returns the offset of a line and a column.
pub(crate) fn offset_of(text: &str, line: u32, column: u32) -> Option<usize> {
    let mut lines = text.split_inclusive('\n');
    let start: usize = lines.by_ref().take(line.checked_sub(1)? as usize).map(str::len).sum();
    Some(start + lines.next()?.char_indices().nth(column.checked_sub(1)? as usize)?.0)
}

/// Returns the lines whose warnings a comment turns off: its own line behind code, and otherwise the next line with code.
pub(crate) fn ignored_lines(text: &str) -> BTreeSet<u32> {
    let mut ignored = BTreeSet::new();
    if !text.contains(IGNORE) {
        return ignored;
    }
    let (mut line, mut line_of_code, mut is_pending) = (1, 0, false);
    for (kind, piece) in Pieces::new(text) {
        if kind == PieceKind::Comment {
            let word = piece.trim_matches(['%', '/', '*']).split_whitespace().next();
            is_pending |= word.is_some_and(|it| it.trim_end_matches([':', ',']) == IGNORE);
        } else if !piece.trim().is_empty() {
            line_of_code = line;
        }
        if line_of_code == line && std::mem::take(&mut is_pending) {
            ignored.insert(line);
        }
        line += piece.matches('\n').count() as u32;
    }
    ignored
}
