//! Random faults and random changes of the membership.

use super::clients::Requester;
use super::data_loss::SHORTENED;
use super::node::Running;
use super::open::{FOUNDER, open};
use super::shell::{Completion, Me};
use super::world::{Event, Machine, Scenario, World};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::time::Duration;
use synod_core::apply::{MemberRole, Outcome, Refusal};
use synod_core::command::{Admit, Command, IssueTicket};
use synod_core::group::LeaderRequest;
use synod_core::log::disk::Disk as _;
use synod_core::member::Input;
use synod_core::retention::Retention;
use synod_sim::disk::SimDisk;

/// The ticket with which nodes join.
const TICKET: [u8; 32] = [3; 32];
/// A template for the hashes of other tickets.
const OTHER_TICKET: [u8; 32] = [4; 32];
const MAX_MACHINES: u64 = 7;
/// The minimal time between two losses of a voter, in which the membership is adjusted.
const LOSS_INTERVAL: Duration = Duration::from_secs(4);
/// How many voters there are at most by request.
const MAX_VOTERS: usize = 5;

impl World {
    /// Starts the founder. Others join soon.
    pub(crate) fn found(&mut self) {
        self.add_machine(1);
        let peer = self.machines[&1].peer.clone();
        let me =
            Me { member: FOUNDER, peer: peer.clone(), generation: 0, contacts: BTreeMap::new() };
        self.machines.get_mut(&1).expect("it is there").me = Some(me);
        self.start_node(1);
        let admit =
            Admit { peer, node: "node 1".to_owned(), nonce: [0; 16], ticket: None, after: 0 };
        let issue = IssueTicket { hash: TICKET, until: u64::MAX, uses: 1000, is_restricted: false };
        for command in [Command::Admit(admit), Command::IssueTicket(issue)] {
            self.propose_as_admin(1, command.encode());
        }
        for m in 2..=3 + self.rng.below(2) {
            self.add_machine(m);
            let pause = 100_000 + self.rng.below(300_000);
            self.plan(pause, Event::Join(m));
        }
    }

    pub(crate) fn add_machine(&mut self, m: u64) {
        let machine = Machine {
            peer: Bytes::from(format!("peer {m}")),
            disk: SimDisk::new(self.rng.number()),
            me: None,
            run: None,
            started: self.now,
            rate: 950 + self.rng.below(101),
            skew: self.rng.below(60_000_000),
            nonce: 0,
            fails_in_write: false,
            is_slow: false,
            copy: None,
            is_wrong: false,
            has_lost_data: false,
            is_rejoining: false,
            is_away: false,
        };
        self.machines.insert(m, machine);
    }

    /// Proposes a command whose result no client waits for.
    pub(crate) fn propose_as_admin(&mut self, m: u64, command: Bytes) {
        let request = self.request(m, Requester::Nobody);
        self.propose(m, command, request);
    }

    // Joining.

    pub(crate) fn join(&mut self, m: u64) {
        let machine = &self.machines[&m];
        if machine.me.is_some() {
            return;
        }
        let (peer, nonce) = (machine.peer.clone(), [machine.nonce; 16]);
        let again = 500_000 + self.rng.below(500_000);
        let Some(at) = self.some_running() else { return self.plan(again, Event::Join(m)) };
        let run = self.machines[&at].run.as_ref().expect("it runs");
        if !run.membership().tickets().contains_key(&TICKET) {
            self.issue_ticket(at);
            return self.plan(again, Event::Join(m));
        }
        let (node, after) = (format!("node {m}"), run.state().index());
        let admit = Command::Admit(Admit { peer, node, nonce, ticket: Some(TICKET), after });
        let request = self.request(at, Requester::Join(m));
        self.note(|| format!("node {m} asks node {at} to be admitted"));
        self.membership_commands.push(admit.encode());
        self.propose(at, admit.encode(), request);
    }

    /// Handles the completion of a request to admit node `m`.
    pub(crate) fn complete_join(&mut self, m: u64, at: u64, completion: &Completion) {
        let pause = 200_000 + self.rng.below(1_000_000);
        match completion {
            Completion::Applied(Outcome::Committed(_)) => {}
            // It was admitted without receiving the reply, and removed since.
            Completion::Applied(Outcome::Refused(_, Refusal::Removed)) => {
                self.machines.get_mut(&m).expect("it is there").nonce += 1;
                return self.plan(pause, self.next_join(m));
            }
            _ => return self.plan(pause, self.next_join(m)),
        }
        let machine = &self.machines[&m];
        let Some(run) = &self.machines[&at].run else {
            return self.plan(pause, self.next_join(m));
        };
        let joined = run.membership().joined(&machine.peer, &[machine.nonce; 16]);
        let Some((member, _)) = joined else {
            // It has been removed since.
            self.machines.get_mut(&m).expect("it is there").nonce += 1;
            return self.plan(pause, self.next_join(m));
        };
        let members = run.membership().members();
        let contacts = members.iter().map(|(&id, member)| (id, member.peer.clone())).collect();
        let (peer, generation) = (machine.peer.clone(), run.generation());
        let me = Me { member, peer, generation, contacts };
        self.note(|| format!("node {m} is member {member}"));
        self.checker.count("joins", 1);
        if self.machines[&m].is_rejoining {
            self.replace_disk(m);
        }
        self.machines.get_mut(&m).expect("it is there").me = Some(me);
        if self.wiped == Some(m) {
            self.wiped = None;
        }
        self.start_node(m);
    }

    fn next_join(&self, m: u64) -> Event {
        if self.machines[&m].is_rejoining { Event::Rejoin(m) } else { Event::Join(m) }
    }

    // Processes.

    pub(crate) fn start_node(&mut self, m: u64) {
        self.boots += 1;
        let (boot, now) = (self.boots, self.now);
        let retention = match self.rng.one_in(4) {
            true => Retention::Everything,
            false => Retention::Bytes(self.rng.below(6_000)),
        };
        // Power may fail while the node reads its log.
        let is_to_fail = !self.is_calm() && boot > 4 && self.rng.one_in(8);
        let operations = self.rng.below(12);
        let Some(machine) = self.machines.get_mut(&m) else { return };
        let is_to_start = machine.run.is_none() && !machine.is_away;
        let (Some(me), true) = (machine.me.clone(), is_to_start) else { return };
        machine.disk.set_budget(u64::MAX);
        if is_to_fail {
            machine.disk.crash_after(machine.disk.operations() + operations);
        }
        machine.started = now;
        match open(machine.disk.clone(), me, boot, machine.is_wrong) {
            Ok(mut run) => {
                let branch = self.checker.branch(run.generation());
                run.shell.is_corrupt = machine.is_wrong && !branch.is_right(run.state());
                machine.is_wrong = run.shell.is_corrupt;
                run.shell.retention = retention;
                machine.run = Some(run);
            }
            Err(e) if machine.has_lost_data || machine.disk.contents(SHORTENED).is_some() => {
                self.note(|| format!("node {m} does not start: {e}"));
                return self.begin_rejoining(m);
            }
            Err(e) => {
                assert!(machine.disk.free_space().is_err(), "node {m} cannot be started: {e}");
                machine.disk = machine.disk.lose_power();
                self.checker.count("crashes in recovery", 1);
                return self.plan(100_000, Event::Restart(m));
            }
        }
        self.note(|| format!("node {m} starts, for the {boot}th"));
        self.update_links(m);
        self.step(m, Running::start);
    }

    pub(crate) fn crash(&mut self, m: u64, why: &str) {
        let is_kill = self.rng.one_in(3);
        let machine = self.machines.get_mut(&m).expect("it is there");
        if machine.run.take().is_none() {
            return;
        }
        let has_power = machine.disk.free_space().is_ok();
        machine.disk =
            if is_kill && has_power { machine.disk.kill() } else { machine.disk.lose_power() };
        machine.fails_in_write = false;
        self.note(|| format!("node {m} crashes: {why}"));
        self.checker.count("crashes", 1);
        self.end_requests_to(m);
        self.update_links(m);
        let max_pause = if self.rng.one_in(4) { 5_000_000 } else { 800_000 };
        let pause = 50_000 + self.rng.below(max_pause);
        let pause = if self.is_calm() { 50_000 } else { pause };
        self.plan(pause, Event::Restart(m));
    }

    /// Makes a node and the others notice soon whether they are connected.
    pub(crate) fn update_links(&mut self, m: u64) {
        let others: Vec<u64> = self.machines.keys().copied().filter(|&other| other != m).collect();
        for other in others {
            let (soon, late) = (self.rng.below(300_000), self.rng.below(300_000));
            self.plan(soon, Event::Link(other, m));
            self.plan(late, Event::Link(m, other));
        }
    }

    pub(crate) fn heal(&mut self, a: u64, b: u64) {
        self.cuts.remove(&(a, b));
        for (m, other) in [(a, b), (b, a)] {
            let pause = self.rng.below(200_000);
            self.plan(pause, Event::Link(m, other));
        }
    }

    fn cut(&mut self, a: u64, b: u64, micros: u64) {
        if a == b || !self.cuts.insert((a, b)) {
            return;
        }
        self.plan(micros, Event::Heal(a, b));
        // Half of the time the nodes do not notice.
        if self.rng.one_in(2) {
            let pause = self.rng.below(1_000_000);
            self.plan(pause, Event::Link(a, b));
            self.plan(pause, Event::Link(b, a));
        }
    }

    // Faults.

    pub(crate) fn fault(&mut self) {
        let Some(m) = self.any_running() else { return };
        let scenario = self.scenario;
        match scenario {
            Scenario::LostMajority if self.rng.one_in(12) => return self.lose_majority(),
            Scenario::Corruption if self.rng.one_in(10) => return self.corrupt_one(),
            Scenario::DataLoss if self.rng.one_in(6) => return self.lose_data(),
            _ => {}
        }
        match self.rng.below(100) {
            0..14 => self.crash(m, "by chance"),
            14..24 => self.machines.get_mut(&m).expect("it is there").fails_in_write = true,
            24..38 => self.partition(),
            38..46 => {
                let Some(other) = self.any_running() else { return };
                let micros = 300_000 + self.rng.below(3_000_000);
                self.checker.count("one-way cuts", 1);
                self.cut(m, other, micros);
            }
            46..52 => {
                let machine = self.machines.get_mut(&m).expect("it is there");
                machine.is_slow = !machine.is_slow;
            }
            52..56 => {
                // A disk that is already limited stays so.
                let room = self.rng.below(600);
                let Ok(free @ 0x1_0000_0000..) = self.machines[&m].disk.free_space() else {
                    return;
                };
                let used = u64::MAX - free;
                self.machines[&m].disk.set_budget(used + room);
                let pause = 200_000 + self.rng.below(2_000_000);
                self.plan(pause, Event::MakeRoom(m));
            }
            56..58 => self.isolate(m),
            58..64 => {
                self.loss = if self.rng.one_in(2) { 0 } else { self.rng.below(150) };
                self.duplicates = self.rng.below(100);
            }
            64..68 => self.repeat_membership_command(m),
            68..72 => self.step(m, |run| {
                run.take_snapshot();
            }),
            _ => self.change_members(m),
        }
    }

    fn partition(&mut self) {
        let micros = 500_000 + self.rng.below(4_000_000);
        let all: Vec<u64> = self.machines.keys().copied().collect();
        let side: Vec<bool> = all.iter().map(|_| self.rng.one_in(2)).collect();
        self.note(|| format!("the network is partitioned: {all:?} {side:?}"));
        self.checker.count("partitions", 1);
        for (i, &a) in all.iter().enumerate() {
            for (j, &b) in all.iter().enumerate() {
                if side[i] != side[j] {
                    self.cut(a, b, micros);
                }
            }
        }
    }

    /// Cuts one node off for longer than a proposal's timeout.
    fn isolate(&mut self, m: u64) {
        self.note(|| format!("node {m} is isolated"));
        self.checker.count("isolations", 1);
        let others: Vec<u64> = self.machines.keys().copied().filter(|&other| other != m).collect();
        for other in others {
            self.cut(m, other, 12_000_000);
            self.cut(other, m, 12_000_000);
        }
    }

    /// Makes a random change that people may make to the members or tickets.
    fn change_members(&mut self, m: u64) {
        let run = self.machines[&m].run.as_ref().expect("it runs");
        let members = run.membership().members();
        let of = |part| members.iter().filter(move |(_, member)| member.part == part);
        let voters: Vec<u64> = of(MemberRole::Voter).map(|(&id, _)| id).collect();
        let learners: Vec<u64> = of(MemberRole::Learner).map(|(&id, _)| id).collect();
        let some = |of: &[u64], n: u64| of.get(n as usize % of.len().max(1)).copied();
        let n = self.rng.number() % 1000;
        let ask = match self.rng.below(10) {
            0..3 => some(&voters, n).map(LeaderRequest::Transfer),
            3..5 if voters.len() < MAX_VOTERS => some(&learners, n).map(LeaderRequest::Promote),
            5 if voters.len() > 2 && self.may_lose_a_voter() => {
                let ask =
                    if self.rng.one_in(3) { LeaderRequest::Demote } else { LeaderRequest::Remove };
                some(&voters, n).map(ask)
            }
            6 => some(&learners, n).map(LeaderRequest::Remove),
            7 => return self.change_tickets(m),
            8 => return self.add_machine_or_return(),
            9 => return self.wipe_voter(m, &voters),
            _ => None,
        };
        if let Some(ask) = ask {
            self.note(|| format!("node {m} is asked to {ask:?}"));
            self.checker.count("membership requests", 1);
            self.step(m, |run| run.shell.inputs.push_back(Input::LeaderRequest(ask, ())));
        }
    }

    fn change_tickets(&mut self, m: u64) {
        let after = self.machines[&m].run.as_ref().map_or(0, |run| run.state().index());
        let command = match self.rng.one_in(2) {
            // All tickets, including the one with which nodes join.
            true => Command::RevokeTickets { hashes: Vec::new(), after },
            false => {
                self.last_ticket += 1;
                let mut hash = OTHER_TICKET;
                hash[..8].copy_from_slice(&self.last_ticket.to_le_bytes());
                Command::IssueTicket(IssueTicket {
                    hash,
                    until: u64::MAX,
                    uses: 3,
                    is_restricted: false,
                })
            }
        };
        self.membership_commands.push(command.encode());
        self.propose_as_admin(m, command.encode());
    }

    /// Issues the ticket with which nodes join again after it was revoked. It expires at another time, so that the
    /// command is not a copy of an earlier one.
    fn issue_ticket(&mut self, m: u64) {
        self.last_ticket += 1;
        let until = u64::MAX - self.last_ticket;
        let issue = Command::IssueTicket(IssueTicket {
            hash: TICKET,
            until,
            uses: 1000,
            is_restricted: false,
        });
        self.propose_as_admin(m, issue.encode());
    }

    /// Proposes an earlier command about members or tickets again.
    fn repeat_membership_command(&mut self, m: u64) {
        if self.membership_commands.is_empty() {
            return;
        }
        // Preferably one that would admit a removed member.
        let run = self.machines[&m].run.as_ref();
        let is_of_removed = |bytes: &&Bytes| match (Command::decode(bytes), run) {
            (Ok(Command::Admit(admit)), Some(run)) => {
                run.membership().joined(&admit.peer, &admit.nonce).is_none()
            }
            _ => false,
        };
        let all: Vec<&Bytes> = self.membership_commands.iter().collect();
        let removed: Vec<&Bytes> = all.iter().copied().filter(is_of_removed).collect();
        let from = if removed.is_empty() { all } else { removed };
        let command = from[self.rng.below(from.len() as u64) as usize].clone();
        self.checker.count("late copies about members", 1);
        self.propose_as_admin(m, command);
    }

    /// Lets a removed machine join again without its old disk, or adds another one.
    fn add_machine_or_return(&mut self) {
        if let Some(m) = self.machines.keys().copied().find(|&m| self.is_removed(m)) {
            self.checker.count("returns", 1);
            return self.lose_disk(m);
        }
        let next = self.machines.len() as u64 + 1;
        if next <= MAX_MACHINES {
            self.add_machine(next);
            self.plan(1_000, Event::Join(next));
        }
    }

    /// Whether a machine's member was removed, and all nodes know.
    fn is_removed(&self, m: u64) -> bool {
        let Some(me) = &self.machines[&m].me else { return false };
        if self.scenario == Scenario::LostMajority && !self.knows_its_removal(m) {
            // It may go on alone in another generation, unknown to the others.
            return false;
        }
        let others = self.machines.iter().filter(|(other, machine)| {
            **other != m && machine.me.is_some() && !self.knows_its_removal(**other)
        });
        let mut others = others.map(|(_, machine)| machine);
        others.all(|machine| {
            machine.run.as_ref().is_some_and(|run| {
                let known = run.membership();
                known.last_id() >= me.member
                    && !known.members().contains_key(&me.member)
                    && !run.order().members().contains(me.member)
            })
        })
    }

    /// Whether a running node has applied its own removal.
    fn knows_its_removal(&self, m: u64) -> bool {
        self.machines[&m].run.as_ref().is_some_and(|run| {
            let known = run.membership();
            known.last_id() >= run.shell.me.member
                && !known.members().contains_key(&run.shell.me.member)
        })
    }

    /// Whether the last lost voter has been replaced. If one of three voters lost its disk and another one was removed,
    /// two would remain, one of them unreachable.
    pub(crate) fn may_lose_a_voter(&mut self) -> bool {
        // If a state is wrong, the two remaining voters could not agree.
        let is_wrong = self.machines.values().any(|machine| machine.is_wrong);
        if is_wrong
            || self.has_lost_majority
            || self.wiped.is_some()
            || self.now.since(self.last_loss) < LOSS_INTERVAL
        {
            return false;
        }
        self.last_loss = self.now;
        true
    }

    /// Makes one of three voters or more lose its disk. It joins as another member.
    fn wipe_voter(&mut self, seen_by: u64, voters: &[u64]) {
        let id_of = |m: &u64| self.machines[m].me.as_ref().map(|me| me.member);
        let others = self.machines.keys().copied().filter(|m| *m != seen_by);
        let its: Vec<u64> =
            others.filter(|m| id_of(m).is_some_and(|id| voters.contains(&id))).collect();
        let all_run = self.machines.values().all(|machine| machine.run.is_some());
        let seen = self.machines[&seen_by].run.as_ref();
        let raft = seen.map_or(0, |run| run.order().members().voters.len());
        let is_leader =
            seen.is_some_and(|run| run.shell.leader.0 == synod_core::order::Role::Leader);
        if its.is_empty() || !all_run || raft < 3 || !is_leader || !self.may_lose_a_voter() {
            return;
        }
        let m = its[self.rng.below(its.len() as u64) as usize];
        self.wiped = Some(m);
        self.checker.count("lost disks", 1);
        self.lose_disk(m);
    }

    pub(crate) fn lose_disk(&mut self, m: u64) {
        self.note(|| format!("node {m} loses its disk"));
        let disk = SimDisk::new(self.rng.number());
        let machine = self.machines.get_mut(&m).expect("it is there");
        (machine.run, machine.me, machine.disk) = (None, None, disk);
        (machine.copy, machine.has_lost_data, machine.is_rejoining) = (None, false, false);
        machine.is_wrong = false;
        machine.nonce += 1;
        self.end_requests_to(m);
        self.update_links(m);
        self.plan(300_000, Event::Join(m));
    }

    /// Ends all faults.
    pub(crate) fn end_faults(&mut self) {
        self.note(|| "calm".to_owned());
        (self.loss, self.duplicates) = (0, 0);
        for (a, b) in std::mem::take(&mut self.cuts) {
            self.heal(a, b);
        }
        let all: Vec<u64> = self.machines.keys().copied().collect();
        for m in all {
            let machine = self.machines.get_mut(&m).expect("it is there");
            (machine.fails_in_write, machine.is_slow) = (false, false);
            machine.disk.set_budget(u64::MAX);
            machine.is_away = false;
            self.update_links(m);
            self.start_node(m);
        }
    }
}
