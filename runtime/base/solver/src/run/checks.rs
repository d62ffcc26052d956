//! The primitives over which `solver/check/library.pl` defines its predicates. They take no memory for each item of a list.

use crate::arithmetic;
use crate::primitive::CheckPrimitive;
use crate::stop::{Beyond, Stop};
use crate::store::{Cell, EMPTY, Sorting, Store};

impl CheckPrimitive {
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
                let items = store.items(second)?;
                let sorted = match store.name(which) {
                    "standard" => store.sorted(items, Sorting::SET),
                    "set" => store.by_value(|it| it.sorted(items, Sorting::SET)),
                    _ => store.by_value(|it| it.sorted(items, Sorting::ALL)),
                }?;
                Some(store.list_of(&sorted, EMPTY)?)
            }
            _ => return Err(Beyond.into()),
        };
        Ok(result.map_or(Ok(false), |result| store.unify(store.at(arguments + 2), result))?)
    }
}
