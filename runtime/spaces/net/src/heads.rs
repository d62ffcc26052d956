//! Publishes signed log positions ("heads") of spaces to their observers, encrypted. A space without observers has none published.

use super::Net;
use super::observing::topic;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_core::apply::MemberRole;
use synod_core::group::observer::{MAX_ANNOUNCED, MAX_ANNOUNCED_BYTES, Piece, observers_key};
use synod_core::group::{Duty, HeadSchedule, IDLE, Place, duty};
use synod_core::log::Entry;
use synod_core::time::Time;
use synod_space::Space;
use tokio::sync::watch;
use tokio::time::timeout;

/// How often to check whether this node has to publish heads.
const CHECK_INTERVAL: Duration = IDLE;

/// Publishes the heads of a space while this node is a member of it.
pub(super) fn start(net: &Arc<Net>, space: &Space, key: &[u8; 32]) {
    let publisher = HeadPublisher {
        topic: topic(&observers_key(key)),
        applied: space.feed().follow(),
        space: space.clone(),
        schedule: HeadSchedule::default(),
        is_subscribed: false,
    };
    tokio::spawn(publisher.run(Arc::downgrade(net)));
}

struct HeadPublisher {
    space: Space,
    topic: String,
    applied: watch::Receiver<u64>,
    schedule: HeadSchedule,
    is_subscribed: bool,
}

impl HeadPublisher {
    async fn run(mut self, net: Weak<Net>) {
        loop {
            let Some(net) = net.upgrade() else { return };
            let is_gone = net.routes.find(&self.space.id()).is_none();
            let duty = if is_gone { Duty::None } else { duty_in(&net, &self.space) };
            self.subscribe(&net, duty).await;
            if is_gone {
                return;
            }
            let index = *self.applied.borrow_and_update();
            let now = uptime(&net);
            match self.schedule.due(duty, index) {
                None => {
                    self.schedule = HeadSchedule::default();
                    drop(net);
                    tokio::time::sleep(CHECK_INTERVAL).await;
                }
                Some(due) if due <= now => {
                    if !self.publish(&net, duty).await {
                        drop(net);
                        tokio::time::sleep(CHECK_INTERVAL).await;
                    }
                }
                Some(due) => {
                    drop(net);
                    let pause = due.since(now).min(CHECK_INTERVAL);
                    let has_news =
                        self.schedule.last().is_some_and(|last| index > last.chain.index);
                    if duty == Duty::Publishes && !has_news {
                        drop(timeout(pause, self.applied.changed()).await);
                    } else {
                        tokio::time::sleep(pause).await;
                    }
                }
            }
        }
    }

    /// Subscribes to the space's heads on voters that do not lead, so that they forward them.
    async fn subscribe(&mut self, net: &Net, duty: Duty) {
        let is_leader = self.space.leader().role == "leader";
        let wanted = duty != Duty::None && !is_leader;
        let Some(bridge) = net.bridge().filter(|_| wanted != self.is_subscribed) else { return };
        if wanted {
            self.is_subscribed = bridge.subscribe(&self.topic).await.is_ok();
        } else {
            bridge.unsubscribe(&self.topic).await;
            self.is_subscribed = false;
        }
    }

    /// Publishes the current head. Returns false if the space has not answered where its log ends.
    async fn publish(&mut self, net: &Net, duty: Duty) -> bool {
        let Some(place) = self.space.log_server().place().await else { return false };
        let last = self.schedule.last().copied();
        let mut entries = Vec::new();
        if let (Duty::Publishes, Some(last)) = (duty, last) {
            entries = self.entries(&last, &place).await;
        }
        let before = place.at.index - entries.len() as u64;
        let piece = Piece { head: net.signer.head(&self.space, place), before, entries };
        // After the entries were read, so that a removal among them has replaced the key.
        let key = net.gossip_keys.own(&self.space);
        if let Some(bridge) = net.bridge()
            && let Some(sealed) = key.and_then(|key| key.seal(&piece.announcement()))
            && let Err(e) = bridge.publish(&self.topic, &sealed)
        {
            tracing::debug!("a head of {} was not published: {e}", self.space.name());
        }
        self.schedule.published(uptime(net), place);
        true
    }

    /// The entries between two places; none if they exceed the limits of an announcement.
    async fn entries(&self, from: &Place, to: &Place) -> Vec<Entry> {
        let (after, last) = (from.at.index, to.at.index);
        if last <= after || last - after > MAX_ANNOUNCED as u64 {
            return Vec::new();
        }
        let Some(reader) = self.space.log_server().reader().await else { return Vec::new() };
        let read = move || reader.read(after + 1, last + 1, MAX_ANNOUNCED_BYTES);
        let read = tokio::task::spawn_blocking(read).await;
        let entries = read.ok().and_then(Result::ok).unwrap_or_default();
        let bytes: usize = entries.iter().map(|entry| entry.data.len()).sum();
        let is_complete = entries.last().is_some_and(|entry| entry.index == last);
        if is_complete && bytes <= MAX_ANNOUNCED_BYTES { entries } else { Vec::new() }
    }
}

fn uptime(net: &Net) -> Time {
    let micros = u64::try_from(net.started.elapsed().as_micros()).unwrap_or(u64::MAX);
    Time::from_micros(micros)
}

/// This node's part in publishing the heads of a space; none if the space has no observers.
fn duty_in(net: &Net, space: &Space) -> Duty {
    let roll = space.roll();
    if !net.nodes.is_observed(&space.id(), |it| roll.admits(it)) || !space.log_server().can_sign() {
        return Duty::None;
    }
    let (membership, me) = (space.membership(), net.me.to_bytes());
    let Some((id, _)) = membership.of_peer(&me) else { return Duty::None };
    let voters = membership.members().iter().filter(|(_, member)| member.part == MemberRole::Voter);
    let voters = voters.map(|(&id, member)| (id, net.is_connected(&member.peer)));
    duty(id, space.leader().leader, voters)
}
