//! The groups of a running node: it tells its own, and hears those of others.

use crate::followers::Followers;
use crate::kept;
use crate::record::{MAX_GROUPS, Memberships, Record, TOPIC, check};
use crate::table::{Member, Table};
use parking_lot::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use synod_api::clock::unix_micros;
use synod_api::{Code, ErrorBody, error};
use synod_bridge::{Bridge, PeerId};
use synod_capability::{ARRIVAL_TIME, blocking};
use synod_net::Net;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until};

/// How often a node with groups says so. Gossip may be lost, and who is silent counts as gone.
pub const PUBLISH_INTERVAL: Duration = Duration::from_secs(2);
/// How often a node says that it has left its last group.
const FAREWELLS: u32 = 3;
/// How long the bridge is given to send the last record.
const FAREWELL_TIME: Duration = Duration::from_millis(50);

pub(crate) struct Groups {
    file: PathBuf,
    state: Mutex<State>,
    /// Held while the file is written.
    changing: tokio::sync::Mutex<()>,
    /// Says that a group has changed, and whether the node stops.
    pub(crate) changed: watch::Sender<bool>,
    /// The network, and since when the node is in it.
    net: OnceLock<(Weak<Net>, Instant)>,
    pub(crate) followers: Followers,
}

#[derive(Default)]
struct State {
    own: Memberships,
    /// It has this node, too.
    table: Table,
    /// The time of the last record.
    time: u64,
    farewells: u32,
}

impl Groups {
    pub(crate) fn new(data: &Path) -> Self {
        let (state, changing, changed, net, followers) = Default::default();
        Self { file: data.join(kept::FILE), state, changing, changed, net, followers }
    }

    /// Reads the memberships that the node had. Blocks.
    pub(crate) fn load(&self) -> Result<(), ErrorBody> {
        self.state().own = kept::read(&self.file)?;
        Ok(())
    }

    pub(crate) fn own(&self) -> Memberships {
        self.state().own.clone()
    }

    pub(crate) fn start(self: &Arc<Self>, net: &Arc<Net>) {
        self.net.get_or_init(|| (Arc::downgrade(net), Instant::now()));
        self.publish();
        tokio::spawn(Arc::clone(self).run());
    }

    async fn run(self: Arc<Self>) {
        if let Some(bridge) = self.net().as_deref().and_then(Net::bridge)
            && let Err(e) = bridge.subscribe(TOPIC).await
        {
            tracing::warn!("cannot subscribe to the groups of other nodes: {e}");
        }
        let mut ticks = interval(PUBLISH_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while self.net().is_some() && !self.is_stopping() {
            ticks.tick().await;
            self.publish();
            if self.state().table.expire(self.now()) {
                self.changed.send_modify(|_| ());
            }
        }
    }

    /// Joins a group, or changes the address in it.
    pub(crate) async fn join(&self, group: &str, address: &str) -> Result<(), ErrorBody> {
        check(group, address).map_err(|why| error(Code::Name, why))?;
        self.change(|own| {
            own.insert(group.to_owned(), address.to_owned());
            match own.len() <= MAX_GROUPS {
                true => Ok(()),
                false => Err(error(
                    Code::Full,
                    format!(
                        "a node can be in at most {MAX_GROUPS} groups: leave one with `synod \
                         group part`"
                    ),
                )),
            }
        })
        .await
    }

    pub(crate) async fn part(&self, group: &str) -> Result<(), ErrorBody> {
        let missing = || {
            error(
                Code::NotFound,
                format!("this node is not in the group {group:?}: see `synod group list`"),
            )
        };
        self.followers.end(group);
        self.change(|own| own.remove(group).map(drop).ok_or_else(missing)).await
    }

    async fn change(
        &self,
        change: impl FnOnce(&mut Memberships) -> Result<(), ErrorBody>,
    ) -> Result<(), ErrorBody> {
        let _changing = self.changing.lock().await;
        if self.is_stopping() {
            return Err(error(
                Code::Stopping,
                "the node is shutting down: try again when it is up",
            ));
        }
        let mut own = self.own();
        change(&mut own)?;
        if own == self.state().own {
            return Ok(());
        }
        let (file, kept) = (self.file.clone(), own.clone());
        blocking(move || kept::write(&file, kept)).await?;
        self.set_own(own);
        Ok(())
    }

    fn set_own(&self, own: Memberships) {
        let mut state = self.state();
        (state.own, state.farewells) = (own, FAREWELLS);
        drop(state);
        self.publish();
    }

    /// Gossips this node's record, if there is something to say.
    fn publish(&self) {
        let (Some(net), mut state) = (self.net(), self.state()) else { return };
        if state.own.is_empty() {
            let Some(left) = state.farewells.checked_sub(1) else { return };
            state.farewells = left;
        }
        state.time = unix_micros().max(state.time + 1);
        let record =
            Record { time: state.time, node: net.node().to_owned(), groups: state.own.clone() };
        drop(state);
        if let Some(Err(e)) = net.bridge().map(|bridge| bridge.publish(TOPIC, &record.encode())) {
            tracing::debug!("this node's groups were not published: {e}");
        }
        // Only a full table refuses it, which is counted where others are refused.
        drop(self.hear(net.me(), record));
    }

    pub(crate) fn hear(&self, peer: PeerId, record: Record) -> Result<(), String> {
        let heard = self.state().table.hear(peer, record, self.now());
        if heard.map_err(|_| "the table of groups is full")? {
            self.changed.send_modify(|_| ());
        }
        Ok(())
    }

    pub(crate) fn has(&self, peer: &PeerId, group: &str) -> bool {
        self.state().table.has(peer, group)
    }

    /// Waits until a node that has just come to the network has heard of all members.
    pub(crate) async fn heard(&self) {
        if let Some((_, since)) = self.net.get() {
            sleep_until(*since + ARRIVAL_TIME).await;
        }
    }

    /// Returns the members of a group or of all, each with its round trip: this node, then its neighbours from the
    /// nearest, then the others by their names.
    pub(crate) fn members(&self, group: Option<&str>) -> Vec<(Member, Option<Duration>)> {
        let Some(net) = self.net() else { return Vec::new() };
        let connections = net.bridge().map(Bridge::connections).unwrap_or_default();
        let measured = connections.iter().filter_map(|it| Some((it.peer, it.rtt?)));
        let trips: HashMap<_, _> = measured.chain([(net.me(), Duration::ZERO)]).collect();
        let members = self.state().table.members(group);
        nearest_first(members, &trips)
    }

    pub(crate) fn me(&self) -> Option<PeerId> {
        self.net().map(|net| net.me())
    }

    /// Tells the others that this node goes. It is a member again when it starts.
    pub(crate) async fn shut_down(&self) {
        let _changing = self.changing.lock().await;
        if !self.changed.send_replace(true) && !self.own().is_empty() {
            self.set_own(Memberships::new());
            sleep(FAREWELL_TIME).await;
        }
    }

    pub(crate) fn is_stopping(&self) -> bool {
        *self.changed.borrow()
    }

    fn net(&self) -> Option<Arc<Net>> {
        self.net.get()?.0.upgrade()
    }

    fn now(&self) -> Duration {
        self.net.get().map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

fn nearest_first(
    members: Vec<Member>,
    trips: &HashMap<PeerId, Duration>,
) -> Vec<(Member, Option<Duration>)> {
    let with_trip = |member: Member| (trips.get(&member.peer).copied(), member);
    let mut all: Vec<_> = members.into_iter().map(with_trip).collect();
    all.sort_by(|(a, one), (b, other)| (a.is_none(), a, one).cmp(&(b.is_none(), b, other)));
    all.into_iter().map(|(trip, member)| (member, trip)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_come_first_and_the_nearest_of_them() {
        let member = |node: &str| {
            let (group, address) = Default::default();
            Member { group, node: node.to_owned(), peer: PeerId::random(), address }
        };
        let all = ["z", "far", "a", "near"].map(member);
        let trips =
            [(all[1].peer, Duration::from_millis(9)), (all[3].peer, Duration::from_millis(1))];
        let sorted = nearest_first(all.to_vec(), &trips.into());
        assert_eq!(
            sorted.iter().map(|(it, _)| &it.node).collect::<Vec<_>>(),
            ["near", "far", "a", "z"]
        );
    }
}
