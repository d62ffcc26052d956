//! The form of a private term, `'$sealed_private'(Digest, Text)`, which the agenda reads without any key.
//!
//! Digest is empty, or tells whether two terms are equal that different keys have sealed.

use synod_term::shape;

/// The functor. It begins with that of other sealed terms, so the cheap test for these finds it.
pub(crate) const PRIVATE: &str = "$sealed_private";

/// Whether an encoded term is a private one.
pub(crate) fn is_private(term: &[u8]) -> bool {
    shape::predicate(term) == Some((PRIVATE, 2))
}

/// Returns what is equal in two encoded terms if they stand for the same work.
pub(crate) fn identity(work: &[u8]) -> &[u8] {
    shape::argument(work, 1).filter(|_| is_private(work)).unwrap_or(work)
}
