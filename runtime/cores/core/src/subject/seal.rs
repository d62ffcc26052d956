//! Sealing the arguments of terms, and opening them.

use super::declared::{Declared, forgotten, is_sealed};
use super::ring::{KeyId, KeyRing};
use crate::agenda::{PLANNED, RESULT, has_schedules, owner_in, result_in};
use crate::change::{Change, Effect};
use crate::kb::Indicator;
use crate::runs::RunNote;
use aes_siv::aead::{Aead, KeyInit};
use aes_siv::{Aes128SivAead, Nonce};
use bytes::Bytes;
use data_encoding::BASE64URL_NOPAD;
use std::collections::BTreeSet;
use std::convert::Infallible;
use synod_term::spelling::{self, SEALED};
use synod_term::{Term, TermError, shape};

/// In front of an argument that is sealed as it is, and of one with variables.
const GROUND: u8 = 0;
const OPEN: u8 = 1;

/// The subjects of a space: which terms name them, and their keys.
#[derive(Clone, Debug)]
pub struct Subjects {
    /// Which terms name subjects.
    pub declared: Declared,
    /// Their keys.
    pub keys: KeyRing,
}

/// What a term is when it has been opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Opened {
    /// Nothing in it is sealed.
    Same,
    /// It is this one.
    As(Bytes),
    /// A key is missing: a subject was forgotten.
    Forgotten,
}

impl Opened {
    /// Returns the term that was opened. `None` if a subject in it was forgotten.
    pub fn of(self, stored: &Bytes) -> Option<Bytes> {
        match self {
            Self::Same => Some(stored.clone()),
            Self::As(opened) => Some(opened),
            Self::Forgotten => None,
        }
    }
}

/// Adds the numbers of the keys that a fact needs to be opened. They are all in arguments that are subjects.
pub fn find_keys(fact: &[u8], found: &mut BTreeSet<KeyId>) {
    let Ok(Term::Compound(_, args)) = Term::decode_spelled(fact) else { return };
    found.extend(args.iter().filter_map(outer_key));
}

/// Returns the number of the last key that has sealed an argument. A subject has only its own.
pub(super) fn outer_key(argument: &Term) -> Option<KeyId> {
    let bytes = BASE64URL_NOPAD.decode(sealed_text(argument)?.as_bytes()).ok()?;
    Some(KeyId(u64::from_be_bytes(*bytes.get(1..)?.first_chunk()?)))
}

impl Subjects {
    /// Seals a fact's arguments, if its predicate names subjects. `None` if there is nothing to seal. Adds the keys'
    /// numbers to `used`.
    pub fn seal_fact(
        &self,
        fact: &[u8],
        used: &mut BTreeSet<KeyId>,
    ) -> Result<Option<Bytes>, SealError> {
        let Some(indicator) = Indicator::of(fact) else { return Ok(None) };
        let Some(arguments) = self.declared.arguments(&indicator) else { return Ok(None) };
        let Ok(Term::Compound(name, args)) = Term::decode_spelled(fact) else { return Ok(None) };
        let sealed = self.seal_arguments(args, arguments, false, used)?;
        Ok(Some(Term::Compound(name, sealed).encode()?.into()))
    }

    /// As [`Subjects::seal_fact`], for an event and the terms in it.
    pub fn seal_event(
        &self,
        event: &[u8],
        used: &mut BTreeSet<KeyId>,
    ) -> Result<Option<Bytes>, SealError> {
        let Ok(mut term) = Term::decode_spelled(event) else { return Ok(None) };
        let mut is_changed = false;
        rewrite(&mut term, &mut |term| {
            let Term::Compound(name, args) = term else { return Ok(()) };
            let indicator = Indicator::new(name, args.len() as u32);
            let Some(arguments) = self.declared.arguments(&indicator) else { return Ok(()) };
            *args = self.seal_arguments(std::mem::take(args), arguments, true, used)?;
            is_changed = true;
            Ok::<_, SealError>(())
        })?;
        Ok(if is_changed { Some(term.encode()?.into()) } else { None })
    }

    /// As [`Subjects::seal_event`], for a note or a trigger. What an activity whose key names a subject sends and receives has no
    /// form that a program could declare, so all of it is sealed.
    pub fn seal_note(
        &self,
        note: &[u8],
        used: &mut BTreeSet<KeyId>,
    ) -> Result<Option<Bytes>, SealError> {
        let mut ids = BTreeSet::new();
        let Some(sealed) = self.seal_event(note, &mut ids)? else { return Ok(None) };
        used.extend(&ids);
        let (key, first_private) = match shape::predicate(note).filter(|_| !ids.is_empty()) {
            // A schedule has nothing private beside its event.
            Some((PLANNED, 6)) if !owner_in(note).is_some_and(has_schedules) => (2, 4),
            Some((RESULT, 3)) => (2, 2),
            Some(("activity", 2)) => (1, 1),
            _ => return Ok(Some(sealed)),
        };
        if !shape::argument(&sealed, key).is_some_and(is_sealed) {
            return Ok(Some(sealed));
        }
        let (Ok(Term::Compound(name, mut args)), Ok(Term::Compound(_, plain))) =
            (Term::decode_spelled(&sealed), Term::decode_spelled(note))
        else {
            return Ok(Some(sealed));
        };
        for (arg, plain) in args.iter_mut().zip(plain).skip(first_private) {
            if plain != Term::EMPTY && !self.is_sealed_here(&plain) {
                *arg = self.seal_by(plain, &ids)?;
            }
        }
        Ok(Some(Term::Compound(name, args).encode()?.into()))
    }

    /// Seals a reply as a whole, by the subjects that it and its event name. `None` if a key is missing, or they are too many.
    pub fn seal_reply(&self, reply: Term, event: &[u8]) -> Option<Term> {
        let mut ids = BTreeSet::new();
        self.find_subjects(event, &mut ids);
        self.find_subjects(&reply.encode().ok()?, &mut ids);
        if ids.is_empty() {
            return Some(reply);
        }
        self.seal_by(reply, &ids).ok().filter(|sealed| sealed_text(sealed).is_some())
    }

    /// Adds the numbers of the keys of all subjects that a term names.
    pub fn find_subjects(&self, term: &[u8], found: &mut BTreeSet<KeyId>) {
        let Ok(term) = Term::decode_spelled(term) else { return };
        self.declared.each_subject(&term, |subject| {
            found.extend(subject.encode().map(|subject| self.keys.id_of(&subject)));
        });
    }

    /// Returns a call as the space knows the facts: with subjects as they are sealed now, and without conditions on other
    /// arguments. `None` if the predicate names no subjects.
    pub fn seal_call(&self, call: &Term) -> Option<Term> {
        let (name, arity) = call.predicate()?;
        let arguments = self.declared.arguments(&Indicator::new(name, arity as u32))?;
        let Term::Compound(name, args) = call else { return None };
        let sealed = (1u32..).zip(args).map(|(n, arg)| {
            let is_subject = arguments.contains(&n) && arg.is_ground();
            let subject = arg.encode().ok().filter(|_| is_subject);
            let sealed = subject.and_then(|subject| self.seal_subject(&subject));
            sealed.unwrap_or(Term::Var(n - 1))
        });
        Some(Term::Compound(name.clone(), sealed.collect()))
    }

    /// Returns the number of a subject's key, and the subject as it stands in facts.
    pub fn subject(&self, subject: &Term) -> Result<(KeyId, Term), TermError> {
        let subject = subject.encode()?;
        let id = self.keys.id_of(&subject);
        Ok((id, self.seal_subject(&subject).unwrap_or(Term::EMPTY)))
    }

    /// Seals a text that was written about what these keys seal.
    pub fn seal_text(&self, text: &str, ids: &BTreeSet<KeyId>) -> String {
        let sealed = self.seal(GROUND, text.as_bytes(), ids.iter());
        sealed.map_or_else(String::new, |sealed| format!("{SEALED}:{sealed}"))
    }

    /// Opens a text from [`Subjects::seal_text`]. `None` if a subject was forgotten.
    pub fn open_text(&self, text: &str) -> Option<String> {
        let Some(sealed) = text.strip_prefix(SEALED).and_then(|text| text.strip_prefix(':')) else {
            return Some(text.to_owned());
        };
        match self.open_sealed(sealed) {
            Part::Opened(_, bytes) => String::from_utf8(bytes).ok(),
            Part::Forgotten => None,
            Part::Foreign => Some(text.to_owned()),
        }
    }

    /// Opens all that is sealed in a term, except for its private parts. The note of a run is never lost as a whole.
    pub fn open(&self, term: &[u8]) -> Opened {
        if !is_sealed(term) {
            return Opened::Same;
        }
        if RunNote::is_one(term) {
            return self.keys.open_run(term).map_or(Opened::Same, Opened::As);
        }
        let Ok(mut term) = Term::decode_spelled(term) else { return Opened::Same };
        let opened = rewrite(&mut term, &mut |term| {
            let Some(sealed) = sealed_text(term) else {
                return if self.keys.has_lost(term) { Err(()) } else { Ok(()) };
            };
            match self.open_sealed(sealed) {
                Part::Opened(form, bytes) => {
                    if let Some(opened) = argument(form, &bytes) {
                        *term = opened;
                    }
                    Ok(())
                }
                Part::Forgotten => Err(()),
                Part::Foreign => Ok(()),
            }
        });
        match opened {
            Ok(()) => term.encode().map_or(Opened::Same, |term| Opened::As(term.into())),
            Err(()) => Opened::Forgotten,
        }
    }

    /// As [`Subjects::open`], but elements of lists are lost alone, if anything else that is sealed can be read. Otherwise
    /// one subject would take the others of a batch with it.
    pub fn open_event(&self, event: &[u8]) -> Opened {
        match self.open(event) {
            Opened::Forgotten => self.open_rest(event).map_or(Opened::Forgotten, Opened::As),
            whole => whole,
        }
    }

    /// Returns what can still be read of a term about a forgotten subject, with `gap` in the place of each part that cannot.
    pub fn remains(&self, term: &Bytes, gap: &Term) -> Option<Bytes> {
        let mut term = Term::decode_spelled(term).ok()?;
        let is_gone = |arg: &Term| sealed_text(arg).is_some() && self.is_lost(arg);
        let Ok(()) = rewrite(&mut term, &mut |term| {
            if matches!(term, Term::Compound(_, args) if args.iter().any(is_gone)) {
                *term = gap.clone();
            }
            Ok::<_, Infallible>(())
        });
        let rest = Bytes::from(term.encode().ok()?);
        self.open(&rest).of(&rest)
    }

    fn open_rest(&self, event: &[u8]) -> Option<Bytes> {
        let mut term = Term::decode_spelled(event).ok().filter(|term| !self.is_lost(term))?;
        let Ok(()) = rewrite(&mut term, &mut |term| {
            if let Term::List(elements) = term {
                elements.retain(|element| !self.is_lost(element));
            }
            Ok::<_, Infallible>(())
        });
        match self.open(&term.encode().ok()?) {
            Opened::As(rest) => Some(rest),
            Opened::Same | Opened::Forgotten => None,
        }
    }

    /// Whether a term has a part outside of lists whose key is missing.
    fn is_lost(&self, term: &Term) -> bool {
        let mut pending = vec![term];
        while let Some(term) = pending.pop() {
            match sealed_text(term) {
                Some(sealed) if matches!(self.open_sealed(sealed), Part::Forgotten) => return true,
                None if self.keys.has_lost(term) => return true,
                None if !matches!(term, Term::List(_)) => pending.extend(term.parts()),
                _ => {}
            }
        }
        false
    }

    /// Opens the effects of a change. Those that say something of a forgotten subject are left out, unless they retract a
    /// fact, which replicas know by its clause order. Returns the numbers of the events that are lost, wholly or in part.
    pub fn open_change(&self, change: &mut Change) -> Vec<u32> {
        self.open_effects(change, true)
    }

    /// The same, but the notes of runs stay sealed. Those who follow a space do not read them, and need not wait for that.
    pub fn open_writes(&self, change: &mut Change) -> Vec<u32> {
        self.open_effects(change, false)
    }

    fn open_effects(&self, change: &mut Change, with_runs: bool) -> Vec<u32> {
        let mut forgotten = Vec::new();
        change.effects.retain_mut(|(n, effect)| {
            let term = match effect {
                Effect::Noted { note } if !with_runs && RunNote::is_one(note) => return true,
                Effect::Asserted { fact: term, .. }
                | Effect::Retracted { fact: term, .. }
                | Effect::Emitted { event: term }
                | Effect::Noted { note: term } => term,
            };
            match self.open(term) {
                Opened::Same => return true,
                Opened::As(opened) => {
                    *term = opened;
                    return true;
                }
                Opened::Forgotten => {}
            }
            let event = match effect {
                Effect::Emitted { event } => event,
                Effect::Noted { note } if result_in(note).is_some() => note,
                other => return matches!(other, Effect::Retracted { .. }),
            };
            forgotten.push(*n);
            self.open_rest(event).map(|rest| *event = rest).is_some()
        });
        forgotten
    }

    /// The keys that a transaction reads by sealing with a key: it conflicts with whoever forgets the subject meanwhile.
    pub(super) fn reads_of(&self, id: KeyId) -> Option<u64> {
        let fact = forgotten(id).encode().ok()?;
        let indicator = Indicator::of(&fact)?;
        let argument = crate::kb::argument_of(&fact, 1)?;
        let keys = crate::kb::key::Keyer::new(&indicator, 1).read(argument);
        keys.iter().next().map(|key| key.0)
    }

    /// Each subject is sealed by its own key, and everything else by the keys of all. An event may be the key of a
    /// schedule, so that all of it is compared.
    fn seal_arguments(
        &self,
        args: Vec<Term>,
        subjects: &[u32],
        is_key: bool,
        used: &mut BTreeSet<KeyId>,
    ) -> Result<Vec<Term>, SealError> {
        let is_subject = |n: u32, arg: &Term| subjects.contains(&n) && arg.is_data();
        let mut ids = BTreeSet::new();
        for (_, arg) in (1..).zip(&args).filter(|(n, arg)| is_subject(*n, arg)) {
            ids.insert(self.keys.id_of(&arg.encode()?));
        }
        // What is sealed already is written anew as it is.
        if ids.is_empty() || args.iter().any(|arg| self.is_sealed_here(arg)) {
            return Ok(args);
        }
        if self.keys.is_missing() {
            return Err(SealError::NoKeys);
        }
        used.extend(&ids);
        let sealed = (1..).zip(args).map(|(n, arg)| {
            let bytes = arg.encode()?;
            let is_spelled = spelling::is_spelled(&bytes);
            if is_subject(n, &arg) {
                let Some(normal) = self.seal_subject(&bytes) else { return Ok(arg) };
                // By itself, the tag of a dict would lose its number among the variables.
                if !is_spelled && arg.is_ground() {
                    return Ok(normal);
                }
                return Ok(with_spelling(
                    &normal,
                    &self.seal_by(arg, &[self.keys.id_of(&bytes)].into())?,
                ));
            }
            Ok(match (is_spelled, is_key) {
                (false, _) => self.seal_by(arg, &ids)?,
                (true, false) => with_spelling(&self.seal_by(arg, &ids)?, &Term::EMPTY),
                (true, true) => with_spelling(
                    &self.seal_by(arg.clone().normalized(), &ids)?,
                    &self.seal_by(arg, &ids)?,
                ),
            })
        });
        sealed.collect()
    }

    fn seal_by(&self, arg: Term, ids: &BTreeSet<KeyId>) -> Result<Term, SealError> {
        if ids.len() > usize::from(u8::MAX) {
            return Err(TermError::TooLong.into());
        }
        let (form, bytes) = match arg.is_ground() {
            true => (GROUND, arg.encode()?),
            // The terms of a list are numbered together, so that the variables keep their numbers.
            false => (OPEN, with_variables(arg)?),
        };
        Ok(sealed_term(self.seal(form, &bytes, ids.iter())))
    }

    fn is_sealed_here(&self, arg: &Term) -> bool {
        sealed_text(arg).is_some_and(|text| !matches!(self.open_sealed(text), Part::Foreign))
    }

    fn seal_subject(&self, subject: &[u8]) -> Option<Term> {
        let id = self.keys.id_of(subject);
        Some(sealed_term(Some(self.seal(GROUND, &spelling::normal(subject), [id].iter())?)))
    }

    /// Seals bytes by each key in turn. The same bytes give the same text, by which facts are found.
    fn seal<'a>(
        &self,
        form: u8,
        bytes: &[u8],
        ids: impl Iterator<Item = &'a KeyId>,
    ) -> Option<String> {
        let mut sealed: Vec<u8> = [&[form], bytes].concat();
        let mut count = 0u8;
        for id in ids {
            let cipher = Aes128SivAead::new(&self.keys.key(*id)?.into());
            let inner = cipher.encrypt(&Nonce::default(), sealed.as_slice()).ok()?;
            sealed = [&id.0.to_be_bytes()[..], &inner].concat();
            count = count.checked_add(1)?;
        }
        sealed.insert(0, count);
        Some(BASE64URL_NOPAD.encode(&sealed))
    }

    fn open_sealed(&self, text: &str) -> Part {
        let Ok(bytes) = BASE64URL_NOPAD.decode(text.as_bytes()) else { return Part::Foreign };
        let Some((count, rest)) = bytes.split_first() else { return Part::Foreign };
        let mut opened = rest.to_vec();
        for _ in 0..*count {
            let Some((id, inner)) = opened.split_first_chunk() else { return Part::Foreign };
            let Some(key) = self.keys.key(KeyId(u64::from_be_bytes(*id))) else {
                return Part::Forgotten;
            };
            match Aes128SivAead::new(&key.into()).decrypt(&Nonce::default(), inner) {
                Ok(inner) => opened = inner,
                Err(_) => return Part::Foreign,
            }
        }
        match opened.split_first() {
            Some((form, bytes)) if *count > 0 => Part::Opened(*form, bytes.to_vec()),
            _ => Part::Foreign,
        }
    }
}

/// What a sealed text has become.
enum Part {
    Opened(u8, Vec<u8>),
    Forgotten,
    /// It was not sealed by these keys: somebody has written a term that looks so.
    Foreign,
}

fn sealed_term(text: Option<String>) -> Term {
    Term::structure(SEALED, [Term::string(text.unwrap_or_default())])
}

fn with_spelling(normal: &Term, spelled: &Term) -> Term {
    let texts = [sealed_text(normal), sealed_text(spelled), None];
    Term::structure(SEALED, texts.map(|text| Term::String(text.unwrap_or_default().into())))
}

fn sealed_text(term: &Term) -> Option<&str> {
    match term {
        Term::Compound(name, args) if &**name == SEALED => match args.as_slice() {
            [Term::String(text)] if !text.is_empty() => Some(text),
            [Term::String(text), Term::String(spelled), Term::String(mark)] if mark.is_empty() => {
                Some(if spelled.is_empty() { text } else { spelled })
            }
            _ => None,
        },
        _ => None,
    }
}

/// Encodes a term after the variables up to its own, which so keep their numbers.
fn with_variables(term: Term) -> Result<Vec<u8>, TermError> {
    let mut last = 0;
    let mut pending = vec![&term];
    while let Some(term) = pending.pop() {
        if let Term::Var(n) = term {
            last = last.max(*n);
        }
        pending.extend(term.parts());
    }
    let variables = (0..=last).map(Term::Var);
    let all = Term::list(variables.collect());
    Term::structure("-", [all, term]).encode()
}

fn argument(form: u8, bytes: &[u8]) -> Option<Term> {
    let term = Term::decode_spelled(bytes).ok()?;
    match (form, term) {
        (GROUND, term) => Some(term),
        (OPEN, Term::Compound(_, args)) => args.into_iter().nth(1),
        _ => None,
    }
}

/// Passes a term and its parts to a function, which may replace them. What it has replaced is not entered.
fn rewrite<E>(term: &mut Term, with: &mut impl FnMut(&mut Term) -> Result<(), E>) -> Result<(), E> {
    let mut pending = vec![term];
    while let Some(term) = pending.pop() {
        let was_sealed = sealed_text(term).is_some();
        with(term)?;
        if was_sealed || sealed_text(term).is_some() {
            continue;
        }
        match term {
            Term::List(parts) | Term::Compound(_, parts) => pending.extend(parts),
            Term::Partial(parts, tail) => {
                pending.extend(parts);
                pending.push(tail);
            }
            _ => {}
        }
    }
    Ok(())
}

/// Why a command cannot be sealed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    /// The keys are not known yet.
    #[error(
        "this node does not have the keys of the space's subjects yet, which it gets from the other members: \
         `synod space members` shows who is connected"
    )]
    NoKeys,
    /// A term is too long or too deep when it is sealed.
    #[error("a term about a subject cannot be sealed: {0}")]
    Term(#[from] TermError),
}
