//! Random client requests and faults in a simulated group.

use super::member::{Member, Tear};
use super::sim::{Event, Sim};
use crate::order::*;

impl Sim {
    pub(super) fn client(&mut self) {
        let id = self.random_leader();
        match self.rng.below(100) {
            0..70 => {
                for _ in 0..=self.rng.below(8) {
                    self.propose(id);
                }
                self.settle(id);
            }
            70..85 => {
                self.requests += 1;
                let (request_id, id) = (self.requests, self.random_member());
                if self.members[&id].order.is_some() {
                    self.checker.read(request_id);
                    self.handle(id, Input::ReadIndex { request_id });
                }
            }
            85..92 => {
                let id = self.random_member();
                self.compact(id);
            }
            92..94 => {
                let to = self.random_member();
                self.handle(id, Input::Transfer { to });
            }
            _ if self.changing => self.change_members(id),
            _ => {}
        }
    }

    fn propose(&mut self, id: u64) {
        self.requests += 1;
        let data = format!("{}{}", self.requests, "x".repeat(self.rng.below(200) as usize));
        let (now, request_id, data) = (self.now, self.requests, Bytes::from(data));
        if self.members[&id].order.is_some() {
            self.checker.proposed(request_id, &data);
            self.member(id).handle(now, Input::Propose { request_id, data });
        }
    }

    pub(super) fn compact(&mut self, id: u64) {
        let (now, keep) = (self.now, self.rng.below(20));
        let member = self.member(id);
        let first = member.committed.index.saturating_sub(keep) + 1;
        // A received snapshot would replace one taken now.
        let installing = member.writes.iter().any(|write| write.snapshot.is_some());
        if !installing && member.committed.index > 0 && first > member.disk.before.index {
            member.compact(now, first);
            self.settle(id);
        }
    }

    /// Adds, promotes, demotes or removes one or two members. The group keeps two to five voters.
    fn change_members(&mut self, id: u64) {
        let Some(order) = &self.members[&id].order else {
            return;
        };
        let members = order.members().clone();
        let mut changes = Vec::new();
        for _ in 0..=self.rng.below(2) {
            let voters: Vec<_> = members.voters.iter().copied().collect();
            let learners: Vec<_> = members.learners.iter().copied().collect();
            let voter = voters[self.rng.below(voters.len() as u64) as usize];
            match self.rng.below(4) {
                0 if self.members.len() < 9 && learners.len() < 2 => {
                    let new = self.members.len() as u64 + 1;
                    self.join(new);
                    self.settle(new);
                    changes.push(MemberChange::Learner(new));
                }
                1 if !learners.is_empty() && voters.len() < 5 => {
                    changes.push(MemberChange::Voter(learners[0]));
                }
                2 if voters.len() > 2 => changes.push(MemberChange::Learner(voter)),
                3 if voters.len() > 2 => changes.push(MemberChange::Remove(voter)),
                _ => {}
            }
        }
        changes.dedup_by_key(|change| change.id());
        if !changes.is_empty() {
            self.requests += 1;
            let (request_id, context) = (self.requests, Bytes::new());
            self.handle(id, Input::ChangeMembers { request_id, changes, context });
        }
    }

    pub(super) fn fault(&mut self) {
        let id = self.random_member();
        match self.rng.below(10) {
            0 => self.crash(id),
            1..3 => drop(self.crashing.insert(id)),
            3..5 => self.restart(id),
            5..7 => {
                let ids: Vec<_> = self.members.keys().copied().collect();
                self.sides = vec![ids.into_iter().filter(|_| self.rng.chance(500)).collect()];
            }
            7 => self.sides.clear(),
            8 => (self.loss, self.duplication) = (self.rng.below(300), self.rng.below(200)),
            _ => (self.loss, self.duplication) = (0, 0),
        }
    }

    /// Crashes a member. Mostly it restarts soon, so that others still refer to the data that it lost.
    pub(super) fn crash(&mut self, id: u64) {
        if self.members[&id].order.is_none() {
            return;
        }
        if self.rng.chance(700) {
            let pause = self.rng.below(20_000);
            self.schedule(pause, Event::Restart(id));
        }
        let (writes, entries) = (self.rng.below(3) as usize, self.rng.below(3) as usize);
        let tear = Tear { entries, hard_state: self.rng.chance(500) };
        self.member(id).crash(writes, tear);
        self.scheduled.retain(|(member, _)| *member != id);
        self.events.retain(|_, event| {
            !matches!(event, Event::Applied(e) | Event::Compact(e) | Event::Disk(e)
                | Event::Fetched(e) | Event::Tick(e) if *e == id)
        });
    }

    pub(super) fn restart(&mut self, id: u64) {
        let now = self.now;
        if self.members[&id].order.is_none() {
            self.member(id).start(now);
            let member = &self.members[&id];
            let last = member.order.as_ref().map_or(0, |order| order.last().index);
            self.checker.started(id, member.committed.index, last);
            self.settle(id);
        }
    }

    pub(super) fn recover_all(&mut self) {
        (self.loss, self.duplication) = (0, 0);
        self.sides.clear();
        self.crashing.clear();
        let ids: Vec<_> = self.members.keys().copied().collect();
        ids.into_iter().for_each(|id| self.restart(id));
    }

    fn random_member(&mut self) -> u64 {
        let at = self.rng.below(self.members.len() as u64) as usize;
        *self.members.keys().nth(at).unwrap()
    }

    /// Returns a member, mostly one that leads.
    fn random_leader(&mut self) -> u64 {
        let leads = |m: &Member| m.order.as_ref().is_some_and(|o| o.role() == Role::Leader);
        let leaders: Vec<_> =
            self.members.iter().filter(|(_, m)| leads(m)).map(|(id, _)| *id).collect();
        if leaders.is_empty() || self.rng.chance(50) {
            return self.random_member();
        }
        leaders[self.rng.below(leaders.len() as u64) as usize]
    }
}

/// SplitMix64 (Steele, Lea and Flood 2014).
pub(super) struct Rng(pub(super) u64);

impl Rng {
    pub(super) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let n = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let n = (n ^ (n >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        n ^ (n >> 31)
    }

    pub(super) fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound.max(1)
    }

    pub(super) fn chance(&mut self, per_mille: u64) -> bool {
        self.below(1_000) < per_mille
    }
}
