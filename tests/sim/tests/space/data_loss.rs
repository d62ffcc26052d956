//! Members whose disks lose synced data, because a log is lost, damaged or replaced by an old copy. Such a member does
//! not vote any more, and is admitted again under another id, as in `runtime/server/node/src/joining/rejoining.rs`.

use super::clients::Requester;
use super::node::Running;
use super::world::{CALM, Event, World};
use bytes::Bytes;
use std::path::{Path, PathBuf};
use std::time::Duration;
use synod_core::command::{Admit, Command};
use synod_core::group::Frame;
use synod_core::log::disk::Disk as _;
use synod_core::order::Role;
use synod_sim::disk::SimDisk;
use synod_term::cbor::Reader;

/// The file that marks a log as having lost entries.
pub(crate) const SHORTENED: &str = "shortened";
/// How long there are no other faults after an old copy is restored. Until it is detected, it can cast a second vote.
const TRUCE: Duration = Duration::from_secs(5);
/// How long an election takes at most without faults.
const ELECTION_TIME: Duration = Duration::from_secs(3);
/// No data is lost in this last part of the time in which faults happen.
const MARGIN: Duration = Duration::from_secs(3);

/// Raft's message types on the wire.
const VOTE_REQUEST: u64 = 4;
const VOTE_RESPONSE: u64 = 5;

/// Returns the vote in a message: the voter, the term and the candidate.
pub(crate) fn vote_of(frame: &Bytes) -> Option<(u64, u64, u64)> {
    let Ok(Frame::Raft(message)) = Frame::decode(frame) else { return None };
    let mut r = Reader::new(&message);
    r.array_of(6).ok()?;
    r.uint().ok()?;
    let _group: [u8; 32] = r.fixed().ok()?;
    r.uint().ok()?;
    let (from, to) = (r.uint().ok()?, r.uint().ok()?);
    r.array().ok()?;
    match (r.uint().ok()?, r.uint().ok()?) {
        (VOTE_REQUEST, term) => Some((from, term, from)),
        (VOTE_RESPONSE, term) => {
            let _commit = (r.uint().ok()?, r.uint().ok()?);
            let is_rejected = r.bool().ok()?;
            (!is_rejected).then_some((from, term, to))
        }
        _ => None,
    }
}

impl World {
    /// Copies the disks of the voters, or makes one of them lose data.
    pub(crate) fn lose_data(&mut self) {
        let fit: Vec<u64> =
            self.machines.keys().copied().filter(|m| self.may_lose_data(*m)).collect();
        if fit.is_empty() {
            return;
        }
        let m = fit[self.rng.below(fit.len() as u64) as usize];
        if self.rng.one_in(2) {
            for m in fit {
                let machine = self.machines.get_mut(&m).expect("it is there");
                let member = machine.me.as_ref().map_or(0, |me| me.member);
                if machine.copy.as_ref().is_none_or(|(of, _)| *of != member) {
                    machine.copy = Some((member, machine.disk.copy()));
                }
            }
            return;
        }
        let all_run = self.machines.values().all(|machine| machine.run.is_some());
        if !all_run || self.now + MARGIN > CALM || !self.may_lose_a_voter() {
            return;
        }
        let is_copied = fit.iter().any(|m| self.old_copy(*m).is_some());
        match self.rng.below(5) {
            0..3 if is_copied => {
                // Wait until there is no election, in which the restored node could vote a second time.
                (self.truce, self.loss) = (self.now + ELECTION_TIME + TRUCE, 0);
                for (a, b) in std::mem::take(&mut self.cuts) {
                    self.heal(a, b);
                }
                self.plan(ELECTION_TIME.as_micros() as u64, Event::Restore);
            }
            0..4 => self.damage(m),
            _ => self.lose_log(m),
        }
    }

    /// Restores a follower's disk from an old copy.
    pub(crate) fn restore(&mut self) {
        let mut fit = self.machines.keys().copied().filter(|m| self.may_lose_data(*m));
        let copied = fit.find_map(|m| Some((m, self.old_copy(m)?)));
        let all_run = self.machines.values().all(|machine| machine.run.is_some());
        match copied.filter(|_| all_run) {
            Some((m, copy)) => self.restore_copy(m, copy),
            None => self.truce = self.now,
        }
    }

    /// Whether a machine is one of three voters or more, and knows a leader.
    fn may_lose_data(&self, m: u64) -> bool {
        let Some(run) = &self.machines[&m].run else { return false };
        let members = run.order().members();
        let votes = members.voters.contains(&run.shell.me.member) && members.voters.len() >= 3;
        votes
            && !members.is_joint()
            && run.shell.shortened.is_none()
            && run.shell.leader.2.is_some()
    }

    /// Returns an old copy of a member's disk, if the member follows a leader.
    fn old_copy(&self, m: u64) -> Option<SimDisk> {
        let (machine, run) = (&self.machines[&m], self.machines[&m].run.as_ref()?);
        let (of, copy) = machine.copy.as_ref()?;
        let leads = |other: &&Running| {
            run.shell.leader.2 == Some(other.shell.me.member) && other.role() == Role::Leader
        };
        let mut others = self.machines.values().filter_map(|other| other.run.as_ref());
        let follows = run.shell.leader.0 == Role::Follower && others.any(|other| leads(&other));
        (follows && *of == run.shell.me.member).then(|| copy.clone())
    }

    fn restore_copy(&mut self, m: u64, copy: SimDisk) {
        self.checker.count("old copies", 1);
        (self.loss, self.truce) = (0, self.now + TRUCE);
        for machine in self.machines.values_mut() {
            (machine.fails_in_write, machine.is_slow) = (false, false);
            machine.disk.set_budget(u64::MAX);
        }
        self.crash(m, "its folder is restored from an old copy");
        (self.wiped, self.restored) = (Some(m), Some(m));
        self.plan(100_000, Event::Restart(m));
        let machine = self.machines.get_mut(&m).expect("it is there");
        (machine.disk, machine.copy) = (copy, None);
    }

    /// Ends the time without other faults. If the old copy was not detected by now, it lacks nothing.
    pub(crate) fn end_truce(&mut self) {
        let Some(m) = self.restored.take() else { return };
        if !self.machines[&m].is_rejoining && self.wiped == Some(m) {
            self.wiped = None;
        }
    }

    fn segments(&self, m: u64) -> (SimDisk, Vec<PathBuf>) {
        let disk = self.machines[&m].disk.clone();
        let names = disk.list(Path::new("log")).unwrap_or_default();
        (disk, names.into_iter().map(|name| Path::new("log").join(name)).collect())
    }

    /// Flips a bit of a log, with records after it.
    fn damage(&mut self, m: u64) {
        self.crash(m, "its log is damaged");
        let (disk, segments) = self.segments(m);
        let Some(first) = segments.first() else { return self.lose_log(m) };
        let long = disk.contents(first).map_or(0, |bytes| bytes.len());
        if segments.len() < 2 || long < 200 {
            return self.lose_log(m);
        }
        disk.flip(first, long / 2, 1 << self.rng.below(8));
        self.checker.count("damaged logs", 1);
        self.mark_data_lost(m);
    }

    fn lose_log(&mut self, m: u64) {
        self.crash(m, "its log is lost");
        let (disk, segments) = self.segments(m);
        for segment in segments {
            disk.remove(&segment).expect("it was there");
        }
        disk.sync_dir(Path::new("log")).expect("it is there");
        self.checker.count("lost logs", 1);
        self.mark_data_lost(m);
    }

    fn mark_data_lost(&mut self, m: u64) {
        self.wiped = Some(m);
        self.machines.get_mut(&m).expect("it is there").has_lost_data = true;
    }

    /// Lets a node rejoin under another id, after it has learned that its log lacks entries.
    pub(crate) fn begin_rejoining(&mut self, m: u64) {
        let machine = self.machines.get_mut(&m).expect("it is there");
        if std::mem::replace(&mut machine.is_rejoining, true) {
            return;
        }
        machine.nonce += 1;
        self.wiped = Some(m);
        self.last_loss = self.now;
        self.plan(100_000, Event::Rejoin(m));
    }

    pub(crate) fn rejoin(&mut self, m: u64) {
        let machine = &self.machines[&m];
        if !machine.is_rejoining {
            return;
        }
        let (peer, nonce) = (machine.peer.clone(), [machine.nonce; 16]);
        let again = 300_000 + self.rng.below(500_000);
        let Some(at) = self.some_running().filter(|at| *at != m) else {
            return self.plan(again, Event::Rejoin(m));
        };
        let run = self.machines[&at].run.as_ref().expect("it runs");
        if run.shell.removed.is_none() && run.membership().of_peer(&peer).is_none() {
            let is_known = run.membership().removed_peer(&peer).is_some();
            if is_known {
                // It was removed, and can only join with a ticket.
                self.machines.get_mut(&m).expect("it is there").is_rejoining = false;
                return self.lose_disk(m);
            }
            return self.plan(again, Event::Rejoin(m));
        }
        let (node, after) = (format!("node {m}"), run.state().index());
        let admit = Command::Admit(Admit { peer, node, nonce, ticket: None, after });
        let request = self.request(at, Requester::Join(m));
        self.note(|| format!("node {m} asks node {at} to admit it again"));
        self.propose(at, admit.encode(), request);
    }

    /// Replaces the disk of a node that was admitted again.
    pub(crate) fn replace_disk(&mut self, m: u64) {
        self.checker.count("rejoined", 1);
        let disk = SimDisk::new(self.rng.number());
        let machine = self.machines.get_mut(&m).expect("it is there");
        (machine.run, machine.disk, machine.copy) = (None, disk, None);
        (machine.is_rejoining, machine.has_lost_data, machine.is_wrong) = (false, false, false);
        self.end_requests_to(m);
        self.update_links(m);
    }

    /// Checks that no member votes twice in a term, or after it has learned that it lost data.
    pub(crate) fn check_vote(&mut self, m: u64, frame: &Bytes) {
        let Some((whose, term, who)) = vote_of(frame) else { return };
        let Some(run) = &self.machines[&m].run else { return };
        assert_eq!(
            run.shell.shortened, None,
            "node {m} has lost data, and votes for {who} in {term}"
        );
        self.checker.branch(run.generation()).voted(whose, term, who);
    }
}
