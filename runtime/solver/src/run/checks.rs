//! The primitives over which `solver/check/library.pl` defines its predicates. They take no memory for each item of a list.

use crate::arithmetic;
use crate::stop::{Beyond, Stop};
use crate::store::{Cell, EMPTY, Sorting, Store};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CheckPrimitive {
    /// `'$fold'(+Function, +Expressions, -Value)` combines their values. It fails if there is none.
    Fold,
    /// `'$check_sorted'(+Which, +List, -Sorted)`, where `Which` is `set` or `all`.
    Sorted,
    /// `'$string_chars'(@String, -Chars)` fails for all but a string of SWI-Prolog.
    StringChars,
}

impl CheckPrimitive {
    pub(super) fn named(name: &str, arity: usize) -> Option<Self> {
        Some(match (name, arity) {
            ("$fold", 3) => Self::Fold,
            ("$check_sorted", 3) => Self::Sorted,
            ("$string_chars", 2) => Self::StringChars,
            _ => return None,
        })
    }

    /// Whether it holds for the arguments at an address.
    pub(super) fn holds(self, store: &mut Store, arguments: u32) -> Result<bool, Stop> {
        let [first, second] = [0, 1].map(|n| store.value(store.at(arguments + n)));
        let result = match (self, first) {
            (Self::StringChars, Cell::String(text)) => {
                let chars =
                    if store.rest(text, 0).is_empty() { EMPTY } else { Cell::Text(text, 0) };
                return Ok(store.unify(second, chars)?);
            }
            (Self::StringChars, _) => None,
            (Self::Fold, Cell::Atom(function)) => {
                let items = store.items(second)?;
                arithmetic::fold(function, &items, store)?
            }
            (Self::Sorted, Cell::Atom(which)) => {
                let how = if store.name(which) == "set" { Sorting::SET } else { Sorting::ALL };
                let items = store.items(second)?;
                let sorted = store.sorted(items, how)?;
                Some(store.list_of(&sorted, EMPTY)?)
            }
            _ => return Err(Beyond.into()),
        };
        Ok(result.map_or(Ok(false), |result| store.unify(store.at(arguments + 2), result))?)
    }
}
