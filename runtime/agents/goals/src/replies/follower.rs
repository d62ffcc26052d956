//! One task follows the feed of a space for all senders that wait there, and ends when none does. So a commit wakes only those
//! that it is about.

use super::roster;
use super::verdict::{Awaited, Handler, Verdict, reports};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use synod_api::EventReply;
use synod_context::Context;
use synod_space::Space;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until};

/// How often all senders are looked at, for what the feed does not show: letters, agents that stop, and deadlines.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// How long an agent may run nowhere before senders are told so: for a restart, and for a standby to take over.
const RESTART_TIME: Duration = Duration::from_millis(500);
const FAILOVER_TIME: Duration = Duration::from_secs(3);

/// Why a sender is woken.
pub(super) enum Woken {
    Decided(EventReply),
    /// Its reports may have left the feed.
    Behind(Awaited),
}

struct Sender {
    awaited: Awaited,
    deadline: Instant,
    stuck_since: Option<Instant>,
    wake: oneshot::Sender<Woken>,
}

/// The way to a space's task. The slots of the control API bound its queue.
type Entrance = (Space, mpsc::UnboundedSender<Sender>);

/// The tasks of all spaces.
#[derive(Clone)]
pub(super) struct Followers {
    context: Arc<Context>,
    entrances: Arc<Mutex<Vec<Entrance>>>,
}

impl Followers {
    pub(super) fn new(context: Arc<Context>) -> Self {
        Self { context, entrances: Arc::default() }
    }

    /// `None` if the space is closed meanwhile.
    pub(super) async fn wait(
        &self,
        space: &Space,
        awaited: Awaited,
        deadline: Instant,
    ) -> Option<Woken> {
        let (wake, woken) = oneshot::channel();
        self.enter(space, Sender { awaited, deadline, stuck_since: None, wake });
        woken.await.ok()
    }

    fn enter(&self, space: &Space, sender: Sender) {
        let mut entrances = self.entrances.lock();
        let at = entrances.iter().position(|(known, _)| known.is(space)).unwrap_or_else(|| {
            let (entrance, arrivals) = mpsc::unbounded_channel();
            tokio::spawn(self.clone().follow(space.clone(), arrivals));
            entrances.push((space.clone(), entrance));
            entrances.len() - 1
        });
        drop(entrances[at].1.send(sender));
    }

    async fn follow(self, space: Space, mut arrivals: mpsc::UnboundedReceiver<Sender>) {
        let (mut applied, read_to) = (space.feed().follow(), space.feed().applied());
        let mut all = Senders { space, read_to, by_index: BTreeMap::new(), due: BTreeSet::new() };
        let mut check_at = Instant::now() + CHECK_INTERVAL;
        loop {
            tokio::select! {
                Some(sender) = arrivals.recv() => all.add(sender),
                Ok(()) = applied.changed() => {}
                () = sleep_until(check_at) => {}
            }
            std::iter::from_fn(|| arrivals.try_recv().ok()).for_each(|sender| all.add(sender));
            if Instant::now() >= check_at {
                check_at = Instant::now() + CHECK_INTERVAL;
                all.due.extend(all.by_index.keys());
                let mut entrances = self.entrances.lock();
                if all.by_index.is_empty() && arrivals.is_empty() {
                    return entrances.retain(|(known, _)| !known.is(&all.space));
                }
            }
            all.settle(&self.context).await;
        }
    }
}

/// The senders that wait in one space.
struct Senders {
    space: Space,
    read_to: u64,
    by_index: BTreeMap<u64, Vec<Sender>>,
    /// The events that are to be judged.
    due: BTreeSet<u64>,
}

impl Senders {
    fn add(&mut self, sender: Sender) {
        let Awaited { event, read_to, .. } = sender.awaited;
        if read_to < self.space.feed().base() {
            return drop(sender.wake.send(Woken::Behind(sender.awaited)));
        }
        self.read_to = self.read_to.min(read_to);
        self.by_index.entry(event.index).or_default().push(sender);
    }

    async fn settle(&mut self, context: &Context) {
        self.read_feed();
        let Some(first) = self.by_index.keys().next().filter(|_| !self.due.is_empty()) else {
            return;
        };
        let Some((index, handlers)) = roster::read(context, &self.space, *first).await else {
            return self.by_index.clear();
        };
        // Otherwise an agent would seem to be past an event without a report.
        self.read_feed();
        if self.read_to >= index {
            let is_shared = self.space.membership().members().len() > 1;
            let patience = if is_shared { FAILOVER_TIME } else { RESTART_TIME };
            for event in std::mem::take(&mut self.due).range(..=index) {
                self.decide(*event, |sender| sender.judge(&handlers, patience));
            }
        }
    }

    fn read_feed(&mut self) {
        let (subjects, feed) = (self.space.subjects(), self.space.feed());
        let Some(read) = subjects.changes_after(feed, self.read_to, usize::MAX, u64::MAX) else {
            self.read_to = feed.applied();
            for sender in std::mem::take(&mut self.by_index).into_values().flatten() {
                drop(sender.wake.send(Woken::Behind(sender.awaited)));
            }
            return;
        };
        self.read_to = read.to;
        for change in &read.changes {
            for (event, note) in reports(change) {
                self.decide(event, |sender| {
                    sender.awaited.hear(&change.by, note);
                    sender.awaited.answer()
                });
                self.due.extend(self.by_index.contains_key(&event).then_some(event));
            }
        }
    }

    /// Wakes the senders of an event for which there is a reply, and drops those that have gone.
    fn decide(&mut self, event: u64, reply_to: impl Fn(&mut Sender) -> Option<EventReply>) {
        for mut sender in self.by_index.remove(&event).unwrap_or_default() {
            match reply_to(&mut sender) {
                Some(reply) => drop(sender.wake.send(Woken::Decided(reply))),
                None if sender.wake.is_closed() => {}
                None => self.by_index.entry(event).or_default().push(sender),
            }
        }
    }
}

impl Sender {
    fn judge(&mut self, handlers: &[Handler], patience: Duration) -> Option<EventReply> {
        let (now, stuck_since) = (Instant::now(), self.stuck_since.take());
        match self.awaited.verdict(handlers) {
            Verdict::Final(reply) => Some(reply),
            Verdict::Open(reply) => (now >= self.deadline).then_some(reply),
            Verdict::Stuck(reply) => {
                let since = *self.stuck_since.insert(stuck_since.unwrap_or(now));
                (now >= self.deadline.min(since + patience)).then_some(reply)
            }
        }
    }
}
