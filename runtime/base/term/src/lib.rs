//! Prolog terms: the type, its canonical bytes, its text, and two foreign encodings (the datagrams of SWI-Prolog, and
//! CBOR of other programs).
//!
//! ```text
//!   text::read ─┐                        ┌─► text::write          canonical text, or for people
//!   swi::read  ─┼─► Term ─► encode ─► bytes ─► text::write_encoded   the hot path, no Term built
//!   data::decode┘     ▲                  │
//!                     └──── decode ◄─────┴─► shape::…               queries on the bytes
//! ```
//!
//! In the **normal form**, terms that Scryer considers identical are equal values and have equal bytes. `[]`,
//! `'[]'` and `""` are the empty list; a list of one-character atoms is a [`Term::String`]; `'.'(a,[])` is `[a]`;
//! `rdiv(1,3)` is a rational; −0.0 is 0.0. The constructors ensure this. A term that is built from the
//! variants may have a [`spelling`] instead, as SWI-Prolog needs it. What only that has is a [`Reserved`] compound.
//!
//! Depth counts the nesting of the encoding: a compound or a list is one level, and the items of a partial list are two
//! levels below it.

// The core's tests include the file of the samples, too.
#[cfg(test)]
extern crate self as synod_term;

mod bytes;
pub mod cbor;
pub mod data;
pub mod plain_text;
mod reserved;
#[cfg(test)]
pub(crate) mod samples;
pub mod shape;
pub mod spelling;
pub mod swi;
pub mod text;
mod walk;

pub use crate::cbor::Error as DecodeError;
pub use num_bigint::BigInt;
use num_bigint::{BigUint, Sign};
pub use reserved::Reserved;

/// The maximum nesting of compounds and lists. Dropping a [`Term`] is the only recursive operation; at this depth it
/// fits into 2 MiB of stack.
pub const MAX_DEPTH: usize = 4096;
/// The maximum length of an encoded term, in bytes.
pub const MAX_TERM_BYTES: usize = 1 << 20;
/// The maximum length of a text that is read as one term, in bytes.
pub const MAX_TEXT_BYTES: usize = 16 << 20;
/// The maximum length of a text that contains several terms, in bytes. In lists, a character takes seven bytes of text.
pub const MAX_TERMS_BYTES: usize = 64 << 20;
/// The maximum number of arguments of a compound, which is Scryer's.
pub const MAX_ARITY: usize = 255;
/// The maximum size of an integer's magnitude, in bytes. Conversion to decimal takes quadratic time.
pub const MAX_INTEGER_BYTES: usize = 64 << 10;
/// The maximum size of the numerator and of the denominator of a rational, in bytes. Reducing takes quadratic time; a
/// larger rational remains the compound `rdiv(N, D)`, which evaluates to the same number.
pub const MAX_RATIONAL_BYTES: usize = 1 << 10;

/// A Prolog term. The variants are described in normal form; [`spelling`] has the exceptions.
pub enum Term {
    /// An integer of 64 bits.
    Integer(i64),
    /// An integer that exceeds 64 bits.
    Big(BigInt),
    /// A rational that is not an integer.
    Rational(Box<Rational>),
    /// A finite float, never −0.0.
    Float(f64),
    /// An atom, never `[]`.
    Atom(Box<str>),
    /// A non-empty list of one-character atoms.
    String(Box<str>),
    /// Any other proper list; without items it is `[]`.
    List(Vec<Self>),
    /// A list whose tail is not a list: `[a,b|T]`.
    Partial(Vec<Self>, Box<Self>),
    /// A compound of 1 to [`MAX_ARITY`] arguments, never `'.'/2`.
    Compound(Box<str>, Vec<Self>),
    /// A variable. Within a term, equal numbers are the same variable; otherwise the numbers have no meaning. Terms
    /// that differ only in them have the same bytes.
    Var(u32),
}

/// A fraction in lowest terms whose denominator is at least 2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rational {
    num: BigInt,
    den: BigInt,
}

/// Why a value is not a term, or cannot be encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TermError {
    /// NaN or an infinity.
    #[error("a float that is not finite is not a Prolog term")]
    NotFinite,
    /// A rational over zero.
    #[error("a rational with denominator zero")]
    ZeroDenominator,
    /// `foo()`.
    #[error("a compound without arguments: foo() is not a Prolog term; write foo")]
    NoArguments,
    /// More arguments than Scryer's compounds have.
    #[error("more than {MAX_ARITY} arguments")]
    TooManyArguments,
    /// Nested beyond [`MAX_DEPTH`].
    #[error("nested more than {MAX_DEPTH} deep")]
    TooDeep,
    /// Longer than [`MAX_TERM_BYTES`].
    #[error("longer than {MAX_TERM_BYTES} bytes")]
    TooLong,
    /// An integer beyond [`MAX_INTEGER_BYTES`].
    #[error("an integer of more than {MAX_INTEGER_BYTES} bytes")]
    IntegerTooLong,
    /// Built from the variants, and neither in normal form nor a spelling.
    #[error("not in normal form: {0}")]
    NotNormal(&'static str),
}

impl Term {
    /// The empty list, which is also `'[]'` and `""`.
    pub const EMPTY: Self = Self::List(Vec::new());

    /// An integer of any size.
    pub fn integer(n: impl Into<BigInt> + TryInto<i64> + Clone) -> Self {
        n.clone().try_into().map_or_else(|_| Self::Big(n.into()), Self::Integer)
    }

    /// A float; NaN and infinities are rejected.
    pub fn float(f: f64) -> Result<Self, TermError> {
        // Adding positive zero turns −0.0 into 0.0 and changes nothing else.
        if f.is_finite() { Ok(Self::Float(f + 0.0)) } else { Err(TermError::NotFinite) }
    }

    /// The number `num`/`den`, reduced; an integer if the denominator becomes 1. Beyond [`MAX_RATIONAL_BYTES`] it is
    /// the compound `rdiv(num, den)`.
    pub fn rational(num: BigInt, den: BigInt) -> Result<Self, TermError> {
        if den.sign() == Sign::NoSign {
            return Err(TermError::ZeroDenominator);
        }
        if !is_small(&num) || !is_small(&den) {
            return Ok(Self::Compound("rdiv".into(), vec![Self::integer(num), Self::integer(den)]));
        }
        let common = BigInt::from(gcd(num.magnitude().clone(), den.magnitude().clone()));
        let common = if den.sign() == Sign::Minus { -common } else { common };
        let (num, den) = (num / &common, den / common);
        Ok(match Rational::new(num, den) {
            Ok(rational) => Self::Rational(Box::new(rational)),
            Err((whole, _)) => Self::integer(whole),
        })
    }

    /// An atom; `[]` is the empty list.
    pub fn atom(name: impl Into<Box<str>>) -> Self {
        let name = name.into();
        if &*name == "[]" { Self::EMPTY } else { Self::Atom(name) }
    }

    /// A list of one-character atoms; the empty list if `text` is empty.
    pub fn string(text: impl Into<Box<str>>) -> Self {
        let text = text.into();
        if text.is_empty() { Self::EMPTY } else { Self::String(text) }
    }

    /// A proper list.
    pub fn list(items: Vec<Self>) -> Self {
        match string_of(&items) {
            Some(text) => Self::String(text),
            None => Self::List(items),
        }
    }

    /// The list of `items` that continues with `tail`, which may be any term. Takes time linear in both.
    pub fn partial(mut items: Vec<Self>, tail: Self) -> Self {
        if items.is_empty() {
            return tail;
        }
        match tail {
            Self::List(more) => items.extend(more),
            Self::String(text) => items.extend(chars(&text)),
            Self::Partial(more, tail) => {
                items.extend(more);
                return Self::Partial(items, tail);
            }
            tail => return Self::Partial(items, Box::new(tail)),
        }
        Self::list(items)
    }

    /// A compound. As in Scryer, `'.'(Head, Tail)` is a list cell, and `rdiv(N, D)` of two integers in lowest terms is
    /// a rational.
    pub fn compound(name: impl Into<Box<str>>, args: Vec<Self>) -> Result<Self, TermError> {
        match args.len() {
            0 => Err(TermError::NoArguments),
            1..=MAX_ARITY => Ok(Self::compound_of(name.into(), args)),
            _ => Err(TermError::TooManyArguments),
        }
    }

    /// A compound with a fixed number of arguments. It cannot fail.
    pub fn structure<const N: usize>(name: impl Into<Box<str>>, args: [Self; N]) -> Self {
        const { assert!(N >= 1 && N <= MAX_ARITY) }
        Self::compound_of(name.into(), Vec::from(args))
    }

    fn compound_of(name: Box<str>, args: Vec<Self>) -> Self {
        if &*name == "." && args.len() == 2 {
            let mut args = args.into_iter();
            if let (Some(head), Some(tail)) = (args.next(), args.next()) {
                return Self::partial(vec![head], tail);
            }
            return Self::EMPTY;
        }
        match Rational::of_compound(&name, &args) {
            Some(rational) => Self::Rational(Box::new(rational)),
            None => Self::Compound(name, args),
        }
    }

    /// Whether this is a one-character atom, which is what strings consist of.
    pub fn is_char(&self) -> bool {
        matches!(self, Self::Atom(name) if is_char(name))
    }

    /// The name and arity of the predicate that this term is a fact of, if it is an atom (`[]` included) or a compound.
    pub fn predicate(&self) -> Option<(&str, usize)> {
        match self {
            Self::Atom(name) => Some((name, 0)),
            Self::List(items) if items.is_empty() => Some(("[]", 0)),
            Self::Compound(name, args) => Some((name, args.len())),
            _ => None,
        }
    }

    /// The principal functor of a compound. A list that is not empty is a cell, `'.'/2`. `None` for atomic terms and
    /// variables.
    pub fn functor(&self) -> Option<(&str, usize)> {
        match self {
            Self::List(items) if items.is_empty() => None,
            Self::List(_) | Self::String(_) | Self::Partial(..) => Some((".", 2)),
            Self::Compound(name, args) => Some((name, args.len())),
            _ => None,
        }
    }
}

impl Rational {
    /// Creates a rational from a fraction in lowest terms whose denominator is at least 2, both within
    /// [`MAX_RATIONAL_BYTES`]. Returns any other fraction as an error.
    pub fn new(num: BigInt, den: BigInt) -> Result<Self, (BigInt, BigInt)> {
        let lowest = is_small(&num)
            && is_small(&den)
            && den > BigInt::from(1)
            && gcd(num.magnitude().clone(), den.magnitude().clone()) == BigUint::from(1u32);
        if lowest { Ok(Self { num, den }) } else { Err((num, den)) }
    }

    /// The numerator, which has the sign.
    pub fn numerator(&self) -> &BigInt {
        &self.num
    }

    /// The denominator.
    pub fn denominator(&self) -> &BigInt {
        &self.den
    }

    /// The rational that a compound is equal to in normal form, if any.
    #[inline]
    fn of_compound(name: &str, args: &[Term]) -> Option<Self> {
        let (n, d) = match args {
            [n, d] if name == "rdiv" => (n.to_integer()?, d.to_integer()?),
            _ => return None,
        };
        Self::new(n, d).ok()
    }
}

impl Term {
    fn to_integer(&self) -> Option<BigInt> {
        match self {
            Self::Integer(n) => Some((*n).into()),
            Self::Big(n) => Some(n.clone()),
            _ => None,
        }
    }
}

impl From<i64> for Term {
    fn from(n: i64) -> Self {
        Self::Integer(n)
    }
}

/// Whether a name has exactly one character.
fn is_char(name: &str) -> bool {
    name.chars().next().is_some_and(|c| c.len_utf8() == name.len())
}

/// The one-character atoms of a string.
fn chars(text: &str) -> impl Iterator<Item = Term> {
    text.chars().map(|c| Term::Atom((&*c.encode_utf8(&mut [0; 4])).into()))
}

/// The string that is equal to a list of these items, if any.
fn string_of(items: &[Term]) -> Option<Box<str>> {
    if items.is_empty() || !items.iter().all(Term::is_char) {
        return None;
    }
    let text = items.iter().filter_map(|item| match item {
        Term::Atom(name) => Some(&**name),
        _ => None,
    });
    Some(text.collect::<String>().into())
}

fn is_small(n: &BigInt) -> bool {
    n.bits() <= 8 * MAX_RATIONAL_BYTES as u64
}

/// Euclid's algorithm.
fn gcd(mut a: BigUint, mut b: BigUint) -> BigUint {
    while b != BigUint::ZERO {
        (a, b) = (b.clone(), a % b);
    }
    a
}

#[cfg(test)]
mod tests {
    use super::*;

    fn atom(name: &str) -> Term {
        Term::atom(name)
    }

    #[test]
    fn what_is_one_thing_in_scryer_is_one_value() {
        assert_eq!(atom("[]"), Term::EMPTY);
        assert_eq!(Term::string(""), Term::EMPTY);
        assert_eq!(Term::list(vec![]), Term::EMPTY);
        assert_eq!(Term::list(vec![atom("a"), atom("é")]), Term::String("aé".into()));
        assert_eq!(
            Term::structure(".", [atom("a"), Term::structure(".", [atom("b"), Term::EMPTY])]),
            Term::String("ab".into())
        );
        assert_eq!(Term::partial(vec![Term::Integer(1)], Term::string("ab")), {
            Term::List(vec![Term::Integer(1), atom("a"), atom("b")])
        });
        assert_eq!(
            Term::partial(vec![atom("a")], Term::partial(vec![atom("b")], Term::Var(0))),
            Term::Partial(vec![atom("a"), atom("b")], Box::new(Term::Var(0)))
        );
        assert!(matches!(Term::float(-0.0), Ok(Term::Float(f)) if f.is_sign_positive()));
        assert_eq!(Term::integer(BigInt::from(i64::MIN)), Term::Integer(i64::MIN));
        assert!(matches!(Term::integer(i128::from(i64::MIN) - 1), Term::Big(_)));
    }

    #[test]
    fn rationals_are_reduced_and_rdiv_in_lowest_terms_is_one() {
        let third = Term::rational(BigInt::from(-2), BigInt::from(-6)).unwrap();
        assert_eq!(Term::structure("rdiv", [Term::Integer(1), Term::Integer(3)]), third);
        assert_eq!(Term::rational(4.into(), (-2).into()), Ok(Term::Integer(-2)));
        // Other spellings are left alone: nothing is evaluated.
        for (n, d) in [(2, 6), (1, -3), (3, 1), (1, 0)] {
            let written = Term::structure("rdiv", [Term::Integer(n), Term::Integer(d)]);
            assert!(matches!(written, Term::Compound(..)), "{written:?}");
        }
        let large = BigInt::from(1) << (8 * MAX_RATIONAL_BYTES + 1);
        let written = Term::rational(1.into(), large);
        assert!(matches!(written, Ok(Term::Compound(..))));
    }

    #[test]
    fn what_is_no_term_is_refused_by_name() {
        assert_eq!(Term::float(f64::NAN), Err(TermError::NotFinite));
        assert_eq!(Term::float(f64::INFINITY), Err(TermError::NotFinite));
        assert_eq!(Term::compound("foo", vec![]), Err(TermError::NoArguments));
        let args = vec![Term::EMPTY; MAX_ARITY + 1];
        assert_eq!(Term::compound("foo", args), Err(TermError::TooManyArguments));
        assert_eq!(Term::rational(1.into(), 0.into()), Err(TermError::ZeroDenominator));
    }
}
