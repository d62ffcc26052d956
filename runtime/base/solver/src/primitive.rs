//! The names of the built-in predicates that `run` carries out.

use crate::text::TextPrimitive;

/// A predicate with at most one solution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Primitive {
    Throw,
    CopyTerm,
    Ground,
    TermVariables,
    /// `'$dif'(?A, ?B)`.
    Differ,
    /// `'$grouped'(+Pairs, -Sorted)`: `keysort/2` for a caller that only wants equal keys together, so it causes no warning.
    Grouped,
    /// `compare/3`, `sort/2` and `keysort/2` for `library(swi)`, which orders numbers by value in any program.
    CompareByValue,
    SortByValue,
    KeySortByValue,
    /// `'$has_dialect'(swi)`: the program has the dialect of that library.
    HasDialect,
    /// `host(+Request, -Answer)`.
    Host,
    /// `host_do(+Request)`.
    HostDo,
    /// `'$remember'(+Term)` keeps a copy until the next one, or the end of the goal. Backtracking does not undo that.
    Remember,
    /// `'$recall'(-Term)` fails if there is no such copy.
    Recall,
    /// `is_replicated(+Name, +Arity)`.
    IsReplicated,
    /// `'$body'(+Goal)`: gives up unless the parts of a control construct can be called one by one.
    Body,
    /// `'$expression'(+Expression)`: gives up if its value depends on when `library(swi)` has expanded its goal.
    Expression,
    /// `'$no_terminal'(+Term)`: gives up if that library may have `=` match it with codes.
    NoTerminal,
    /// `'$is_text'(@Term)`: that library takes it for a string.
    IsText,
    /// `'$written'(+Dialect, +Quoted, +Term, -Chars)`. It fails for a term that only the machine can write.
    Written,
    /// `'$format'(+Dialect, +Format, +Arguments, -Chars)`. It fails for errors and for what only the machine can write.
    Format,
    /// `'$print'(+Chars)`.
    Print,
    Text(TextPrimitive),
    Check(CheckPrimitive),
}

impl Primitive {
    /// Returns one that a program may call.
    pub(crate) fn named(name: &str, arity: usize) -> Option<Self> {
        Some(match (name, arity) {
            ("throw", 1) => Self::Throw,
            ("copy_term", 2) => Self::CopyTerm,
            ("ground", 1) => Self::Ground,
            ("term_variables", 2) => Self::TermVariables,
            _ => return None,
        })
    }

    /// Returns one that only libraries call.
    pub(crate) fn internal(name: &str, arity: usize) -> Option<Self> {
        Some(match (name, arity) {
            ("$dif", 2) => Self::Differ,
            ("$grouped", 2) => Self::Grouped,
            ("$compare_by_value", 3) => Self::CompareByValue,
            ("$sort_by_value", 2) => Self::SortByValue,
            ("$keysort_by_value", 2) => Self::KeySortByValue,
            ("$has_dialect", 1) => Self::HasDialect,
            ("host", 2) => Self::Host,
            ("host_do", 1) => Self::HostDo,
            ("$remember", 1) => Self::Remember,
            ("$recall", 1) => Self::Recall,
            ("is_replicated", 2) => Self::IsReplicated,
            ("$body", 1) => Self::Body,
            ("$expression", 1) => Self::Expression,
            ("$no_terminal", 1) => Self::NoTerminal,
            ("$is_text", 1) => Self::IsText,
            ("$written", 4) => Self::Written,
            ("$format", 4) => Self::Format,
            ("$print", 1) => Self::Print,
            _ => match CheckPrimitive::named(name, arity) {
                Some(primitive) => Self::Check(primitive),
                None => Self::Text(TextPrimitive::named(name, arity)?),
            },
        })
    }
}

/// One that only checks call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CheckPrimitive {
    /// `'$fold'(+Function, +Expressions, -Value)` combines their values. It fails if there is none.
    Fold,
    /// `'$check_sorted'(+Which, +List, -Sorted)`, where `Which` is `standard` for `sort/2`, and `set` or `all` for the predicates of
    /// `library(swi)`.
    Sorted,
    /// `'$string_chars'(@String, -Chars)` fails for all but a string of SWI-Prolog.
    StringChars,
}

impl CheckPrimitive {
    fn named(name: &str, arity: usize) -> Option<Self> {
        Some(match (name, arity) {
            ("$fold", 3) => Self::Fold,
            ("$check_sorted", 3) => Self::Sorted,
            ("$string_chars", 2) => Self::StringChars,
            _ => return None,
        })
    }
}
