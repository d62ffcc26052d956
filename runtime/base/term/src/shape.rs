//! Queries on encoded terms, without building a [`Term`](super::Term). The knowledge base uses them for every fact. For
//! bytes that are not an encoded term they return `None` or `false`.

use super::bytes::tag;
use crate::cbor::{Head, Reader, Writer};

/// The name and arity of the predicate that this term is a fact of, if it is an atom (`[]` included) or a compound.
pub fn predicate(term: &[u8]) -> Option<(&str, usize)> {
    match shape(term)? {
        Shape::Atom(name) => Some((name, 0)),
        Shape::Compound { name, arity, .. } => Some((name, arity)),
        Shape::Cell | Shape::Rational | Shape::Other => None,
    }
}

/// The principal functor of a compound, as unification sees it: a list that is not empty (strings and partial lists
/// included) is a cell, `'.'/2`, and a rational is an `rdiv/2`. `None` for atomic terms and variables.
pub fn functor(term: &[u8]) -> Option<(&str, usize)> {
    match shape(term)? {
        Shape::Compound { name, arity, .. } => Some((name, arity)),
        Shape::Cell => Some((".", 2)),
        Shape::Rational => Some(("rdiv", 2)),
        Shape::Atom(_) | Shape::Other => None,
    }
}

/// The bytes of the `n`-th argument of a compound, counted from 1 as in `arg/3`; `None` for lists. A ground argument is
/// in canonical form; variables in others keep the numbers that they have in the whole term.
pub fn argument(term: &[u8], n: usize) -> Option<&[u8]> {
    arguments(term).nth(n.checked_sub(1)?)
}

/// The bytes of each argument of a compound, in order; empty for any other term.
pub fn arguments(term: &[u8]) -> Arguments<'_> {
    match shape(term) {
        Some(Shape::Compound { args, .. }) => Arguments { args },
        _ => Arguments { args: Reader::new(&[]) },
    }
}

/// An iterator over encoded arguments.
#[derive(Clone, Debug)]
pub struct Arguments<'a> {
    args: Reader<'a>,
}

impl<'a> Iterator for Arguments<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        self.args.item().ok()
    }
}

/// Whether the term has no variables. Takes constant space.
pub fn is_ground(term: &[u8]) -> bool {
    let mut r = Reader::new(term);
    if r.is_at_end() {
        return false;
    }
    while !r.is_at_end() {
        let skipped = match r.head() {
            Ok(Head::Text(len) | Head::Bytes(len)) => r.take(len).is_ok(),
            // Only variables contain a simple value, null.
            Ok(Head::Simple(_)) | Err(_) => false,
            Ok(_) => true,
        };
        if !skipped {
            return false;
        }
    }
    true
}

/// Whether the term is a variable.
pub fn is_variable(term: &[u8]) -> bool {
    term.starts_with(VARIABLE)
}

/// The first bytes of every variable: tag 27 on an array of two whose first item is null.
const VARIABLE: &[u8] = &[0xd8, 27, 0x82, 0xf6];

/// Returns an encoded atom or compound with another name.
pub fn renamed(term: &[u8], name: &str) -> Option<Vec<u8>> {
    let (old, arity) = predicate(term)?;
    let arguments: usize = arguments(term).map(<[u8]>::len).sum();
    let mut w =
        Writer::onto(Vec::with_capacity(term.len() - old.len().min(term.len()) + name.len() + 8));
    match arity {
        0 => w.tag(tag::IDENTIFIER).text(name),
        _ => w.tag(tag::OBJECT).array(1 + arity).text(name),
    };
    w.raw(&term[term.len() - arguments..]);
    Some(w.into_vec())
}

enum Shape<'a> {
    Atom(&'a str),
    /// `args` is at the first argument.
    Compound {
        name: &'a str,
        arity: usize,
        args: Reader<'a>,
    },
    Cell,
    Rational,
    Other,
}

#[inline(always)]
fn shape(term: &[u8]) -> Option<Shape<'_>> {
    let mut r = Reader::new(term);
    Some(match r.head().ok()? {
        Head::Tag(tag::OBJECT) => {
            let len = r.array().ok()?;
            if r.null() {
                return Some(Shape::Other);
            }
            match (r.text().ok()?, len) {
                (".", 3) => Shape::Cell,
                (_, 0 | 1) => return None,
                (name, len) => Shape::Compound { name, arity: len - 1, args: r },
            }
        }
        Head::Tag(tag::IDENTIFIER) => Shape::Atom(r.text().ok()?),
        Head::Tag(tag::RATIONAL) => Shape::Rational,
        Head::Array(0) => Shape::Atom("[]"),
        Head::Array(_) | Head::Text(1..) => Shape::Cell,
        _ => Shape::Other,
    })
}

#[cfg(test)]
mod tests {
    use super::super::Term;
    use super::super::samples::term;
    use super::*;
    use proptest::prelude::*;

    fn bytes(term: &Term) -> Vec<u8> {
        term.encode().unwrap()
    }

    #[test]
    fn a_fact_tells_its_predicate_and_arguments() {
        let fact = bytes(&Term::structure("account", [Term::atom("alice"), Term::Integer(100)]));
        assert_eq!(predicate(&fact), Some(("account", 2)));
        assert_eq!(argument(&fact, 1), Some(&*bytes(&Term::atom("alice"))));
        assert_eq!(argument(&fact, 2), Some(&*bytes(&Term::Integer(100))));
        assert_eq!((argument(&fact, 0), argument(&fact, 3)), (None, None));
        assert!(is_ground(&fact));
        assert_eq!(predicate(&bytes(&Term::atom("halt"))), Some(("halt", 0)));
        assert_eq!(predicate(&bytes(&Term::Integer(1))), None);
    }

    #[test]
    fn lists_of_every_kind_are_cells() {
        let partial = Term::partial(vec![Term::atom("a")], Term::Var(7));
        for list in [Term::string("ab"), Term::list(vec![Term::Integer(1)]), partial] {
            assert_eq!(functor(&bytes(&list)), Some((".", 2)));
            assert_eq!(predicate(&bytes(&list)), None);
            assert_eq!(argument(&bytes(&list), 1), None);
        }
        assert_eq!(functor(&bytes(&Term::EMPTY)), None);
        assert_eq!(functor(&bytes(&Term::Var(0))), None);
        assert!(is_variable(&bytes(&Term::Var(9))));
    }

    proptest! {
        #[test]
        fn the_bytes_answer_as_the_term_does(term in term()) {
            let bytes = bytes(&term);
            prop_assert_eq!(is_ground(&bytes), term.is_ground());
            prop_assert_eq!(is_variable(&bytes), matches!(term, Term::Var(_)));
            prop_assert_eq!(predicate(&bytes), term.predicate());
            let name = match &term {
                Term::Rational(_) => Some(("rdiv", 2)),
                other => other.functor(),
            };
            prop_assert_eq!(functor(&bytes), name);
            if let Term::Compound(_, args) = &term {
                prop_assert_eq!(arguments(&bytes).count(), args.len());
                for (n, arg) in args.iter().enumerate().filter(|(_, arg)| arg.is_ground()) {
                    prop_assert_eq!(argument(&bytes, n + 1), Some(&*arg.encode().unwrap()));
                }
            }
        }

        #[test]
        fn any_bytes_are_answered(bytes in proptest::collection::vec(any::<u8>(), 0..64)) {
            let _ = (predicate(&bytes), functor(&bytes), argument(&bytes, 2), is_ground(&bytes));
        }
    }
}
