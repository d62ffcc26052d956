//! Host calls that the node answers.

use super::Reply;
use super::group::Group;
use super::taking::Taking;
use crate::engine::link::Link;
use crate::engine::run::unexpected;
use crate::engine::watchdog::Watchdog;
use crate::frame::{Ask, FromEngine, Start, ToEngine};
use crate::terms::arguments::{chars, decoded, encoded};
use crate::terms::errors::{self, Ball};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use synod_core::subject::{KeyId, KeyRing};
use synod_term::Term;

/// Keys that are requested at once, at most. The answer is a term.
const MAX_KEYS: usize = 16_384;

/// Asks the node something, and waits for the answer.
pub(super) fn ask(link: &mut Link, ask: Ask) -> Result<Term, Ball> {
    link.send(&FromEngine::Ask { ask });
    receive_reply(link)
}

/// Asks what no fact says, so that the running goal's result depends on more than facts.
pub(super) fn ask_about(link: &mut Link, group: &mut Group, what: &Term) -> Result<Term, Ball> {
    let what = encoded(what)?.into();
    group.note_question();
    ask(link, Ask::About { what })
}

/// Has a capability of the node solve a goal. That may move a large file, which is not the program's time.
pub(super) fn ask_capability(
    link: &mut Link,
    watchdog: &Watchdog,
    goal: &Term,
    file: Option<&Term>,
) -> Result<Reply, Ball> {
    let ask = Ask::Capability { goal: encoded(goal)?.to_vec(), file: file.map(chars) };
    ask_untimed(link, watchdog, ask).map(Reply::Term)
}

pub(super) fn ask_untimed(
    link: &mut Link,
    watchdog: &Watchdog,
    question: Ask,
) -> Result<Term, Ball> {
    watchdog.without_timer(|| ask(link, question))
}

/// Returns the addresses to try for a socket. The node resolves names, since the system's resolver needs files and
/// libraries that the sandbox hides.
pub(super) fn addresses(
    start: &Start,
    link: &mut Link,
    group: &mut Group,
    taking: &mut Taking,
    host: &Term,
) -> Result<Term, Ball> {
    taking.lack(|| "sockets".to_owned());
    let (name, sandbox) = (chars(host), &start.sandbox);
    let is_name = !name.is_empty() && !name.contains(':') && name.parse::<Ipv4Addr>().is_err();
    if !(is_name && sandbox.on && sandbox.net) {
        return Ok(Term::List(vec![host.clone()]));
    }
    ask_about(link, group, &Term::structure("addresses", [host.clone()]))
}

pub(super) fn receive_reply(link: &mut Link) -> Result<Term, Ball> {
    match link.receive() {
        ToEngine::Reply { error: Some(error), .. } => Err(decoded(&error)?),
        ToEngine::Reply { answer: Some(answer), .. } => decoded(&answer),
        ToEngine::Reply { .. } => Ok(Term::EMPTY),
        other => unexpected("a reply", &other),
    }
}

/// Asks the node for the keys by which facts about subjects are read. Those of forgotten subjects are missing.
pub(super) fn subject_keys(link: &mut Link, ids: BTreeSet<KeyId>) -> Result<KeyRing, Ball> {
    let ids: Vec<u64> = ids.into_iter().map(|id| id.0).collect();
    let mut all = KeyRing::missing();
    for some in ids.chunks(MAX_KEYS) {
        let answer = chars(&ask(link, Ask::SubjectKeys { ids: some.to_vec() })?);
        let keys = KeyRing::from_text(&answer).ok_or_else(|| errors::system("malformed keys"))?;
        all.extend(keys);
    }
    Ok(all)
}
