//! Host calls that the node answers.

use super::{Host, Reply};
use crate::engine::link::Link;
use crate::engine::run::unexpected;
use crate::frame::{Ask, FromEngine, ToEngine};
use crate::terms::arguments::{chars, decoded, encoded};
use crate::terms::errors::{self, Ball};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use synod_core::subject::{KeyId, KeyRing};
use synod_term::Term;

/// Keys that are requested at once, at most. The answer is a term.
const MAX_KEYS: usize = 16_384;

impl Host {
    pub(super) fn ask(&mut self, ask: Ask) -> Result<Term, Ball> {
        if matches!(ask, Ask::About { .. }) {
            self.group.note_question();
        }
        ask_node(&mut self.link, ask)
    }

    /// Has a capability of the node solve a goal. That may move a large file, which is not the program's time.
    pub(super) fn ask_capability(
        &mut self,
        goal: &Term,
        file: Option<&Term>,
    ) -> Result<Reply, Ball> {
        let ask = Ask::Capability { goal: encoded(goal)?.to_vec(), file: file.map(chars) };
        self.ask_untimed(ask).map(Reply::Term)
    }

    pub(super) fn ask_untimed(&mut self, ask: Ask) -> Result<Term, Ball> {
        self.watchdog.without_timer(|| ask_node(&mut self.link, ask))
    }

    /// Returns the addresses to try for a socket. The node resolves names, since the system's resolver needs files and
    /// libraries that the sandbox hides.
    pub(super) fn addresses(&mut self, host: &Term) -> Result<Term, Ball> {
        self.taking.lack(|| "sockets".to_owned());
        let (name, sandbox) = (chars(host), &self.start.sandbox);
        let is_name = !name.is_empty() && !name.contains(':') && name.parse::<Ipv4Addr>().is_err();
        if !(is_name && sandbox.on && sandbox.net) {
            return Ok(Term::List(vec![host.clone()]));
        }
        let what = encoded(&Term::structure("addresses", [host.clone()]))?.into();
        self.ask(Ask::About { what })
    }
}

/// Asks the node something, and waits for the answer.
fn ask_node(link: &mut Link, ask: Ask) -> Result<Term, Ball> {
    link.send(&FromEngine::Ask { ask });
    receive_reply(link)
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
        let answer = chars(&ask_node(link, Ask::SubjectKeys { ids: some.to_vec() })?);
        let keys = KeyRing::from_text(&answer).ok_or_else(|| errors::system("malformed keys"))?;
        all.extend(keys);
    }
    Ok(all)
}
