//! What members regularly tell each other about themselves: their feature levels, clocks and lost writes.
//!
//! A level rises in two steps. A member that has heard that all support it *promises* it: it marks its data folder, which
//! older builds refuse from then on. The leader raises the level once all have promised. So a node can be downgraded
//! until the last one is upgraded, and never between its word and the command.

use crate::apply::Membership;
use crate::command::MAX_ADMITTED;
use crate::command::codec::array_up_to;
use crate::level::Level;
use crate::time::Time;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use synod_term::cbor::{Error, Reader, Writer};

/// How often a member repeats its status.
pub const STATUS_INTERVAL: Duration = Duration::from_secs(2);
/// How long a status counts as current.
pub const STATUS_LIFETIME: Duration = Duration::from_secs(7);

/// What a member says of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The highest level that its build supports.
    pub supports: Level,
    /// The level below which no build opens its data folder.
    pub promised: Level,
    /// Itself, if it has committed writes that the space has lost. A leader adds the others that say so.
    pub lost_writes: BTreeSet<u64>,
}

impl Status {
    /// Writes three items.
    pub(super) fn write(&self, w: &mut Writer) {
        w.uint(self.supports.0.into()).uint(self.promised.0.into()).array(self.lost_writes.len());
        for &member in &self.lost_writes {
            w.uint(member);
        }
    }

    pub(super) fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        let (supports, promised) = (Level(r.uint32()?), Level(r.uint32()?));
        let mut lost_writes = BTreeSet::new();
        for _ in 0..array_up_to(r, MAX_ADMITTED, "members")? {
            let member = r.uint()?;
            if lost_writes.last().is_some_and(|&last| last >= member) {
                return Err(r.invalid("ids that do not ascend"));
            }
            lost_writes.insert(member);
        }
        Ok(Self { supports, promised, lost_writes })
    }
}

/// What an operator should know of the other members, by id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// Those that have not said lately that they support this build's level.
    pub behind: BTreeSet<u64>,
    /// Those that have committed writes that the space has lost.
    pub lost_writes: BTreeSet<u64>,
}

/// The statuses of a space's members, as one of them knows them.
#[derive(Debug)]
pub struct Census {
    me: u64,
    own: Status,
    heard: BTreeMap<u64, (Time, Status)>,
    /// When this member's status was last sent to all, and which.
    sent: Option<(Time, Status)>,
    /// When a higher level was last proposed.
    proposed_at: Option<Time>,
}

impl Census {
    /// Creates the census of a member that has just started.
    pub fn new(me: u64, supports: Level) -> Self {
        let own = Status { supports, ..Status::default() };
        Self { me, own, heard: BTreeMap::new(), sent: None, proposed_at: None }
    }

    /// Notes the status of a member.
    pub fn hear(&mut self, now: Time, member: u64, status: Status, membership: &Membership) {
        self.heard.insert(member, (now, status));
        self.heard.retain(|id, _| membership.members().contains_key(id));
    }

    /// Notes whether this member has committed writes that the space has lost.
    pub fn set_lost_writes(&mut self, has_lost: bool) {
        self.own.lost_writes = has_lost.then_some(self.me).into_iter().collect();
    }

    /// This member's status.
    pub fn status(&self, is_leader: bool) -> Status {
        let mut status = self.own.clone();
        status.lost_writes.extend(self.with_lost_writes().filter(|_| is_leader));
        status
    }

    /// Returns this member's status if it is to be sent to all now.
    pub fn take_due(&mut self, now: Time, is_leader: bool) -> Option<Status> {
        let status = self.status(is_leader);
        let is_known =
            |(at, sent): &(Time, Status)| *sent == status && now.since(*at) < STATUS_INTERVAL;
        if self.sent.as_ref().is_some_and(is_known) {
            return None;
        }
        self.sent = Some((now, status.clone()));
        Some(status)
    }

    /// Calls `promise` if this member is to promise a higher level. That returns whether it has.
    pub fn promise(
        &mut self,
        now: Time,
        membership: &Membership,
        promise: impl FnOnce(Level) -> bool,
    ) {
        if self.own.promised >= self.own.supports || !membership.members().contains_key(&self.me) {
            return;
        }
        let of_all = membership.members().keys().map(|&id| self.supported_by(id, now)).min();
        // Another member may hear some that this one does not.
        let of_any = self.heard.values().map(|(_, status)| status.promised).max();
        let level = of_all.max(of_any).unwrap_or_default().min(self.own.supports);
        if level > self.own.promised && promise(level) {
            self.own.promised = level;
        }
    }

    /// Returns the level that a leader is to propose now.
    pub fn take_raise(&mut self, now: Time, membership: &Membership) -> Option<Level> {
        let is_recent = |at: Time| now.since(at) < STATUS_INTERVAL;
        if self.own.promised <= membership.level() || self.proposed_at.is_some_and(is_recent) {
            return None;
        }
        let others = membership.members().keys().filter(|id| **id != self.me);
        let promised =
            others.map(|id| self.heard.get(id).map_or(Level::FIRST, |(_, it)| it.promised));
        let level = promised.fold(self.own.promised, Level::min);
        (level > membership.level()).then(|| {
            self.proposed_at = Some(now);
            level
        })
    }

    /// What is known of the other members.
    pub fn findings(&self, now: Time, membership: &Membership, leader: Option<u64>) -> Findings {
        let is_behind =
            |id: &u64| self.supported_by(*id, now).max(membership.level()) < self.own.supports;
        let relayed = leader.and_then(|leader| self.heard.get(&leader));
        let relayed =
            relayed.into_iter().flat_map(|(_, status)| status.lost_writes.iter().copied());
        Findings {
            behind: membership.members().keys().copied().filter(is_behind).collect(),
            lost_writes: self
                .with_lost_writes()
                .chain(relayed)
                .filter(|id| *id != self.me)
                .collect(),
        }
    }

    /// A member that has fallen silent may have been downgraded, as far as its promise allows.
    fn supported_by(&self, member: u64, now: Time) -> Level {
        match self.heard.get(&member) {
            _ if member == self.me => self.own.supports,
            Some((at, status)) if now.since(*at) < STATUS_LIFETIME => status.supports,
            Some((_, status)) => status.promised,
            None => Level::FIRST,
        }
    }

    fn with_lost_writes(&self) -> impl Iterator<Item = u64> {
        self.heard.iter().filter(|(id, (_, it))| it.lost_writes.contains(id)).map(|(id, _)| *id)
    }
}
