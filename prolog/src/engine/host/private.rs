//! Seals and opens what Synod stores of a run for its own use: the work of its activities, and its answers of
//! `once_outside/2`. That is private if the run follows from a secret input, or is about subjects. The handler of a private
//! result is private in the same way.

use super::{Host, asking};
use crate::engine::exit;
use crate::engine::link::Link;
use crate::engine::run::Phase;
use crate::engine::subjects::possible_subjects;
use crate::frame::{Ask, Trigger};
use crate::terms::arguments::{chars, encoded};
use crate::terms::errors::{self, Ball};
use std::collections::BTreeSet;
use synod_core::level::Level;
use synod_core::subject::{KeyId, KeyRing, OWN_KEY, may_be_private, private_keys};
use synod_term::Term;

/// The keys that seal one term.
#[derive(Debug)]
pub(super) struct Seal {
    /// It also has the key of digests.
    pub(super) ring: KeyRing,
    pub(super) ids: BTreeSet<KeyId>,
}

impl Seal {
    /// Asks the node for the keys of some encoded subjects, and for the own key of the answer with an encoded key. `ids` are further ones.
    pub(super) fn new(
        link: &mut Link,
        subjects: Vec<Vec<u8>>,
        answer: Option<Vec<u8>>,
        mut ids: BTreeSet<KeyId>,
    ) -> Result<Self, Ball> {
        let text = chars(&asking::ask(link, Ask::PrivateKeys { subjects, answer })?);
        let mut ring = KeyRing::from_text(&text).ok_or_else(|| errors::system("malformed keys"))?;
        let further: BTreeSet<_> = ids.iter().copied().filter(|id| *id != OWN_KEY).collect();
        ids.extend(ring.ids().filter(|id| *id != OWN_KEY));
        if !further.is_empty() {
            ring.extend(asking::subject_keys(link, further)?);
        }
        Ok(Self { ring, ids })
    }

    /// Returns what seals something that the run stores under a key. `None` if that is not private.
    pub(super) fn of_run(host: &mut Host, key: &Term, what: Sealed) -> Result<Option<Self>, Ball> {
        // A test and a replay store nothing.
        if host.run.recorded.is_some() || host.batch.is_fixed() {
            return Ok(None);
        }
        let mut ids = host.batch.keys_of_trigger().cloned().unwrap_or_default();
        ids.extend(host.goals.secrets.are_present().then_some(OWN_KEY));
        let (mut subjects, mut answer) = (Vec::new(), None);
        // Members of an older release could not open it, and the handlers of subjects must go on until they are upgraded.
        if what != Sealed::DeclaredActivity && host.facts.level >= Level::FIFTH.0 {
            let trigger = || host.batch.handled_trigger().and_then(crate::trigger_term);
            subjects = host.facts.subjects_behind(key, trigger);
            // The event of a handler has named its subjects.
            let is_call = host.run.phase != Phase::Handler;
            if what == Sealed::Answer && is_call && !host.facts.replica.subjects.is_empty() {
                subjects.extend(possible_subjects(key));
            }
            if what == Sealed::Answer && may_name_subjects(host) {
                answer = Some(encoded(key)?.to_vec());
            }
        }
        let is_private = !ids.is_empty() || !subjects.is_empty() || answer.is_some();
        is_private.then(|| Self::new(&mut host.link, subjects, answer, ids)).transpose()
    }
}

/// What a run stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sealed {
    Activity,
    /// One that the space seals by the declared subjects of its key anyway.
    DeclaredActivity,
    /// One of `once_outside/2`.
    Answer,
}

/// Whether the run stores things, and has facts by which it may name a subject.
pub(super) fn may_name_subjects(host: &Host) -> bool {
    let replica = &host.facts.replica;
    host.facts.level >= Level::FIFTH.0
        && host.run.recorded.is_none()
        && !host.batch.is_fixed()
        && !replica.subjects.is_empty()
        && replica.predicates().any(|of| replica.subjects.arguments(of).is_some())
}

/// The error if a key of a seal is missing.
pub(super) fn forgotten() -> Ball {
    errors::system("what the run stores cannot be encrypted, since its subject has been forgotten")
}

/// Opens a private term, which is replaced. Returns its keys, or `None` if one of them is missing.
pub(super) fn open(link: &mut Link, term: &mut Term) -> Option<BTreeSet<KeyId>> {
    let ids = private_keys(term)?;
    *term = asking::subject_keys(link, ids.clone()).ok()?.open_private(term)?;
    Some(ids)
}

/// Opens the result in a trigger, if that is private, and returns its keys. One that follows from a secret input stays closed
/// unless `with_secrets`.
pub(super) fn open_result(
    link: &mut Link,
    trigger: &mut Trigger,
    with_secrets: bool,
) -> Option<BTreeSet<KeyId>> {
    let (bytes, is_whole) = match trigger {
        Trigger::Activity { result, .. } => (result, false),
        Trigger::Recorded { term, .. } | Trigger::PastHandler { term, .. } => (term, true),
        _ => return None,
    };
    let mut term = may_be_private(bytes).then(|| Term::decode_spelled(bytes))?.ok()?;
    let result = if is_whole { term.parts_mut().nth(1)? } else { &mut term };
    let ids =
        private_keys(result.parts().next()?).filter(|it| with_secrets || !it.contains(&OWN_KEY))?;
    if open(link, result.parts_mut().next()?).is_none() {
        if ids.iter().all(|id| *id == OWN_KEY) {
            exit::fail(
                exit::SETUP,
                "the result of an activity is encrypted, and the keys of the space are missing",
            );
        }
        *result = Term::structure("error", [Term::atom("forgotten")]);
    }
    *bytes = term.encode().ok()?;
    Some(ids)
}

/// Whether the error of the running handler may have the data of a subject, although its trigger names none that would seal it.
pub(super) fn may_tell_of_subjects(host: &Host, error: &str) -> bool {
    let declared = &host.facts.replica.subjects;
    let is_named = || declared.all().any(|(of, _)| error.contains(&format!("{}(", of.name)));
    if !may_name_subjects(host) && !is_named() {
        return false;
    }
    let trigger = host.batch.handled_trigger().and_then(crate::trigger_term);
    let mut is_sealed = false;
    if let Some(Ok(trigger)) = trigger.map(|it| Term::decode_spelled(&it)) {
        declared.each_subject(&trigger, |_| is_sealed = true);
    }
    !is_sealed
}

/// Returns why a handler has failed, without the values. A dead letter keeps that text.
pub(super) fn without_values(mut text: String, because: &str) -> String {
    /// The first argument of these errors is a kind of thing, and no value.
    const WITH_KIND: [&str; 7] =
        ["type", "domain", "existence", "permission", "resource", "evaluation", "representation"];
    let formal = text.strip_prefix("error(").and_then(|it| it.split_once("_error("));
    let end = match formal.filter(|(name, _)| WITH_KIND.contains(name)) {
        Some((_, rest)) => {
            let after_kind =
                rest.trim_start_matches(|it: char| it.is_ascii_lowercase() || it == '_');
            Some(text.len() - after_kind.len() + usize::from(after_kind.starts_with([',', ')'])))
        }
        None => {
            let mut brackets = text.match_indices('(').map(|it| it.0);
            brackets.nth(usize::from(text.starts_with("error("))).or_else(|| text.find(['"', '\'']))
        }
    };
    if let Some(end) = end {
        text.replace_range(end.., &format!(" …: the values are left out, since {because}"));
    }
    text
}
