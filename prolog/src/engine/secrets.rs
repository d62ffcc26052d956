//! The values that a goal has got as `secret(Type)`, and where they are in other terms.
//!
//! Prolog cannot mark a value, so secrets are recognised by their text, also within a longer one. What a program computes
//! from a secret, such as a hash, is its own.

use crate::terms::arguments::{arguments, items};
use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;
use synod_json::Signature;
use synod_term::Term;

/// A shorter secret counts only as a whole word, since it is a part of many texts by chance.
const MIN_PART_BYTES: usize = 6;
/// `'$secret'(Kind, Parts)` stands for an atom, a string, a list of characters or a number. Each part is a text, or the hash
/// of a secret.
const CONCEALED: &str = "$secret";
const SCRUBBED: &str = "<secret>";

/// Strings and numbers.
#[derive(Clone, Debug, Default)]
pub(super) struct Secrets(Vec<Term>);

/// Returns the text of a term without parts.
fn text_of(term: &Term) -> Option<Cow<'_, str>> {
    match term {
        Term::Atom(text) | Term::String(text) => Some(Cow::Borrowed(text)),
        Term::List(list) if !list.is_empty() => term.as_text(),
        _ => None,
    }
}

fn is_number(term: &Term) -> bool {
    matches!(term, Term::Integer(_) | Term::Big(_) | Term::Float(_))
}

/// Returns the texts and numbers in a term.
fn leaves(term: &Term) -> impl Iterator<Item = &Term> {
    let mut open = vec![term];
    std::iter::from_fn(move || {
        loop {
            let term = open.pop()?;
            if is_number(term) || text_of(term).is_some() {
                return Some(term);
            }
            open.extend(term.parts());
        }
    })
}

/// Has `change` replace parts of a term, from the outside in.
fn replace(term: &mut Term, mut change: impl FnMut(&Term) -> Option<Term>) {
    let mut open = vec![term];
    while let Some(term) = open.pop() {
        match change(term) {
            Some(new) => *term = new,
            None => open.extend(term.parts_mut()),
        }
    }
}

fn written(secret: &Term) -> Cow<'_, str> {
    text_of(secret).unwrap_or_else(|| secret.to_string().into())
}

/// Returns the first place of a secret in a text, from an offset on.
fn place_of(secret: &Term, text: &str, from: usize) -> Option<Range<usize>> {
    let secret = written(secret);
    let is_word = |it: &Range<usize>| {
        !text[..it.start].ends_with(char::is_alphanumeric)
            && !text[it.end..].starts_with(char::is_alphanumeric)
    };
    let mut places = text[from..].match_indices(&*secret).map(|it| from + it.0);
    places
        .find(|at| secret.len() >= MIN_PART_BYTES || is_word(&(*at..at + secret.len())))
        .map(|at| at..at + secret.len())
}

fn is_in(secret: &Term, leaf: &Term) -> bool {
    text_of(leaf).map_or(secret == leaf, |text| place_of(secret, &text, 0).is_some())
}

fn hash_of(secret: &Term, salt: &[u8]) -> Term {
    let mut bytes = [0; 8];
    let mut hasher = blake3::Hasher::new();
    hasher.update(salt).update(written(secret).as_bytes()).finalize_xof().fill(&mut bytes);
    Term::Integer(i64::from_be_bytes(bytes))
}

/// Whether [`Secrets::concealed`] has changed a term.
pub(super) fn is_concealed(term: &Term) -> bool {
    let mut open = vec![term];
    std::iter::from_fn(|| open.pop().inspect(|it| open.extend(it.parts())))
        .any(|it| it.functor() == Some((CONCEALED, 2)))
}

impl Secrets {
    /// Reads what [`Self::passed_in`] has returned to a caller.
    pub(super) fn of_caller(encoded: &[u8]) -> Self {
        let list = (!encoded.is_empty()).then(|| Term::decode(encoded).ok()).flatten();
        Self::of(&list.unwrap_or(Term::EMPTY))
    }

    /// The reverse of [`Self::term`].
    pub(super) fn of(list: &Term) -> Self {
        let is_secret = |it: &&Term| is_number(it) || text_of(it).is_some_and(|it| !it.is_empty());
        Self(items(list).iter().filter(is_secret).cloned().collect())
    }

    /// Returns those that an encoded goal has, for the agent that solves it. Empty if there is none.
    pub(super) fn passed_in(&self, goal: &[u8]) -> Vec<u8> {
        let goal = (!self.is_empty()).then(|| Term::decode_spelled(goal).ok()).flatten();
        let is_passed = |it: &&Term| goal.iter().flat_map(leaves).any(|leaf| is_in(it, leaf));
        let passed: Vec<_> = self.0.iter().filter(is_passed).cloned().collect();
        if passed.is_empty() { Vec::new() } else { Term::List(passed).encode().unwrap_or_default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the secret inputs of each export that a goal calls.
    pub(super) fn add_inputs(&mut self, signatures: &[Arc<Signature>], goal: &Term) {
        let (mut open, mut calls, mut equations) = (vec![goal], Vec::new(), Vec::new());
        while let Some(term) = open.pop() {
            let is_called =
                |it: &&Arc<Signature>| term.functor() == Some((&it.name, it.fields.len()));
            match signatures.iter().find(is_called) {
                Some(signature) => calls.push((signature, term)),
                None if term.functor() == Some(("=", 2)) => equations.push(arguments(term)),
                None => open.extend(term.parts()),
            }
        }
        for (signature, call) in calls {
            let inputs = |is_secret: bool| {
                let all = signature.fields.iter().zip(call.parts());
                all.filter(move |it| it.0.is_input && it.0.is_secret == is_secret).map(|it| it.1)
            };
            for input in inputs(true) {
                let bound =
                    equations.iter().filter(|it| it.contains(input)).flat_map(|it| it.iter());
                // A user whose password is their name has made it public.
                let is_public =
                    |it: &Term| inputs(false).flat_map(leaves).any(|leaf| is_in(it, leaf));
                let values = bound.chain([input]).flat_map(values_in);
                self.0.extend(values.filter(|it| !is_public(it)).flat_map(forms_of));
            }
        }
        self.sort();
    }

    /// A secret that begins with a shorter one is found as a whole.
    fn sort(&mut self) {
        self.0.sort_by_cached_key(|it| std::cmp::Reverse(written(it).len()));
        self.0.dedup();
    }

    /// Returns all values in a term, of which nobody has said yet whether they are secret.
    pub(super) fn candidates_in(term: &Term) -> Self {
        Self(values_in(term).into_iter().flat_map(forms_of).collect())
    }

    /// Returns these together with others.
    pub(super) fn and(mut self, others: &Self) -> Self {
        self.0.extend_from_slice(&others.0);
        self.sort();
        self
    }

    /// Returns those that are also among others.
    pub(super) fn among(&self, others: &Self) -> Self {
        Self(self.0.iter().filter(|it| others.0.contains(it)).cloned().collect())
    }

    /// Returns those that a text lacks.
    pub(super) fn missing_from(&self, text: &str) -> Self {
        Self(self.0.iter().filter(|it| place_of(it, text, 0).is_none()).cloned().collect())
    }

    /// Returns them as a list.
    pub(super) fn term(self) -> Term {
        Term::List(self.0)
    }

    pub(super) fn occur_in(&self, term: &Term) -> bool {
        !self.is_empty() && leaves(term).any(|leaf| self.0.iter().any(|it| is_in(it, leaf)))
    }

    pub(super) fn occur_in_text(&self, text: &str) -> bool {
        self.0.iter().any(|it| place_of(it, text, 0).is_some())
    }

    /// Divides a text into its secrets, each as `stand_in` makes it, and the strings between them.
    fn divided(&self, text: &str, stand_in: impl Fn(&Term) -> Term) -> Vec<Term> {
        let (mut parts, mut from) = (Vec::new(), 0);
        let mut next: Vec<_> = self.0.iter().map(|it| place_of(it, text, 0)).collect();
        loop {
            let found =
                self.0.iter().zip(&next).filter_map(|(it, place)| Some((place.clone()?, it)));
            let first = found.min_by_key(|it| it.0.start);
            let end = first.as_ref().map_or(text.len(), |it| it.0.start);
            parts.extend((from < end).then(|| Term::String(text[from..end].into())));
            let Some((place, secret)) = first else { return parts };
            parts.push(stand_in(secret));
            from = place.end;
            for (it, place) in self.0.iter().zip(&mut next) {
                if place.as_ref().is_some_and(|it| it.start < from) {
                    *place = place_of(it, text, from);
                }
            }
        }
    }

    /// Returns a term with a hash in place of each secret. Only a goal with the same secrets can read it.
    pub(super) fn concealed(&self, mut term: Term, salt: &[u8]) -> Term {
        replace(&mut term, |it| {
            if !is_number(it) && text_of(it).is_none() {
                return None;
            }
            let kind = match it {
                _ if !self.occur_in(it) => return Some(it.clone()),
                Term::Atom(_) => "atom",
                Term::String(_) => "string",
                Term::List(_) => "chars",
                _ => "number",
            };
            let parts = self.divided(&written(it), |secret| hash_of(secret, salt));
            Some(Term::structure(CONCEALED, [Term::atom(kind), Term::List(parts)]))
        });
        term
    }

    /// The reverse of [`Self::concealed`]. `None` if the term has a secret that this goal lacks.
    pub(super) fn revealed(&self, mut term: Term, salt: &[u8]) -> Option<Term> {
        let secret_of = |hash: &Term| self.0.iter().find(|it| hash_of(it, salt) == *hash);
        let value_of = |kind: &Term, parts: &[Term]| {
            let texts = parts.iter().map(|it| text_of(it).or_else(|| secret_of(it).map(written)));
            let text = texts.collect::<Option<String>>()?;
            Some(match kind.predicate()?.0 {
                "atom" => Term::Atom(text.into()),
                "string" => Term::String(text.into()),
                "chars" => Term::List(text.chars().map(|c| Term::atom(c.to_string())).collect()),
                _ => self.0.iter().find(|it| is_number(it) && written(it) == text)?.clone(),
            })
        };
        let mut is_whole = true;
        replace(&mut term, |it| {
            let (CONCEALED, [kind, parts]) = (it.functor()?.0, arguments(it)) else { return None };
            let value = value_of(kind, items(parts));
            is_whole &= value.is_some();
            value
        });
        is_whole.then_some(term)
    }

    /// Returns a text for those who may store it, with a word in place of each secret.
    pub(super) fn scrubbed_text(&self, text: &str) -> String {
        self.divided(text, |_| Term::string(SCRUBBED)).iter().filter_map(text_of).collect()
    }

    /// The same for a term.
    pub(super) fn scrubbed(&self, mut term: Term) -> Term {
        replace(&mut term, |it| match it {
            _ if !is_number(it) && text_of(it).is_none() => None,
            _ if !self.occur_in(it) => Some(it.clone()),
            Term::Atom(text) => Some(Term::atom(self.scrubbed_text(text))),
            _ => Some(Term::string(self.scrubbed_text(&written(it)))),
        });
        term
    }
}

/// Returns a value with the forms in which a request sends it, and a response may repeat it.
fn forms_of(value: Term) -> Vec<Term> {
    let Some(text) = text_of(&value) else { return vec![value] };
    let json = synod_json::to_text(&value).ok();
    let json = json.and_then(|it| Some(it.strip_prefix('"')?.strip_suffix('"')?.to_owned()));
    let escaped = json.into_iter().chain([synod_http::escaped_text(&text)]);
    let mut forms: Vec<_> = escaped.filter(|it| *it != text).map(Term::string).collect();
    let number = text.parse::<i64>().ok().filter(|_| text.len() >= MIN_PART_BYTES);
    forms.extend(number.map(Term::Integer));
    forms.push(value);
    forms
}

/// Returns the values in an input. The keys and constants of JSON are the same for everybody.
fn values_in(input: &Term) -> Vec<Term> {
    let (mut open, mut values) = (vec![input], Vec::new());
    while let Some(term) = open.pop() {
        match (term.predicate(), text_of(term)) {
            (Some(("true" | "false" | "null", 0)), _) => {}
            (_, Some(text)) => values.extend((!text.is_empty()).then(|| Term::string(&*text))),
            (Some(("=", 2)), _) => open.extend(term.parts().skip(1)),
            _ if is_number(term) => values.push(term.clone()),
            _ => open.extend(term.parts()),
        }
    }
    values
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use synod_term::text::{Dialect, read_as_written};

    fn term(text: &str) -> Term {
        read_as_written(text, Dialect::Scryer).unwrap()
    }

    fn of(goal: &Term) -> Secrets {
        let signature = Signature::of(&term("login(+name:term, +key:secret(json))")).unwrap();
        let mut secrets = Secrets::default();
        secrets.add_inputs(&[signature.into()], goal);
        secrets
    }

    #[test]
    fn a_secret_is_found_by_its_text_and_a_short_one_only_as_a_word() {
        for (goal, stored, is_found) in [
            (r#"login(ann, "hushhush")"#, "f('Bearerhushhush!')", true),
            (r#"login(ann, "hushhush")"#, "[[h,u,s,h,h,u,s,h]]", true),
            (r#"(P = "hushhush", once(login(ann, P)))"#, "hushhush", true),
            (r#"login(ann, "hush/hush=")"#, "next('?k=hush%2Fhush%3D')", true),
            (r#"login(ann, "876543")"#, "pin(876543)", true),
            ("login(ann, null)", "created(null)", false),
            ("login(ann, 1234)", r#""?pin=1234&x""#, true),
            ("login(ann, 1234)", "f(1234)", true),
            ("login(ann, 1234)", r#"f(12345, "a1234")"#, false),
            (r#"login(ann, "e")"#, "entered(tea)", false),
            (r#"login(admin, "admin")"#, "entered(admin)", false),
            (r#"login(ann, object([card="4242", on=true]))"#, "f(card, true)", false),
            (r#"login(ann, object([card="4242", on=true]))"#, r#"f("4242")"#, true),
        ] {
            let passed = of(&term(goal)).passed_in(&term(stored).encode().unwrap());
            assert_eq!(Secrets::of_caller(&passed).occur_in(&term(stored)), is_found, "{stored}");
        }
    }

    proptest! {
        #[test]
        fn only_the_same_secrets_reveal_what_is_concealed(
            keys in proptest::collection::vec("[xyé]{1,8}", 1..3),
            texts in proptest::collection::vec("[xyé ]{0,4}", 4),
        ) {
            let login = |keys: &[String]| {
                let keys = Term::List(keys.iter().map(|it| Term::string(&**it)).collect());
                of(&Term::structure("login", [Term::atom("a"), Term::structure("f", [keys, 7.into()])]))
            };
            let text = format!("{} {} {}", texts[0], keys[0], texts[1]);
            let chars = Term::List(text.chars().map(|c| Term::atom(c.to_string())).collect());
            let others = Term::atom(texts[2..].concat());
            let whole = Term::structure("g", [Term::atom(&*text), Term::string(text), chars, others, 7.into()]);
            let secrets = login(&keys);
            let stored = secrets.concealed(whole.clone(), b"k").encode().unwrap();
            let stored = Term::decode_spelled(&stored).unwrap();
            let plain = format!(" {} ", keys[0]);
            prop_assert!(!stored.to_string().contains(&plain));
            prop_assert!(!secrets.occur_in(&secrets.scrubbed(whole.clone())));
            prop_assert_eq!(login(&["other".to_owned()]).revealed(stored.clone(), b"k"), None);
            prop_assert_eq!(secrets.revealed(stored, b"k"), Some(whole));
        }
    }
}
