//! Terms as text: reading, canonical writing for Scryer, and writing for people.
//!
//! - [`read()`] accepts the output of Scryer's writers and what people type, with a fixed table of operators.
//! - [`write()`] returns text that [`read()`] reads as the same term. Without operators the text is canonical: every
//!   atom is quoted and unusual characters are escaped, so Scryer reads the same term whatever operators a program has
//!   declared. With operators it is for people.
//! - [`read_as_written`] keeps spellings and reads what only SWI-Prolog has, both of which text for people shows.
//! - [`write_encoded`] writes the same canonical text directly from a term's bytes.

mod bind;
mod canonical;
mod lex;
mod number;
mod operators;
mod pieces;
mod quote;
mod read;
mod stack;
#[cfg(test)]
mod tests;
mod write;

pub use bind::{bind, why_no_data};
pub use canonical::write_encoded;
pub use lex::{Fault, SyntaxError};
pub use operators::{is_infix, is_prefix};
pub use pieces::{PieceKind, Pieces, escape_len};
pub use read::{Read, read, read_as_written, read_named, read_named_as_written, read_with_terms};
pub use write::{WriteOptions, write};

/// The dialect of the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// Scryer's, which follows ISO.
    Scryer,
    /// That of SWI-Prolog 7 and later. Reading: rationals `1r3`, its own escapes and symbols; a minus sign must touch
    /// the number that it negates; `'.'/2`, which is not a list there, is rejected. Writing:
    /// ASCII only.
    Swi,
}
