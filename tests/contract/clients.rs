//! Clients that broadcast events in bursts and record the outcomes.

use super::program::Plan;
use crate::nodes::cluster::{Cluster, Session};
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use synod_sim::rng::Rng;

/// The maximal number of events in a burst.
const MAX_BURST: u64 = 70;
/// The maximal pause after a burst, in milliseconds.
const MAX_PAUSE: u64 = 8_000;

/// What a client knows for certain about an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Acknowledged {
    /// Its unique number.
    pub(crate) id: u64,
    /// The index at which it was committed, or `None` if it was refused.
    pub(crate) index: Option<u64>,
}

/// A client of one node.
pub(crate) struct Client<'a> {
    cluster: &'a Cluster,
    node: usize,
    random: Rng,
    session: Session,
    events: u64,
}

impl<'a> Client<'a> {
    pub(crate) fn new(cluster: &'a Cluster, node: usize, seed: u64) -> Self {
        let random = Rng::new(seed ^ ((node as u64 + 1) << 32));
        Self { cluster, node, random, session: Session::default(), events: 0 }
    }

    /// Sends bursts until `over` is set.
    pub(crate) fn work(mut self, over: &AtomicBool) -> Vec<Acknowledged> {
        let mut known = Vec::new();
        while !over.load(Ordering::Relaxed) {
            let count = 1 + self.random.below(MAX_BURST);
            // Some bursts consist of one kind of event.
            let same = (self.random.below(2) == 0).then(|| Plan::kind(&mut self.random));
            for _ in 0..count {
                let kind = same.unwrap_or_else(|| Plan::kind(&mut self.random));
                known.extend(self.broadcast(kind));
            }
            std::thread::sleep(Duration::from_millis(self.random.below(MAX_PAUSE)));
        }
        known
    }

    /// Broadcasts an event. Returns its outcome if it is certain.
    fn broadcast(&mut self, kind: u64) -> Option<Acknowledged> {
        self.events += 1;
        let id = self.events * 100 + self.node as u64;
        let once = self.session.next(self.cluster, self.node, &format!("c{}", self.node))?;
        let body = json!({"term": format!("e({kind}, {id})"), "once": once});
        let answer = self.cluster.ask(self.node, "/v1/broadcast", &body);
        if let Ok((200, answer)) = &answer
            && answer["outcome"] == "committed"
        {
            return Some(Acknowledged { id, index: answer["index"].as_u64() });
        }
        // A new session, so that the old one's numbers are not used again.
        self.session = Session::default();
        let (_, answer) = answer.ok()?;
        let is_refused =
            matches!(answer["code"].as_str(), Some("refused" | "busy" | "full" | "no_quorum"));
        is_refused.then_some(Acknowledged { id, index: None })
    }
}
