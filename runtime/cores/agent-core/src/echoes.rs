//! Finds agents that answer each other's datagrams without end.
//!
//! A datagram has no room for a count of hops, and an agent cannot tell an echo from a device that repeats itself. But
//! each node knows what its own agents answer. Nodes tell each other that in [`Note`]s, and an answer is an echo if all
//! that has led to it are answers, too. There are two kinds of notes:
//!
//! - What has caused one datagram, if the agent's program stores nothing. Such an agent gives the same answer to the same
//!   datagram, so a circle of them can never end, and is cut at once.
//! - Which ports an agent has answered in its last [`WINDOW`] datagrams. That finds circles in which the datagrams
//!   differ, or the programs may be counting. They are cut after a few windows.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use synod_core::time::Time;

/// The datagrams of an agent that are judged together.
pub const WINDOW: u32 = 1000;
/// A source counts if it has caused so many of them. So rare datagrams of devices do not hide an echo.
const MIN_SHARE: u32 = WINDOW / 100;
/// After a silence of this length, a conversation has ended.
const PAUSE: Duration = Duration::from_secs(1);
/// For how long a circle is cut, so that all of its datagrams on the way arrive unanswered.
const CUT_TIME: Duration = Duration::from_secs(2);
/// Any device can start the echo again, so each further cut is so many times as long, up to a limit.
const CUT_GROWTH: u32 = 8;
const MAX_CUT_TIME: Duration = Duration::from_secs(600);
/// For how long a note about a datagram holds, and one about a window, which is slow to fill between distant nodes.
const DATAGRAM_LIFE: Duration = Duration::from_secs(5);
const WINDOW_LIFE: Duration = Duration::from_secs(1200);
/// The time between two notes about datagrams that an agent publishes, on average; and by how much it may be ahead of that.
const NOTE_INTERVAL: Duration = Duration::from_millis(100);
const NOTE_BURST: Duration = Duration::from_secs(1);
/// Notes that are kept, at least.
const MAX_NOTES: usize = 16_384;
/// The most causes that are followed for one answer.
const MAX_CAUSES: usize = 128;
/// In place of a port, for what an agent sends of its own accord.
const NOBODY: u64 = 0;
const VERSION: u8 = 1;

/// Identifies a datagram wherever it is heard: tunnels change a source's address, but keep its port. No fingerprint is a port.
pub fn fingerprint(port: u16, bytes: &[u8]) -> u64 {
    let hash = blake3::Hasher::new().update(&port.to_be_bytes()).update(bytes).finalize();
    hash.as_bytes().first_chunk().map_or(0, |it| u64::from_be_bytes(*it)) | 1 << 63
}

/// A datagram, as far as it matters here.
#[derive(Clone, Copy, Debug)]
pub struct Said {
    /// The port of its source.
    pub port: u16,
    /// Its [`fingerprint`].
    pub fingerprint: u64,
}

/// What has caused a datagram, by their fingerprints; or the datagrams from a port, by the ports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    about: u64,
    causes: Vec<u64>,
}

impl Note {
    /// Whether it has the hashes of payloads, and so is only for those who have heard these.
    pub fn has_fingerprints(&self) -> bool {
        self.about > u16::MAX.into()
    }

    /// Returns a byte for the version, and then its numbers, of eight bytes each.
    pub fn encode(&self) -> Vec<u8> {
        let numbers = [&self.about].into_iter().chain(&self.causes);
        [VERSION].into_iter().chain(numbers.flat_map(|it| it.to_be_bytes())).collect()
    }

    /// The reverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let ([about, causes @ ..], []) = bytes.strip_prefix(&[VERSION])?.as_chunks() else {
            return None;
        };
        let causes: Vec<u64> = causes.iter().map(|it| u64::from_be_bytes(*it)).collect();
        let about = u64::from_be_bytes(*about);
        (about != NOBODY && (1..=MAX_CAUSES).contains(&causes.len()))
            .then_some(Self { about, causes })
    }
}

/// The latest notes of this node and of others.
#[derive(Debug, Default)]
pub struct Notes {
    new: BTreeMap<u64, (Time, Vec<u64>)>,
    old: BTreeMap<u64, (Time, Vec<u64>)>,
}

impl Notes {
    /// Adds a note, in place of an earlier one about the same.
    pub fn add(&mut self, note: Note, now: Time) {
        if self.new.len() >= MAX_NOTES {
            self.old = std::mem::take(&mut self.new);
        }
        let life = if note.has_fingerprints() { DATAGRAM_LIFE } else { WINDOW_LIFE };
        self.new.insert(note.about, (now + life, note.causes));
    }

    fn causes(&self, of: u64, now: Time) -> Option<&[u64]> {
        let (until, causes) = self.new.get(&of).or_else(|| self.old.get(&of))?;
        (now < *until).then_some(causes)
    }

    /// Returns all that has led to something, if nothing of that has come from outside.
    fn circle(&self, of: u64, now: Time) -> Option<BTreeSet<u64>> {
        let (mut all, mut pending) = (BTreeSet::from([of]), vec![of]);
        while let Some(next) = pending.pop() {
            let causes = self.causes(next, now).filter(|_| all.len() <= MAX_CAUSES)?;
            pending.extend(causes.iter().filter(|it| all.insert(**it)));
        }
        Some(all)
    }
}

/// Whether a datagram is sent, and what other nodes are to be told.
#[derive(Debug, Default)]
pub struct Verdict {
    /// Whether it is dropped.
    pub is_echo: bool,
    /// The notes to publish.
    pub notes: Vec<Note>,
}

/// What an agent has lately sent from one port.
#[derive(Debug, Default)]
pub struct Sender {
    /// How many datagrams of this window each port has caused.
    window: BTreeMap<u64, u32>,
    sent: u32,
    last: Time,
    /// Whether a window has ended since the last pause.
    is_lasting: bool,
    /// The ports that get no answers, and until when.
    cut: (BTreeSet<u64>, Time),
    /// How long the last cut was.
    cut_time: Duration,
    /// The last note about a datagram that it has published, and when.
    published: Option<(Note, Time)>,
    /// When the next one would be due without bursts.
    due: Time,
}

impl Sender {
    /// Judges a datagram that the agent is about to send, perhaps in the handler of another.
    pub fn judge(
        &mut self,
        notes: &mut Notes,
        (said, cause): (Said, Option<Said>),
        stores_nothing: bool,
        now: Time,
    ) -> Verdict {
        let mut verdict = Verdict::default();
        let port = cause.map_or(NOBODY, |it| it.port.into());
        if stores_nothing {
            let note = Note {
                about: said.fingerprint,
                causes: vec![cause.map_or(NOBODY, |it| it.fingerprint)],
            };
            // An answer that is sent once is part of no circle.
            if notes.causes(said.fingerprint, now).is_some() && cause.is_some() {
                verdict.notes.extend(self.publish(&note, now));
            }
            notes.add(note, now);
            verdict.is_echo = notes.circle(said.fingerprint, now).is_some();
        }
        verdict.is_echo |= now < self.cut.1 && self.cut.0.contains(&port);
        if !verdict.is_echo {
            verdict.notes.extend(self.count(notes, said.port.into(), port, now));
        }
        verdict
    }

    /// Returns a note if it is news to other nodes, and not one too many.
    fn publish(&mut self, note: &Note, now: Time) -> Option<Note> {
        let is_known = self
            .published
            .as_ref()
            .is_some_and(|(last, at)| last == note && now.since(*at) < PAUSE);
        if is_known || self.due > now + NOTE_BURST {
            return None;
        }
        (self.published, self.due) = (Some((note.clone(), now)), self.due.max(now) + NOTE_INTERVAL);
        Some(note.clone())
    }

    /// Counts a datagram that is sent. Returns the note about a window that it ends.
    fn count(&mut self, notes: &mut Notes, own: u64, cause: u64, now: Time) -> Option<Note> {
        if now.since(std::mem::replace(&mut self.last, now)) >= PAUSE {
            (self.window, self.sent, self.is_lasting) = Default::default();
        }
        *self.window.entry(cause).or_default() += 1;
        self.sent = (self.sent + 1) % WINDOW;
        if self.sent > 0 {
            return None;
        }
        let (many, few): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.window).into_iter().partition(|it| it.1 >= MIN_SHARE);
        let has_others = few.iter().map(|it| it.1).sum::<u32>() >= MIN_SHARE;
        let causes = many.iter().map(|it| it.0).chain(has_others.then_some(NOBODY)).collect();
        let note = Note { about: own, causes };
        notes.add(note.clone(), now);
        if let Some(circle) = notes.circle(own, now).filter(|_| self.is_lasting) {
            let has_returned = now < self.cut.1 + MAX_CUT_TIME;
            let longer = if has_returned { self.cut_time * CUT_GROWTH } else { CUT_TIME };
            self.cut_time = longer.clamp(CUT_TIME, MAX_CUT_TIME);
            self.cut = (circle, now + self.cut_time);
        }
        self.is_lasting = true;
        Some(note)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::VecDeque;

    const DEVICE: u16 = 5000;

    /// Agents with the ports 1, 2 and so on, each on a node of its own unless they share one.
    struct Segment {
        agents: Vec<(Sender, Notes)>,
        shares_node: bool,
        stores_nothing: bool,
        now: Time,
        queue: VecDeque<(u16, u32)>,
        sent: usize,
        dropped: usize,
    }

    impl Segment {
        fn new(count: usize, shares_node: bool, stores_nothing: bool) -> Self {
            let agents = (0..count).map(|_| Default::default()).collect();
            let (now, queue, sent, dropped) = Default::default();
            Self { agents, shares_node, stores_nothing, now, queue, sent, dropped }
        }

        fn send(&mut self, port: u16, payload: u32, cause: Option<(u16, u32)>) {
            let said = |(port, it): (u16, u32)| Said {
                port,
                fingerprint: fingerprint(port, &it.to_be_bytes()),
            };
            let own = usize::from(port) - 1;
            let node = if self.shares_node { 0 } else { own };
            let mut notes = std::mem::take(&mut self.agents[node].1);
            let both = (said((port, payload)), cause.map(said));
            let verdict = self.agents[own].0.judge(&mut notes, both, self.stores_nothing, self.now);
            self.agents[node].1 = notes;
            for note in verdict.notes {
                for (_, notes) in &mut self.agents {
                    notes.add(Note::decode(&note.encode()).unwrap(), self.now);
                }
            }
            self.dropped += usize::from(verdict.is_echo);
            self.sent += usize::from(!verdict.is_echo);
            self.queue.extend((!verdict.is_echo).then_some((port, payload)));
        }

        /// Delivers until all is quiet. `answer` gets an agent's port and a payload.
        fn run(&mut self, mut answer: impl FnMut(u16, u32) -> Option<u32>) {
            while let Some(heard) = self.queue.pop_front() {
                self.now = self.now + Duration::from_micros(200);
                assert!(self.sent < 100_000, "it does not end");
                for port in (1..=self.agents.len() as u16).filter(|it| *it != heard.0) {
                    answer(port, heard.1)
                        .into_iter()
                        .for_each(|it| self.send(port, it, Some(heard)));
                }
            }
        }
    }

    #[test]
    fn the_same_answers_end_at_once_and_each_device_still_gets_them() {
        for (count, shares_node, most) in
            [(2, true, 4), (3, true, 12), (2, false, 10), (3, false, 40)]
        {
            let mut segment = Segment::new(count, shares_node, true);
            for _ in 0..3 {
                (segment.sent, segment.now) = (0, segment.now + NOTE_BURST);
                segment.queue.push_back((DEVICE, 0));
                segment.run(|_, _| Some(7));
                assert!((count..=most).contains(&segment.sent), "{count}: {}", segment.sent);
            }
        }
    }

    #[test]
    fn answers_that_differ_end_after_some_windows() {
        for (count, stores_nothing) in [(2, true), (2, false), (3, false)] {
            let (mut segment, mut number) = (Segment::new(count, false, stores_nothing), 0..);
            segment.queue.push_back((DEVICE, 0));
            segment.run(|_, _| number.next());
            assert!(segment.sent <= 3 * count * WINDOW as usize, "{}", segment.sent);
        }
    }

    #[test]
    fn a_device_that_goes_on_asking_seldom_starts_the_echo_again() {
        let (mut segment, mut number) = (Segment::new(2, false, false), 0..);
        // Five questions a second, for five minutes.
        for _ in 0..1500 {
            let before = segment.sent;
            segment.now = segment.now + Duration::from_millis(200);
            segment.queue.push_back((DEVICE, 0));
            segment.run(|_, _| number.next());
            assert!(segment.sent >= before + 2, "both agents answer the device");
        }
        assert!(segment.sent <= 50 * WINDOW as usize, "{}", segment.sent);
    }

    #[test]
    fn conversations_with_an_end_lose_nothing() {
        for stores_nothing in [true, false] {
            let mut segment = Segment::new(2, false, stores_nothing);
            // A timer begins the same exchange again and again, and so does a device.
            for _ in 0..3 * WINDOW {
                segment.send(1, 0, None);
                segment.queue.push_back((DEVICE, 0));
                segment.run(|_, payload| (payload < 4).then_some(payload + 1));
            }
            for _ in 0..3 {
                segment.now = segment.now + PAUSE;
                segment.send(1, 10, None);
                segment.run(|_, payload| (payload < 3 * WINDOW).then_some(payload + 1));
            }
            assert_eq!(segment.dropped, 0);
        }
        let (mut segment, mut turns) = (Segment::new(2, true, false), 0..WINDOW);
        segment.send(1, 7, None);
        segment.run(|_, _| turns.next().map(|_| 7));
        assert_eq!((segment.sent, segment.dropped), (1 + WINDOW as usize, 0));
    }

    #[test]
    fn only_whole_notes_are_read() {
        let bytes = Note { about: 9, causes: vec![1, 2] }.encode();
        let lengths = (0..=bytes.len()).filter(|len| Note::decode(&bytes[..*len]).is_some());
        assert_eq!(Vec::from_iter(lengths), [17, 25]);
        assert_eq!(Note::decode(&Note { about: NOBODY, causes: vec![1] }.encode()), None);
    }
}
