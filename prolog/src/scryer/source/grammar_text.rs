//! Grammar rules as other systems take them. The machine's `library(dcgs)` refuses `\+`, and `->` without alternative.

use super::SYMBOLS;
use synod_term::text::PieceKind;

/// What becomes of a piece of text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Keep,
    Replace(&'static str),
    /// Something stands before it.
    Before(&'static str),
}

/// What an alternative that never holds looks like.
const NO_ALTERNATIVE: &str = ";{fail}";

/// Follows the clauses of a text, piece by piece.
#[derive(Debug, Default)]
pub(crate) struct GrammarText {
    /// Open brackets outside of grammar bodies.
    depth: usize,
    /// For the grammar body and each bracket in it whether `->` came after the last alternative. Empty outside of rules.
    groups: Vec<bool>,
    /// Whether the last piece began a `\+` that is replaced.
    is_negation: bool,
}

impl GrammarText {
    /// Returns what becomes of the next piece, which stands between `before` and `rest`.
    pub(crate) fn next(
        &mut self,
        (kind, piece): (PieceKind, &str),
        before: char,
        rest: &str,
        ends_clause: bool,
    ) -> Change {
        if ends_clause {
            let is_open = self.groups.first() == Some(&true) && self.depth == 0;
            *self = Self::default();
            return if is_open { Change::Before(NO_ALTERNATIVE) } else { Change::Keep };
        }
        if kind != PieceKind::Other {
            return Change::Keep;
        }
        if std::mem::take(&mut self.is_negation) {
            return Change::Replace("-");
        }
        let is_atom = |atom: &str| {
            atom.strip_prefix(piece).is_some_and(|behind| {
                !SYMBOLS.contains(before)
                    && rest.strip_prefix(behind).is_some_and(|rest| !rest.starts_with(is_symbol))
            })
        };
        let is_body = self.depth == 0 && !self.groups.is_empty();
        match piece {
            // Brackets behind a name hold arguments.
            "(" if is_body && !before.is_alphanumeric() && !"_'".contains(before) => {
                self.groups.push(false);
            }
            "(" | "[" | "{" => self.depth += 1,
            ")" if is_body => {
                let is_open = self.groups.pop().unwrap_or_default();
                if is_open {
                    return Change::Before(NO_ALTERNATIVE);
                }
            }
            ")" | "]" | "}" => self.depth = self.depth.saturating_sub(1),
            "-" if self.depth == 0 && self.groups.is_empty() && is_atom("-->") => {
                self.groups.push(false);
            }
            ";" | "|" if is_body => self.set_open(false),
            "-" if is_body && is_atom("->") => self.set_open(true),
            "\\" if is_body && is_atom("\\+") => {
                self.is_negation = true;
                return Change::Replace(" ");
            }
            _ => {}
        }
        Change::Keep
    }

    fn set_open(&mut self, is_open: bool) {
        if let Some(group) = self.groups.last_mut() {
            *group = is_open;
        }
    }
}

fn is_symbol(c: char) -> bool {
    SYMBOLS.contains(c)
}
