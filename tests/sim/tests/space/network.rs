//! The simulated network, which loses, delays and duplicates frames. It handles frames of other generations as
//! `runtime/spaces/net/src/routes.rs` does.

use super::open::KEY;
use super::shell::Effect;
use super::snapshots;
use super::world::{Event, World};
use bytes::Bytes;
use synod_core::group::{Frame, generation_of, token};
use synod_core::member::{Delivery, Input};

/// The maximal delay of a duplicate, in microseconds.
const MAX_COPY_DELAY: u64 = 3_000_000;

impl World {
    pub(crate) fn machine_of(&self, peer: &Bytes) -> Option<u64> {
        self.machines.iter().find(|(_, machine)| machine.peer == *peer).map(|(&m, _)| m)
    }

    pub(crate) fn send_frame(&mut self, from: u64, peer: &Bytes, bytes: Bytes, urgent: bool) {
        let Some(to) = self.machine_of(peer) else { return };
        // Byte 19 is the frame's kind, after the array's head, the version and the token. Raft's frames may arrive
        // after a restart of either side. All others belong to a connection between two processes.
        let is_raft = bytes.get(19) == Some(&0);
        let boots =
            [from, to].map(|m| self.machines[&m].run.as_ref().map_or(0, |run| run.shell.boot));
        let boots = (!is_raft).then_some(boots);
        self.costs.add_frame(from, bytes.len());
        if is_raft {
            self.check_vote(from, &bytes);
        }
        let copies = 1 + u64::from(self.rng.below(1000) < self.duplicates);
        self.checker.count("duplicated frames", copies - 1);
        let mut delay = 0;
        for copy in 0..copies {
            let max_delay = match self.rng.below(1000) {
                0..20 if !self.is_calm() => 400_000,
                _ if urgent => 1_000,
                _ => 2_000,
            };
            // Half of the duplicates arrive right after the first, the others perhaps when another node leads.
            delay = match copy {
                0 => 200 + self.rng.below(max_delay),
                _ if self.rng.one_in(2) => delay + 1,
                _ => 200 + self.rng.below(MAX_COPY_DELAY),
            };
            if self.rng.below(1000) >= self.loss {
                let bytes = bytes.clone();
                self.plan(delay, Event::Deliver { from, to, boots, bytes });
            }
        }
    }

    /// Delivers a frame, unless one of the two processes has ended since.
    pub(crate) fn deliver(
        &mut self,
        (from, to): (u64, u64),
        boots: Option<[u64; 2]>,
        bytes: Bytes,
    ) {
        let peer = self.machines[&from].peer.clone();
        let is_its = |(m, boot): (u64, u64)| {
            self.machines[&m].run.as_ref().is_some_and(|run| run.shell.boot == boot)
        };
        let is_lost = boots.is_some_and(|[a, b]| !is_its((from, a)) || !is_its((to, b)));
        if is_lost || self.cuts.contains(&(from, to)) {
            return;
        }
        self.costs.add_frame(to, bytes.len());
        let Some(run) = &self.machines[&to].run else { return };
        let (now, me) = (run.generation(), run.shell.me.peer.clone());
        let sent = Frame::token(&bytes).expect("a frame of a member");
        let its = generation_of(&KEY, now, (&peer, &me), &sent).expect("of a generation near by");
        if its == now {
            return self.step(to, |run| run.shell.inputs.push_back(Input::Frame { peer, bytes }));
        }
        if its > now {
            let notice = Frame::Recovered { generation: its };
            let bytes = notice.encode(&token(&KEY, now, &peer, &me));
            self.checker.count("notices by a newer generation", 1);
            return self.step(to, |run| run.shell.inputs.push_back(Input::Frame { peer, bytes }));
        }
        self.checker.count("notices to an older generation", 1);
        let notice = Frame::Recovered { generation: now }.encode(&token(&KEY, its, &me, &peer));
        self.send_frame(to, &peer, notice, false);
    }

    pub(crate) fn deliver_snapshot(
        &mut self,
        (from, boot, delivery): (u64, u64, Delivery),
        to: u64,
        file: &[u8],
        frame: Bytes,
    ) {
        let peer = self.machines[&from].peer.clone();
        // A wrong state must not spread, or two wrong ones would be a majority.
        let is_wrong = self.machines[&from].is_wrong;
        let is_lost =
            is_wrong || self.rng.below(1000) < self.loss * 5 || self.cuts.contains(&(from, to));
        self.planned += 1;
        let (number, mut ok) = (self.planned, false);
        let is_current = self.machines[&to].run.as_ref().is_some_and(|run| {
            let sent = Frame::token(&frame).expect("a frame of a member");
            sent == token(&KEY, run.generation(), &peer, &run.shell.me.peer)
        });
        if !is_lost && is_current {
            self.step(to, |run| match snapshots::receive(&run.shell.disk, file, number) {
                Ok((file, meta)) => {
                    ok = true;
                    run.shell.inputs.push_back(Input::Snapshot { peer, file, meta, frame });
                }
                Err(e) => run.shell.effects.push(Effect::Note("offer lost", e)),
            });
        }
        let is_up = self.machines[&from].run.as_ref().is_some_and(|run| run.shell.boot == boot);
        if is_up {
            let input = delivery.ended(ok);
            self.step(from, |run| run.shell.inputs.push_back(input));
        }
    }
}
