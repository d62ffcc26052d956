//! Which changes in the log are triggers of an agent: events, results of its activities, and changes that it watches.

use crate::echoes::fingerprint;
use crate::filter::Filter;
use crate::swi_datagrams::swi_term;
use core::net::SocketAddr;
use std::collections::BTreeMap;
use std::sync::Arc;
use synod_core::agenda::{SENDER, result_in};
use synod_core::apply::{Change, Effect};
use synod_core::datagrams::Datagram;
use synod_core::kb::{Indicator, Position};
use synod_core::replies::is_awaited;
use synod_engine_api::frame::{self, Heard, Trigger, What};

/// The predicates that an agent watches, each with whether only the changes of others count.
#[derive(Clone, Debug, Default)]
pub struct Watches(BTreeMap<Indicator, bool>);

impl Watches {
    /// Follows an effect of a run. Returns whether it has changed them.
    pub fn apply(&mut self, effect: &frame::Effect) -> bool {
        match self.change_by(effect) {
            Some((predicate, Some(others))) => self.0.insert(predicate, others),
            Some((predicate, None)) => self.0.remove(&predicate),
            None => return false,
        };
        true
    }

    pub(crate) fn change_by(&self, effect: &frame::Effect) -> Option<(Indicator, Option<bool>)> {
        let (name, arity, wanted) = match effect {
            frame::Effect::Watch { name, arity, others } => (name, arity, Some(*others)),
            frame::Effect::Unwatch { name, arity } => (name, arity, None),
            _ => return None,
        };
        let predicate = Indicator::new(name, *arity);
        (self.0.get(&predicate).copied() != wanted).then_some((predicate, wanted))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a change of a predicate counts, which may be the agent's own.
    pub fn includes(&self, predicate: &Indicator, is_own: bool) -> bool {
        self.0.get(predicate).is_some_and(|others| !(*others && is_own))
    }
}

/// Says whether a change may have a trigger of an agent.
pub type Wanted = Box<dyn Fn(&Change) -> bool + Send>;

/// What an agent takes from the log, in all of its partitions.
#[derive(Clone, Debug, Default)]
pub(crate) struct Selection {
    pub(crate) agent: String,
    pub(crate) watches: Watches,
    /// Watched changes before this have been dealt with, though the cursor is further back.
    pub(crate) watches_from: Position,
    /// Whether the program may have a clause for ordered datagrams.
    pub(crate) datagrams: bool,
    pub(crate) filter: Arc<Filter>,
    /// Whether the filter is set aside: see [`View::is_cursor_followed`](crate::View::is_cursor_followed).
    pub(crate) takes_all: bool,
    /// If scheduled events may have lost their clause, and so have to become letters: up to which index others may, too.
    pub(crate) dropped_until: Option<u64>,
}

impl Selection {
    pub(crate) fn selects(&self, change: &Change, n: u32, effect: &Effect) -> bool {
        match effect {
            Effect::Emitted { event } => {
                (!Datagram::is_one(&change.by, event) || self.takes_datagrams_of(change))
                    && (self.takes_all
                        || self
                            .dropped_until
                            .is_some_and(|it| change.by == SENDER || change.index <= it)
                        || self.filter.takes(change, event))
            }
            Effect::Noted { note } => {
                result_in(note).is_some_and(|(agent, ..)| agent == self.agent)
            }
            Effect::Asserted { predicate, .. } | Effect::Retracted { predicate, .. } => {
                Position { index: change.index, n } >= self.watches_from
                    && self.watches.includes(predicate, change.is_by(&self.agent))
            }
        }
    }

    fn takes_datagrams_of(&self, change: &Change) -> bool {
        self.datagrams || self.dropped_until.is_some_and(|it| change.index <= it)
    }

    /// Returns a test that is quick, since it decodes no datagram.
    pub(crate) fn wanted(&self) -> Wanted {
        let own = self.clone();
        Box::new(move |change| {
            change.effects.iter().any(|(n, effect)| match effect {
                Effect::Emitted { event } if Datagram::is_one(&change.by, event) => {
                    own.takes_datagrams_of(change)
                }
                _ => own.selects(change, *n, effect),
            })
        })
    }
}

/// Returns the trigger of an effect of a change, and why the term of a datagram of SWI-Prolog could not be read.
pub fn trigger_of(
    change: &Change,
    n: u32,
    effect: &Effect,
    is_swi: bool,
) -> (Trigger, Option<String>) {
    let (by, origin) = (&change.by, change.origin_of(n).unwrap_or(0));
    let position = frame::Position { origin, ..frame::Position::new(change.index, n, change.time) };
    let (what, fact) = match effect {
        Effect::Noted { note } => {
            let (_, key, result) = result_in(note).unwrap_or_default();
            return (
                Trigger::Activity { position, key: key.to_vec(), result: result.to_vec() },
                None,
            );
        }
        Effect::Emitted { event } => {
            return match Datagram::read(by, event) {
                Some(datagram) => ordered(position, datagram, is_swi),
                None => {
                    // An agent may have the name by which handlers know scheduled events.
                    let is_namesake = change.is_by(SENDER);
                    let from = if is_namesake { format!("agent:{by}") } else { by.to_owned() };
                    let position = frame::Position { is_awaited: is_awaited(change), ..position };
                    (Trigger::Event { position, from, term: event.to_vec() }, None)
                }
            };
        }
        Effect::Asserted { order, fact, .. } if *order < 0 => (What::Asserta, fact),
        Effect::Asserted { fact, .. } => (What::Assertz, fact),
        Effect::Retracted { fact, .. } => (What::Retract, fact),
    };
    (Trigger::Changed { position, what, fact: fact.to_vec() }, None)
}

/// The same for a datagram of a tunnel.
fn ordered(
    position: frame::Position,
    Datagram { by, to, from, bytes }: Datagram,
    is_swi: bool,
) -> (Trigger, Option<String>) {
    let site = by.site.unwrap_or_else(|| by.node.clone());
    let (heard, why) = heard([to, from], [site, by.node], bytes, is_swi);
    (Trigger::OrderedDatagram { position, heard }, why)
}

/// Returns a datagram as handlers get it: a term if `udp_broadcast` sent it, else its bytes. Also returns why a term could
/// not be read.
pub fn heard(
    [group, from]: [SocketAddr; 2],
    [site, node]: [String; 2],
    bytes: Vec<u8>,
    is_swi: bool,
) -> (Heard, Option<String>) {
    let (term, fingerprint) = (swi_term(&bytes, is_swi), fingerprint(from.port(), &bytes));
    let why = term.as_ref().err().map(|why| format!("from {from}: {why}"));
    let term = term.ok().flatten();
    let is_term = term.is_some();
    let payload = term.unwrap_or(bytes);
    (Heard { group, from, node, site, payload, is_term, fingerprint }, why)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_core::datagrams::Capturer;
    use synod_term::Term;

    #[test]
    fn one_that_is_an_event_is_a_term_or_bytes_as_any_other() {
        let of = |bytes: &[u8], site: Option<&str>| {
            let (to, from) = (([239, 0, 0, 2], 20005).into(), ([127, 64, 0, 1], 7).into());
            let by = Capturer { tunnel: "t".into(), node: "n".into(), site: site.map(Into::into) };
            let datagram = Datagram { by, to, from, bytes: bytes.to_vec() };
            let (trigger, why) = ordered(frame::Position::new(4, 2, 0), datagram, false);
            (trigger.heard().unwrap().clone(), why)
        };
        let (heard, why) = of(b"%-prolog-\nsend('caf\xe9')", Some("north"));
        assert_eq!((heard.is_term, why), (true, None));
        assert_eq!(heard.payload, Term::atom("caf\u{e9}").encode().unwrap());
        let names = [heard.group.to_string(), heard.from.to_string(), heard.site, heard.node];
        assert_eq!(names, ["239.0.0.2:20005", "127.64.0.1:7", "north", "n"]);
        for (bytes, is_told) in [(&b"\0\xff"[..], false), (b"", false), (b"%-prolog-\nsend(", true)]
        {
            let (heard, why) = of(bytes, None);
            assert_eq!(why.is_some_and(|why| why.starts_with("from 127.64.0.1:7: ")), is_told);
            assert_eq!((heard.is_term, &*heard.payload, &*heard.site), (false, bytes, "n"));
        }
    }
}
