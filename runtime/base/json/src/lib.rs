//! JSON as Prolog terms, and the [types](Type) of exports and facts.
//!
//! | JSON | term |
//! |---|---|
//! | `{"a": 1}` | `object([a=1])`: keys are atoms, in their order and with their duplicates |
//! | `[1, 2]`, `[]` | `array([1, 2])`, `array([])` |
//! | `"ab"`, `""` | `"ab"`, `""` |
//! | `1`, `1.0` | the same integer, the nearest float |
//! | `true`, `false`, `null` | these atoms; other atoms are written as strings |

mod change;
mod dicts;
mod error;
mod misspelt;
mod path;
mod read;
mod relation;
mod result;
mod shape;
mod signature;
mod types;
mod write;

pub use change::{Difference, Misread};
pub use dicts::from_dicts;
pub use error::{Error, MAX_BYTES, MAX_DEPTH};
pub use path::get;
pub use read::from_text;
pub use relation::{Reference, Relation};
pub use signature::{Field, Signature};
pub use types::{Column, Mismatch, NULL, Record, Type};
pub use write::to_text;
