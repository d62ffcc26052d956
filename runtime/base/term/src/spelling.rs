//! Spellings: terms that SWI-Prolog tells apart, and that have one normal form.
//!
//! | spelled | normal |
//! |---|---|
//! | `[a,b]` | `"ab"` |
//! | `""`, `'[]'` | `[]` |
//! | `rdiv(1,3)` | the rational |
//! | `-0.0` | `0.0` |
//! | `'$sealed'("Normal", "Spelled", "")` | `'$sealed'("Normal")` |
//!
//! Whatever compares or hashes bytes takes their [`normal`] form. Whatever passes a term on keeps its spelling.

mod marks;

pub use marks::{marks, with_marks};

use super::bytes::{decode_integer, tag};
use super::cbor::{Error, Head, Reader};
use super::{Rational, Term, chars, is_char, string_of};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::mem;

/// The functor of an encrypted term. Its spelling has to be dropped without the key, so the codec knows it. The `""` in it
/// tells it from all terms that were stored before there were spellings.
pub const SEALED: &str = "$sealed";

/// Whether an encoded term has a spelling. For other CBOR, `false` means that no term in it has one.
pub fn is_spelled(bytes: &[u8]) -> bool {
    // Each spelling has one of these pairs of bytes, or an empty text. Most terms are done with after this.
    let is_sign = |(a, b): (&u8, &u8)| {
        matches!(
            (*a, *b),
            (b'[', b']') | (0xf9, 0x80) | (0x64, b'r') | (39, 0x61) | (0x62..=0x64, 0xc2..)
        )
    };
    let pairs = bytes.iter().zip(bytes.get(1..).unwrap_or_default());
    let may_be = pairs.fold(bytes.contains(&0x60), |found, pair| found | is_sign(pair));
    may_be && find(Reader::new(bytes)).unwrap_or(false)
}

fn find(mut r: Reader<'_>) -> Result<bool, Error> {
    while !r.is_at_end() {
        let is_found = match r.head()? {
            Head::Text(0) => true,
            Head::Text(len) | Head::Bytes(len) => r.take(len).map(|_| false)?,
            Head::Float(f) => f == 0.0 && f.is_sign_negative(),
            Head::Array(len @ 1..) => are_chars(r.clone(), len),
            Head::Tag(tag::IDENTIFIER) => r.text()? == "[]",
            Head::Tag(tag::OBJECT) => match (r.array()?, if r.null() { "" } else { r.text()? }) {
                // The items of a partial list are no list.
                (3, ".") => r.array().map(|_| false)?,
                (3, "rdiv") => is_fraction(r.clone()),
                _ => false,
            },
            _ => false,
        };
        if is_found {
            return Ok(true);
        }
    }
    Ok(false)
}

fn are_chars(mut r: Reader<'_>, len: usize) -> bool {
    (0..len)
        .all(|_| matches!(r.head(), Ok(Head::Tag(tag::IDENTIFIER))) && r.text().is_ok_and(is_char))
}

fn is_fraction(mut r: Reader<'_>) -> bool {
    decode_integer(&mut r)
        .is_ok_and(|n| decode_integer(&mut r).is_ok_and(|d| Rational::new(n, d).is_ok()))
}

/// Returns the normal form of an encoded term, which is never longer. Bytes that are no term by themselves stay as they are.
pub fn normal(bytes: &[u8]) -> Cow<'_, [u8]> {
    let changed = is_spelled(bytes).then(|| Term::decode(bytes).ok()?.encode().ok());
    changed.flatten().map_or(Cow::Borrowed(bytes), Cow::Owned)
}

/// Replaces an encoded term by its normal form.
pub fn normalize(bytes: &mut (impl AsRef<[u8]> + From<Vec<u8>>)) {
    if let Cow::Owned(changed) = normal(bytes.as_ref()) {
        *bytes = changed.into();
    }
}

impl Term {
    /// Drops all spellings.
    pub fn normalize(&mut self) {
        self.normalize_top();
        let (mut pending, mut next) = (Vec::new(), Some(self));
        while let Some(term) = next {
            for part in term.parts_mut() {
                part.normalize_top();
                if part.parts().next().is_some() {
                    pending.push(part);
                }
            }
            next = pending.pop();
        }
    }

    /// Returns the normal form.
    #[must_use]
    pub fn normalized(mut self) -> Self {
        self.normalize();
        self
    }

    /// The text of an atom, a string or a list of characters.
    pub fn as_text(&self) -> Option<Cow<'_, str>> {
        match self {
            Self::Atom(text) | Self::String(text) => Some(Cow::Borrowed(text)),
            Self::List(items) if items.is_empty() => Some(Cow::Borrowed("")),
            Self::List(items) => string_of(items).map(|text| Cow::Owned(text.into())),
            _ => None,
        }
    }

    /// Whether this term has a spelling, apart from those of its parts.
    #[inline]
    pub(crate) fn is_spelled_top(&self) -> bool {
        match self {
            Self::Atom(name) => &**name == "[]",
            Self::String(text) => text.is_empty(),
            Self::Float(f) => *f == 0.0 && f.is_sign_negative(),
            Self::List(items) => !items.is_empty() && items.iter().all(Self::is_char),
            Self::Partial(_, tail) => matches!(&**tail, Self::Atom(name) if &**name == "[]"),
            Self::Compound(name, args) => match &args[..] {
                [Self::String(_), Self::String(_), Self::String(mark)] => {
                    mark.is_empty() && &**name == SEALED
                }
                _ => Rational::of_compound(name, args).is_some(),
            },
            _ => false,
        }
    }

    fn normalize_top(&mut self) {
        if !self.is_spelled_top() {
            return;
        }
        *self = match mem::replace(self, Self::EMPTY) {
            Self::Float(_) => Self::Float(0.0),
            Self::List(items) | Self::Partial(items, _) => Self::list(items),
            Self::Compound(name, mut args) if &*name == SEALED => {
                args.truncate(1);
                Self::Compound(name, args)
            }
            Self::Compound(name, args) => Self::compound_of(name, args),
            _ => Self::EMPTY,
        };
    }

    /// Gives an answer the spellings of its goal, so that SWI-Prolog unifies the two although Scryer has answered.
    pub fn spell_like(&mut self, goal: &Self) {
        let (mut tails, mut pending) = (BTreeSet::new(), vec![goal]);
        while let Some(part) = pending.pop() {
            if let Self::Partial(_, tail) = part
                && let Self::Var(n) = **tail
            {
                tails.insert(n);
            }
            pending.extend(part.parts());
        }
        let mut pending = vec![(self, goal)];
        while let Some((part, asked)) = pending.pop() {
            match (&*part, asked) {
                (_, Self::Var(n)) if !tails.contains(n) => {}
                (Self::String(text), Self::List(_) | Self::Partial(..) | Self::Var(_))
                    if !text.is_empty() =>
                {
                    *part = Self::List(chars(text).collect());
                }
                (Self::Rational(it), Self::Compound(..)) => *part = as_compound(it),
                _ if asked.is_spelled_top() && asked.clone().normalized() == *part => {
                    *part = asked.clone()
                }
                _ => {}
            }
            if let Self::List(parts) | Self::Partial(parts, _) | Self::Compound(_, parts) = asked {
                pending.extend(part.parts_mut().zip(parts));
            }
        }
    }
}

fn as_compound(it: &Rational) -> Term {
    Term::Compound("rdiv".into(), [&it.num, &it.den].map(|n| Term::integer(n.clone())).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{spelled, term};
    use crate::text::{Dialect, WriteOptions, read, read_as_written, write, write_encoded};
    use proptest::prelude::*;

    fn written(text: &str) -> Term {
        read_as_written(text, Dialect::Scryer).unwrap()
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2048))]

        #[test]
        fn bytes_and_terms_have_the_same_normal_form(term in prop_oneof![spelled(), term()]) {
            let (bytes, plain) = (term.encode().unwrap(), term.normalized().encode().unwrap());
            prop_assert_eq!(&*normal(&bytes), &*plain);
            prop_assert_eq!((is_spelled(&bytes), is_spelled(&plain)), (bytes != plain, false));
            prop_assert!(plain.len() <= bytes.len());
            let mut text = String::new();
            write_encoded(&bytes, &mut text, "_").unwrap();
            prop_assert_eq!(text, format!("{:?}", Term::decode(&plain).unwrap()));
            prop_assert_eq!(Term::decode_spelled(&bytes).unwrap().encode(), Ok(bytes));
        }

        #[test]
        fn what_is_printed_can_be_pasted(term in spelled()) {
            for text in [format!("{term}"), format!("{term:#}")] {
                prop_assert_eq!(written(&text).encode(), term.encode(), "{}", text);
            }
        }

        #[test]
        fn text_of_scryer_keeps_its_meaning(term in term()) {
            for options in [WriteOptions::CANONICAL, WriteOptions::PRETTY] {
                let mut text = String::new();
                write(&term, &mut text, options);
                prop_assert_eq!(Ok(written(&text).normalized()), read(&text, Dialect::Scryer));
            }
        }
    }

    #[test]
    fn terms_are_printed_as_they_were_written() {
        for text in [
            r#"f([a,b],"ab","",[],'[]',-0.0,1r3,rdiv(1,3),g(),1.5NaN,inf)"#,
            "_{1:p{},a: -1,b:(x:-y)}",
            "f(_0{},_0)",
            "-{a}",
            "'$dict'(t,[b-1,a-2])",
        ] {
            assert_eq!(format!("{:#}", written(text)), text);
        }
        for text in ["_{a}", "_{a:1,}", "_{X:1}", "_{1.0:1}", "_{a:1,a:1}", "_ {a:1}", "_{a:1"] {
            assert!(read_as_written(text, Dialect::Scryer).is_err(), "{text}");
        }
    }

    #[test]
    fn an_answer_of_scryer_fits_its_goal() {
        for (goal, answer) in [
            (r#"p([a,b],"ab","",'[]',-0.0,X)"#, r#"p([a,b],"ab","",'[]',-0.0,"ab")"#),
            ("p([H|T],T,rdiv(1,_),[[a]|_])", r#"p([a,b],[b],rdiv(1,3),[[a],"b"])"#),
        ] {
            let mut found = written(answer).normalized();
            found.spell_like(&written(goal));
            assert_eq!(found.to_string(), answer);
        }
    }
}
