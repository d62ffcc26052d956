//! Observers: nodes that follow a space without being members, as a state machine without I/O.
//!
//! An observer accepts a head if a voter has signed it. It knows the voters from the log that it has applied, or,
//! before that has reached its [`Anchor`], from the anchor. It writes and applies only entries that lead to an accepted
//! head by the hash chain. It fetches missing entries from one peer at a time, other observers first. Peers that cannot
//! help are not asked again for a short time, those that send something invalid for a long time.

mod anchor_check;
mod gossip_key;
mod roll;
mod serve;
mod sources;
#[cfg(test)]
mod tests;
mod types;
mod wire;

pub use gossip_key::GossipKey;
pub use roll::Roll;
pub use serve::{Found, Heads, Places};
pub use types::{
    Action, Anchor, Context, Counts, Fetched, Input, IsSigned, Memory, Status, Trouble,
};
pub use wire::{
    Answer, MAX_ANNOUNCED, MAX_ANNOUNCED_BYTES, MAX_ANSWER_BYTES, MAX_REQUEST_BYTES, Piece,
    Request, observers_key, proof,
};

use super::head::{Head, Place};
use crate::apply::MemberRole;
use crate::log::Position;
use crate::order::EntryKind;
use crate::time::Time;
use anchor_check::AnchorCheck;
use bytes::Bytes;
use serve::extend_chain;
use sources::Sources;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// The maximum number of pieces that wait for the entries before them.
const MAX_WAITING: usize = 64;
/// The maximum size of their entries, in bytes.
const MAX_WAITING_BYTES: usize = 1 << 20;
/// The size of entries that are written and not applied, in bytes, above which no more are accepted.
const MAX_UNAPPLIED_BYTES: usize = 16 << 20;
/// How long to wait for gossip to deliver missing entries before they are fetched.
const GOSSIP_DELAY: Duration = Duration::from_millis(20);
/// How long no head has arrived when a voter is asked.
const HEAD_TIMEOUT: Duration = Duration::from_secs(2);
/// How often to check whether there is a peer to ask.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// How long only unknown voters have published heads when that is reported.
const STRANGERS_TIMEOUT: Duration = Duration::from_secs(30);
/// How far the times in [`Memory`] are ahead of the heads, in microseconds, so that not every head causes a write to
/// disk. After a crash, gossip of a voter is therefore refused until the voter has answered a request.
const MEMORY_LEAD: u64 = 10_000_000;
/// The maximum number of voters in [`Memory`].
const MAX_VOTERS_HEARD: usize = 64;
/// The maximum number of peers that are remembered as reported.
const MAX_REPORTED: usize = 256;

/// The state machine of an observer. `F` is the file of a snapshot.
pub struct Observer<F> {
    space: [u8; 32],
    anchor: AnchorCheck,
    /// The end of the written log.
    place: Place,
    /// The highest generation and the time of each voter's last head.
    memory: Memory,
    /// What is on disk of that, with times that are up to [`MEMORY_LEAD`] ahead.
    stored: Memory,
    /// The newest position that a voter has signed, and when it arrived.
    newest: Option<(Place, Time)>,
    fresh: Option<Time>,
    /// Pieces that wait for the entries before them, by the index before their first entry.
    waiting: BTreeMap<u64, Piece>,
    waiting_bytes: usize,
    /// The last entry and the size of each piece that is written and not applied.
    unapplied: VecDeque<(u64, usize)>,
    unapplied_bytes: usize,
    /// When the last head arrived, or the observer started.
    last_head: Time,
    /// Since when only unknown voters have published heads.
    strangers_since: Option<Time>,
    has_diverged: bool,
    /// Whether a voter has refused this node since the last head.
    is_removed: bool,
    /// When entries are to be fetched.
    fetch_at: Option<Time>,
    /// The request that is under way.
    request: Option<(u64, Bytes, Request)>,
    last_number: u64,
    sources: Sources,
    reported: BTreeSet<Bytes>,
    counts: Counts,
    actions: VecDeque<Action<F>>,
}

impl<F> Observer<F> {
    /// Creates an observer whose log ends at `place`. `memory` is the last [`Action::Store`] before the restart.
    pub fn new(
        space: [u8; 32],
        anchor: Anchor,
        place: Place,
        memory: Memory,
        seed: u64,
        now: Time,
    ) -> Self {
        Self {
            space,
            anchor: AnchorCheck::new(anchor),
            place,
            stored: memory.clone(),
            memory,
            newest: None,
            fresh: None,
            waiting: BTreeMap::new(),
            waiting_bytes: 0,
            unapplied: VecDeque::new(),
            unapplied_bytes: 0,
            last_head: now,
            strangers_since: None,
            has_diverged: false,
            is_removed: false,
            fetch_at: Some(now),
            request: None,
            last_number: 0,
            sources: Sources::new(seed),
            reported: BTreeSet::new(),
            counts: Counts::default(),
            actions: VecDeque::new(),
        }
    }

    /// Handles an input. [`Observer::poll_action`] returns what follows from it.
    pub fn handle(&mut self, cx: &Context<'_>, input: Input<F>) {
        while let Some((_, bytes)) =
            self.unapplied.pop_front_if(|(entry, _)| *entry <= cx.applied_entry)
        {
            self.unapplied_bytes -= bytes;
        }
        match input {
            Input::Gossip { from, bytes } => self.receive_gossip(cx, &from, &bytes),
            Input::Reachable { observers, voters } => self.sources.set_reachable(observers, voters),
            Input::Fetched { number, answer } => self.receive_answer(cx, number, answer),
            Input::Tick => {}
        }
        self.send_request(cx);
    }

    /// Returns the next action, if any.
    pub fn poll_action(&mut self) -> Option<Action<F>> {
        self.actions.pop_front()
    }

    /// Returns when to pass [`Input::Tick`].
    pub fn poll_timeout(&self, now: Time) -> Time {
        if self.request.is_some() || self.has_diverged {
            return now + HEAD_TIMEOUT;
        }
        let silent = self.last_head + HEAD_TIMEOUT;
        let due = self.fetch_at.map_or(silent, |at| at.min(silent));
        if due > now { due } else { now + RETRY_INTERVAL }
    }

    /// Returns the peer ids of the voters that the observer knows.
    pub fn voters(&self, cx: &Context<'_>) -> BTreeSet<Bytes> {
        let anchor = self.anchor.anchor();
        if cx.applied < anchor.place.chain.index {
            return anchor.voters.clone();
        }
        let members = cx.membership.members().values();
        members.filter(|m| m.part == MemberRole::Voter).map(|m| m.peer.clone()).collect()
    }

    /// The end of the written log.
    pub fn place(&self) -> &Place {
        &self.place
    }

    /// Returns how far the observer has come.
    pub fn status(&self, now: Time) -> Status {
        let newest = self.newest.map_or(0, |(newest, _)| newest.chain.index);
        let hears_strangers =
            self.strangers_since.is_some_and(|since| now.since(since) >= STRANGERS_TIMEOUT);
        let is_unproven = self.anchor.is_before(&self.place) && self.anchor.has_failed(now);
        let trouble = match (self.has_diverged, hears_strangers) {
            _ if self.is_removed => Some(Trouble::Removed),
            (true, _) => Some(Trouble::Diverged),
            (false, true) => Some(Trouble::UnknownVoters),
            (false, false) => is_unproven.then_some(Trouble::Unproven),
        };
        let lag = newest.saturating_sub(self.place.chain.index);
        Status { fresh: self.fresh, lag, trouble }
    }

    /// The exact memory, to be written when the observer stops.
    pub fn memory(&self) -> &Memory {
        &self.memory
    }

    /// The counters.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Whether all that was written is applied, so that the voters are known.
    fn is_all_applied(&self, cx: &Context<'_>) -> bool {
        cx.applied_entry >= self.place.at.index
    }

    fn is_voter(&self, cx: &Context<'_>, peer: &Bytes) -> bool {
        let anchor = self.anchor.anchor();
        if cx.applied < anchor.place.chain.index {
            return anchor.voters.contains(peer);
        }
        let member = cx.membership.of_peer(peer);
        member.is_some_and(|(_, member)| member.part == MemberRole::Voter)
    }

    fn receive_gossip(&mut self, cx: &Context<'_>, from: &Bytes, bytes: &Bytes) {
        let piece = match Piece::read_announcement(bytes) {
            Ok(piece) => piece,
            Err(e) => return self.report(from, format!("it gossiped what cannot be read: {e}")),
        };
        let head = &piece.head;
        if head.voter != *from {
            return self.report(from, "it gossiped a head of another voter".to_owned());
        }
        if head.space != self.space {
            return self.report(from, "it gossiped a head of another space".to_owned());
        }
        if !self.is_voter(cx, from) {
            if self.is_all_applied(cx) {
                self.counts.refused += 1;
                self.strangers_since.get_or_insert(cx.now);
            }
            return;
        }
        if self.memory.said.get(from).is_some_and(|last| *last >= head.signed_at)
            || head.generation < self.memory.generation
        {
            self.counts.old += 1;
            // It may be new, because the times in the memory are ahead after a crash.
            if head.place.at.index > self.place.at.index {
                self.fetch_at.get_or_insert(cx.now + GOSSIP_DELAY);
            }
            return;
        }
        if !(cx.is_signed)(from, &head.statement(), &head.signature) {
            return self.report(from, "it gossiped a head that it has not signed".to_owned());
        }
        self.counts.heard += 1;
        if !self.anchor.trusts(&self.place, from) {
            // It will be asked to prove that its log passes through the anchor.
            self.note_head(cx, head);
            self.fetch_at.get_or_insert(cx.now + GOSSIP_DELAY);
            return;
        }
        self.accept_head(cx, head);
        let place = head.place;
        if self.unapplied_bytes <= MAX_UNAPPLIED_BYTES {
            match self.write(piece) {
                Ok(true) => self.write_waiting(cx),
                Ok(false) => {}
                Err(why) => self.report(from, why),
            }
        }
        if place.at.index > self.place.at.index {
            self.fetch_at.get_or_insert(cx.now + GOSSIP_DELAY);
        }
        self.update_freshness();
    }

    /// Remembers the time of a voter's head.
    fn note_head(&mut self, cx: &Context<'_>, head: &Head) {
        self.last_head = cx.now;
        self.strangers_since = None;
        for said in [&mut self.memory.said, &mut self.stored.said] {
            if said.len() >= MAX_VOTERS_HEARD && !said.contains_key(&head.voter) {
                said.clear();
            }
        }
        self.memory.said.insert(head.voter.clone(), head.signed_at);
        let stored = self.stored.said.entry(head.voter.clone()).or_default();
        if *stored < head.signed_at {
            *stored = head.signed_at.saturating_add(MEMORY_LEAD);
            self.actions.push_back(Action::Store(self.stored.clone()));
        }
    }

    /// Accepts a head that a trusted voter has just signed.
    fn accept_head(&mut self, cx: &Context<'_>, head: &Head) {
        self.note_head(cx, head);
        self.is_removed = false;
        if self.memory.generation < head.generation {
            (self.memory.generation, self.stored.generation) = (head.generation, head.generation);
            self.actions.push_back(Action::Store(self.stored.clone()));
        }
        let place = head.place;
        if self.newest.is_none_or(|(newest, _)| place.at.index >= newest.at.index) {
            self.newest = Some((place, cx.now));
        }
        let (theirs, ours) = (place.at.index, self.place.at.index);
        let is_other = theirs == ours && place.chain.hash != self.place.chain.hash;
        // A log of a newer generation contains the entry of the recovery, which this log does not.
        let is_shorter = theirs < ours
            && self.is_all_applied(cx)
            && head.generation > cx.membership.generation();
        self.has_diverged |= is_other || is_shorter;
    }

    /// If the log has reached the newest head, records that and cancels the next request.
    fn update_freshness(&mut self) {
        if let Some((newest, when)) = self.newest
            && newest.at.index <= self.place.at.index
            && !self.has_diverged
        {
            self.fresh = self.fresh.max(Some(when));
            self.fetch_at = None;
        }
    }

    /// Writes the new entries of a piece, whose head is valid. Returns false if there are none, or if earlier ones are
    /// missing; then the piece waits for them. Returns an error if the entries do not lead to the head.
    fn write(&mut self, piece: Piece) -> Result<bool, String> {
        let (ours, theirs) = (self.place.at.index, piece.head.place.at.index);
        if theirs <= ours {
            return Ok(false);
        }
        if piece.before > ours {
            self.wait(piece);
            return Ok(false);
        }
        let Piece { head, before, mut entries } = piece;
        entries.drain(..usize::try_from(ours - before).unwrap_or(usize::MAX).min(entries.len()));
        let mut place = self.place;
        for entry in &entries {
            let is_known = EntryKind::from_number(u64::from(entry.kind)).is_some();
            if entry.index != place.at.index + 1 || entry.term < place.at.term || !is_known {
                return Err("its entries do not follow one another".to_owned());
            }
            extend_chain(&mut place.chain, entry);
            place.at = Position { term: entry.term, index: entry.index };
            if self.anchor.is_missed(&place) {
                return Err(
                    "its entries do not pass the position at which this node joined".to_owned()
                );
            }
        }
        if place != head.place {
            return Err(format!(
                "its entries up to {theirs} do not lead to the head that a voter signed"
            ));
        }
        let bytes = entries.iter().map(|entry| entry.data.len()).sum();
        self.place = place;
        self.has_diverged = false;
        self.unapplied.push_back((place.at.index, bytes));
        self.unapplied_bytes += bytes;
        self.actions.push_back(Action::Write { entries, head });
        Ok(true)
    }

    /// Keeps a piece until the entries before it have arrived.
    fn wait(&mut self, piece: Piece) {
        if piece.entries.is_empty() || self.waiting.contains_key(&piece.before) {
            return;
        }
        self.waiting_bytes += size(&piece);
        self.waiting.insert(piece.before, piece);
        // The last pieces make room. They will be fetched with the entries before them.
        while self.waiting.len() > MAX_WAITING || self.waiting_bytes > MAX_WAITING_BYTES {
            let Some((_, piece)) = self.waiting.pop_last() else { break };
            self.waiting_bytes -= size(&piece);
        }
    }

    /// Writes the waiting pieces that the log has reached.
    fn write_waiting(&mut self, cx: &Context<'_>) {
        while let Some(first) = self.waiting.first_entry() {
            if *first.key() > self.place.at.index {
                break;
            }
            let piece = first.remove();
            self.waiting_bytes -= size(&piece);
            let voter = piece.head.voter.clone();
            if let Err(why) = self.write(piece) {
                self.report(&voter, why);
            }
        }
        self.update_freshness();
        if self.newest.is_some_and(|(newest, _)| newest.at.index > self.place.at.index) {
            self.fetch_at.get_or_insert(cx.now);
        }
    }

    fn receive_answer(&mut self, cx: &Context<'_>, number: u64, answer: Fetched<F>) {
        let request = self.request.take_if(|(asked, ..)| *asked == number);
        let Some((_, peer, request)) = request else { return };
        let (now, is_voter) = (cx.now, self.is_voter(cx, &peer));
        self.is_removed |= is_voter && matches!(answer, Fetched::Answer(Answer::Removed));
        if self.anchor.is_before(&self.place) && request == self.anchor.request() {
            return self.receive_proof(cx, &peer, answer);
        }
        match answer {
            Fetched::Lost | Fetched::Answer(Answer::Busy) => self.sources.delay(&peer, now),
            Fetched::Bad(why) => self.ban(now, &peer, why),
            Fetched::Answer(Answer::Piece(piece)) => self.receive_piece(cx, &peer, piece),
            Fetched::Answer(Answer::Gone) if is_voter && request != Request::Snapshot => {
                self.fetch(peer, Request::Snapshot);
            }
            Fetched::Answer(Answer::Diverged) if is_voter => {
                self.has_diverged = true;
                self.sources.delay(&peer, now);
            }
            Fetched::Answer(Answer::Gone | Answer::Diverged | Answer::Removed) => {
                self.sources.delay(&peer, now);
            }
            Fetched::Answer(Answer::Snapshot { .. } | Answer::Index(_)) => {
                self.ban(now, &peer, "it answered what was not asked".to_owned());
            }
            Fetched::Snapshot(head, file) => self.receive_snapshot(cx, &peer, head, file),
        }
    }

    /// Handles a voter's answer to the request for proof that its log passes through the anchor.
    fn receive_proof(&mut self, cx: &Context<'_>, peer: &Bytes, answer: Fetched<F>) {
        match answer {
            Fetched::Answer(Answer::Piece(piece)) => match self.check_head(cx, &piece.head) {
                Ok(()) if piece.head.voter == *peer && self.anchor.verify(&piece) => {
                    self.accept_head(cx, &piece.head);
                    self.fetch_at = Some(cx.now);
                }
                // The voter has not reached the anchor itself.
                Ok(()) | Err(None) => self.sources.delay(peer, cx.now),
                Err(Some(why)) => self.ban(cx.now, peer, why),
            },
            Fetched::Answer(Answer::Diverged) => {
                self.anchor.fail(cx.now);
                let why = "its log does not pass the position at which this node joined".to_owned();
                self.ban(cx.now, peer, why);
            }
            Fetched::Answer(Answer::Gone) => {
                self.anchor.fail(cx.now);
                self.sources.delay(peer, cx.now);
            }
            Fetched::Bad(why) => self.ban(cx.now, peer, why),
            Fetched::Lost | Fetched::Answer(_) | Fetched::Snapshot(..) => {
                self.sources.delay(peer, cx.now);
            }
        }
    }

    fn receive_piece(&mut self, cx: &Context<'_>, peer: &Bytes, piece: Piece) {
        let head = &piece.head;
        if let Err(why) = self.check_head(cx, head) {
            return match why {
                Some(why) => self.ban(cx.now, peer, why),
                None => self.sources.delay(peer, cx.now),
            };
        }
        if !self.anchor.trusts(&self.place, &head.voter) {
            return self.sources.delay(peer, cx.now);
        }
        if head.voter == *peer {
            // An answer of the voter itself is new, even if its clock was set back.
            self.accept_head(cx, head);
        }
        let is_ahead = head.place.at.index > self.place.at.index;
        match self.write(piece) {
            Ok(true) => {
                self.counts.fetched += 1;
                self.sources.include(peer);
                self.write_waiting(cx);
            }
            Ok(false) => {
                if is_ahead || !self.is_voter(cx, peer) {
                    self.sources.delay(peer, cx.now);
                }
                self.update_freshness();
                if self.newest.is_none_or(|(newest, _)| newest.at.index <= self.place.at.index) {
                    self.fetch_at = None;
                }
            }
            Err(why) => self.ban(cx.now, peer, why),
        }
    }

    fn receive_snapshot(&mut self, cx: &Context<'_>, peer: &Bytes, head: Head, file: F) {
        match self.check_head(cx, &head) {
            Ok(()) if self.anchor.is_missed(&head.place) => {
                let why =
                    "its snapshot does not pass the position at which this node joined".to_owned();
                return self.ban(cx.now, peer, why);
            }
            Ok(())
                if head.place.at.index > self.place.at.index
                    && self.anchor.trusts(&self.place, &head.voter) => {}
            Ok(()) | Err(None) => return self.sources.delay(peer, cx.now),
            Err(Some(why)) => return self.ban(cx.now, peer, why),
        }
        self.place = head.place;
        self.has_diverged = false;
        self.counts.snapshots += 1;
        self.unapplied.push_back((head.place.at.index, 0));
        self.actions.push_back(Action::Install { head, file });
        self.write_waiting(cx);
        self.fetch_at.get_or_insert(cx.now);
    }

    /// Checks that a voter has signed a head that came with an answer. Returns the reason if the sender is at fault, or
    /// `None` if it may not be.
    fn check_head(&self, cx: &Context<'_>, head: &Head) -> Result<(), Option<String>> {
        if head.space != self.space {
            return Err(Some("it answered with a head of another space".to_owned()));
        }
        if !self.is_voter(cx, &head.voter) || head.generation < cx.membership.generation() {
            return Err(None);
        }
        if !(cx.is_signed)(&head.voter, &head.statement(), &head.signature) {
            return Err(Some("it answered with a head that no voter has signed".to_owned()));
        }
        Ok(())
    }

    /// Sends the next request if one is due.
    fn send_request(&mut self, cx: &Context<'_>) {
        let is_silent = cx.now.since(self.last_head) >= HEAD_TIMEOUT;
        let is_due = self.fetch_at.is_some_and(|at| at <= cx.now) || is_silent;
        if !is_due || self.request.is_some() || self.unapplied_bytes > MAX_UNAPPLIED_BYTES {
            return;
        }
        let publishes = |peer: &Bytes| self.memory.said.contains_key(peer);
        let must_vote = self.has_diverged || is_silent || !self.anchor.trusts_any(&self.place);
        if let Some(peer) = self.sources.choose(cx.now, publishes, must_vote) {
            let Place { at, chain } = self.place;
            let needs_proof = self.is_voter(cx, &peer) && !self.anchor.trusts(&self.place, &peer);
            let request = match needs_proof {
                true => self.anchor.request(),
                false => Request::Entries { before: at.index, chain: chain.hash },
            };
            self.fetch(peer, request);
        }
    }

    fn fetch(&mut self, peer: Bytes, request: Request) {
        self.last_number += 1;
        self.request = Some((self.last_number, peer.clone(), request));
        self.actions.push_back(Action::Fetch { number: self.last_number, peer, request });
    }

    /// Reports a peer that has sent an invalid answer, and stops asking it for a while.
    fn ban(&mut self, now: Time, peer: &Bytes, why: String) {
        self.sources.ban(peer, now);
        self.report(peer, why);
    }

    fn report(&mut self, peer: &Bytes, why: String) {
        self.counts.refused += 1;
        if self.reported.len() < MAX_REPORTED && self.reported.insert(peer.clone()) {
            self.actions.push_back(Action::Report { peer: peer.clone(), why });
        }
    }
}

fn size(piece: &Piece) -> usize {
    piece.entries.iter().map(|entry| entry.data.len() + 32).sum()
}
