//! Tests of the observer with messages that the tests create.

mod anchor;

use super::*;
use crate::apply::{Chain, State};
use crate::command::{Admit, Batch, Command, Configure, IssueTicket};
use crate::log::Entry;

const SPACE: [u8; 32] = [7; 32];

fn peer(id: u64) -> Bytes {
    format!("peer {id}").into()
}

fn sign(peer: &[u8], statement: &[u8]) -> Bytes {
    let hash = blake3::hash(&[peer, statement].concat());
    Bytes::copy_from_slice(hash.as_bytes())
}

/// A space: its entries, and the position after each.
struct Space {
    state: State,
    entries: Vec<Entry>,
    places: Vec<Place>,
    clock: u64,
}

impl Space {
    /// With voters 1, 2 and 3.
    fn new() -> Self {
        let state = State::new(SPACE);
        let places = vec![Place { at: Position::default(), chain: state.place() }];
        let mut space = Self { state, entries: Vec::new(), places, clock: 0 };
        for id in 1..=3 {
            let ticket = (id > 1).then_some([1; 32]);
            let admit =
                Admit { peer: peer(id), node: format!("n{id}"), nonce: [0; 16], ticket, after: 0 };
            let issue = IssueTicket { hash: [1; 32], until: 9, uses: 9, is_restricted: false };
            space.commit(&[Command::Admit(admit), Command::IssueTicket(issue)]);
        }
        space.vote([1, 2, 3]);
        space
    }

    fn vote(&mut self, voters: impl IntoIterator<Item = u64>) {
        let voters: BTreeSet<u64> = voters.into_iter().collect();
        let learners = (1..=3).filter(|id| !voters.contains(id)).collect();
        let removed = BTreeSet::new();
        self.commit(&[Command::Configure(Configure { voters, learners, removed, by: None })]);
    }

    fn commit(&mut self, commands: &[Command]) {
        let commands: Vec<Bytes> = commands.iter().map(Command::encode).collect();
        let index = self.entries.len() as u64 + 1;
        let batch = Batch { time: index, tags: Vec::new(), commands };
        for command in &batch.commands {
            self.state.apply(batch.time, command);
        }
        self.entries.push(Entry { term: 1, index, kind: 0, data: batch.encode() });
        let at = Position { term: 1, index };
        self.places.push(Place { at, chain: self.state.place() });
    }

    /// Commits commands that do not change the membership, each in an entry of its own.
    fn write(&mut self, count: u64) {
        for n in 0..count {
            let revoke = Command::RevokeTickets { hashes: vec![[9; 32]], after: n };
            self.commit(&[revoke]);
        }
    }

    fn last(&self) -> u64 {
        self.entries.len() as u64
    }

    fn head(&mut self, voter: u64, at: u64) -> Head {
        self.clock += 1;
        let place = self.places[at as usize];
        let mut head = Head::new(SPACE, 0, place, self.clock, peer(voter));
        head.signature = sign(&head.voter, &head.statement());
        head
    }

    fn piece(&mut self, voter: u64, before: u64, to: u64) -> Piece {
        let entries = self.entries[before as usize..to as usize].to_vec();
        Piece { head: self.head(voter, to), before, entries }
    }
}

/// An observer, its state, and the actions that it has returned.
struct TestObserver {
    machine: Observer<u64>,
    state: State,
    entry: u64,
    now: Time,
    fetches: Vec<(u64, Bytes, Request)>,
    reported: Vec<(Bytes, String)>,
    installed: Vec<u64>,
    memory: Memory,
    /// Whether what is written is applied at once.
    applies: bool,
}

impl TestObserver {
    /// Creates an observer with an empty log and this anchor.
    fn admitted_at(anchor: Place) -> Self {
        let state = State::new(SPACE);
        let place = Place { at: Position::default(), chain: state.place() };
        let anchor = Anchor { place: anchor, voters: [1, 2, 3].map(peer).into() };
        Self {
            machine: Observer::new(SPACE, anchor, place, Memory::default(), 1, Time::ZERO),
            memory: Memory::default(),
            state,
            entry: 0,
            now: Time::from_millis(1),
            fetches: Vec::new(),
            reported: Vec::new(),
            installed: Vec::new(),
            applies: true,
        }
    }

    fn handle(&mut self, input: Input<u64>) {
        let membership = self.state.membership().clone();
        let is_signed =
            |peer: &[u8], statement: &[u8], signature: &[u8]| sign(peer, statement) == signature;
        let cx = Context {
            now: self.now,
            membership: &membership,
            applied_entry: self.entry,
            applied: self.state.index(),
            is_signed: &is_signed,
        };
        self.machine.handle(&cx, input);
        while let Some(action) = self.machine.poll_action() {
            match action {
                Action::Write { entries, head } => {
                    for entry in entries.iter().filter(|_| self.applies) {
                        let batch = Batch::decode(&entry.data).unwrap();
                        for command in &batch.commands {
                            self.state.apply(batch.time, command);
                        }
                        self.entry = entry.index;
                    }
                    if self.applies {
                        assert_eq!(self.state.place(), head.place.chain);
                    }
                }
                Action::Fetch { number, peer, request } => {
                    self.fetches.push((number, peer, request));
                }
                Action::Install { file, .. } => self.installed.push(file),
                Action::Store(memory) => self.memory = memory,
                Action::Report { peer, why } => self.reported.push((peer, why)),
            }
        }
    }

    fn hear(&mut self, piece: &Piece) {
        let from = piece.head.voter.clone();
        self.handle(Input::Gossip { from, bytes: piece.announcement() });
    }

    fn pass(&mut self, millis: u64) {
        self.now = self.now + Duration::from_millis(millis);
        self.handle(Input::Tick);
    }

    fn answer(&mut self, answer: Fetched<u64>) -> Bytes {
        let (number, peer, _) = self.fetches.pop().expect("it has asked");
        self.handle(Input::Fetched { number, answer });
        peer
    }

    fn reach(&mut self, observers: &[u64], voters: &[u64]) {
        let of = |ids: &[u64]| ids.iter().map(|&id| peer(id)).collect();
        self.handle(Input::Reachable { observers: of(observers), voters: of(voters) });
    }

    fn at(&self) -> u64 {
        self.machine.place().at.index
    }

    /// Restarts the observer with this memory.
    fn restart(&mut self, memory: Memory) {
        let (place, anchor) = (*self.machine.place(), self.machine.anchor.anchor().clone());
        self.fetches.clear();
        self.machine = Observer::new(SPACE, anchor, place, memory, 1, self.now);
    }

    /// Has a voter prove that its log passes through the anchor.
    fn prove(&mut self, space: &mut Space, voter: u64) {
        self.reach(&[], &[voter]);
        let (_, asked, request) = self.fetches.last().expect("it asks").clone();
        let Place { at, chain } = self.machine.anchor.anchor().place;
        assert_eq!(asked, peer(voter));
        assert_eq!(request, Request::Entries { before: at.index, chain: chain.hash });
        let shown = space.piece(voter, at.index, space.last());
        self.answer(Fetched::Answer(Answer::Piece(shown)));
    }
}

/// Returns a space and an observer that has all its entries.
fn up_to_date() -> (Space, TestObserver) {
    let mut space = Space::new();
    let mut observer = TestObserver::admitted_at(space.places[space.last() as usize]);
    space.write(3);
    observer.prove(&mut space, 2);
    let all = space.piece(2, 0, space.last());
    observer.answer(Fetched::Answer(Answer::Piece(all)));
    assert_eq!(observer.at(), space.last());
    observer.reach(&[], &[]);
    (space, observer)
}

#[test]
fn what_is_gossiped_in_order_is_applied_without_a_request() {
    let (mut space, mut observer) = up_to_date();
    for _ in 0..5 {
        let before = space.last();
        space.write(2);
        let piece = space.piece(3, before, space.last());
        observer.pass(5);
        observer.hear(&piece);
        assert_eq!(observer.state.place(), space.state.place());
        assert_eq!(observer.state.digest(), space.state.digest());
    }
    let status = observer.machine.status(observer.now);
    assert_eq!((status.fresh, status.lag, status.trouble), (Some(observer.now), 0, None));
    assert!(observer.fetches.is_empty() && observer.reported.is_empty());
}

#[test]
fn early_entries_wait_and_missing_ones_are_fetched_after_a_delay() {
    let (mut space, mut observer) = up_to_date();
    let first = space.last();
    space.write(3);
    let late = space.piece(2, first, first + 1);
    let early = space.piece(2, first + 1, first + 3);
    observer.reach(&[], &[2]);
    observer.hear(&early);
    assert_eq!(observer.at(), first);
    assert_eq!(observer.machine.status(observer.now).lag, 2 + 1);
    assert!(observer.fetches.is_empty(), "gossip may still deliver them");
    // Its head was signed before the other one, and is not accepted as new because it arrives late.
    observer.hear(&late);
    assert_eq!((observer.at(), observer.machine.counts().old), (first, 1));
    let again = space.piece(2, first, first + 1);
    observer.hear(&again);
    assert_eq!(observer.at(), first + 3);
    space.write(2);
    let head = space.piece(2, first + 4, first + 5);
    observer.hear(&head);
    observer.pass(30);
    let [(_, to, Request::Entries { before, chain })] = &observer.fetches[..] else {
        panic!("{:?}", observer.fetches)
    };
    assert_eq!((to, *before), (&peer(2), first + 3));
    assert_eq!(*chain, observer.machine.place().chain.hash);
    let piece = space.piece(2, first + 3, first + 4);
    observer.answer(Fetched::Answer(Answer::Piece(piece)));
    assert_eq!(observer.at(), first + 5, "the rest had waited");
    assert!(observer.fetches.is_empty());
}

#[test]
fn observers_are_asked_before_voters_and_peers_that_cannot_help_later() {
    let (mut space, mut observer) = up_to_date();
    let first = space.last();
    space.write(4);
    observer.reach(&[20], &[2, 3]);
    let head = space.piece(2, first + 3, first + 4);
    observer.hear(&head);
    observer.pass(30);
    assert_eq!(observer.answer(Fetched::Answer(Answer::Busy)), peer(20));
    assert_eq!(observer.answer(Fetched::Lost), peer(2), "a voter that publishes heads");
    assert_eq!(observer.answer(Fetched::Answer(Answer::Busy)), peer(3));
    assert!(observer.fetches.is_empty(), "nobody is left to ask");
    observer.pass(600);
    let piece = space.piece(1, first, first + 4);
    assert_eq!(observer.answer(Fetched::Answer(Answer::Piece(piece))), peer(20));
    assert_eq!(observer.at(), first + 4);
    assert!(observer.reported.is_empty(), "any peer may send what a voter has signed");
}

#[test]
fn invalid_messages_are_refused_and_their_senders_reported_once() {
    let (mut space, mut observer) = up_to_date();
    let first = space.last();
    space.write(4);
    let good = space.piece(2, first, first + 4);
    let mut forged = space.piece(2, first, first + 4);
    forged.head.place.chain.hash[0] ^= 1;
    let mut strange = space.piece(9, first, first + 4);
    strange.head.signature = sign(&peer(9), &strange.head.statement());
    let mut elsewhere = space.piece(2, first, first + 4);
    elsewhere.head.space = [8; 32];
    elsewhere.head.signature = sign(&peer(2), &elsewhere.head.statement());
    observer.hear(&forged);
    observer.hear(&strange);
    observer.hear(&elsewhere);
    let bytes = good.announcement();
    observer.handle(Input::Gossip { from: peer(9), bytes: bytes.clone() });
    observer.handle(Input::Gossip { from: peer(9), bytes: bytes.slice(..bytes.len() - 1) });
    assert_eq!(observer.at(), first);
    assert_eq!(observer.machine.counts().refused, 5);
    assert_eq!(
        observer.reported.iter().map(|(peer, _)| peer.clone()).collect::<Vec<_>>(),
        [peer(2), peer(9)]
    );

    // Entries that do not lead to the head, though a voter signed it.
    observer.reach(&[20, 21, 22], &[1]);
    let head = space.piece(3, first + 3, first + 4);
    observer.hear(&head);
    observer.pass(30);
    let lies: [fn(&mut Piece); 6] = [
        |p| p.entries[0].kind = 9,
        |p| p.entries[1].data = Batch { time: 9, ..Batch::default() }.encode(),
        |p| p.entries.swap(0, 1),
        |p| p.entries[2].term = 0,
        |p| drop(p.entries.pop()),
        |p| p.head.place.at.term = 9,
    ];
    for lie in lies {
        let mut piece = space.piece(2, first, first + 4);
        lie(&mut piece);
        if observer.fetches.is_empty() {
            observer.pass(61_000);
        }
        observer.answer(Fetched::Answer(Answer::Piece(piece)));
        assert_eq!(observer.at(), first);
    }
    if observer.fetches.is_empty() {
        observer.pass(61_000);
    }
    let piece = space.piece(2, first, first + 4);
    observer.answer(Fetched::Answer(Answer::Piece(piece)));
    assert_eq!(observer.state.digest(), space.state.digest());
}

#[test]
fn the_voters_are_those_of_the_log_that_was_applied() {
    let (mut space, mut observer) = up_to_date();
    space.vote([1, 3]);
    let last = space.last();
    let piece = space.piece(2, last - 1, last);
    observer.hear(&piece);
    assert_eq!(observer.at(), last, "it was a voter until then");
    space.write(1);
    let removed = space.piece(2, last, last + 1);
    observer.hear(&removed);
    assert_eq!(observer.at(), last);
    let piece = space.piece(3, last, last + 1);
    observer.hear(&piece);
    assert_eq!(observer.at(), last + 1);
}

#[test]
fn that_only_unknown_voters_publish_is_reported_after_a_while() {
    let (mut space, mut observer) = up_to_date();
    let last = space.last();
    space.write(1);
    let trouble = |observer: &TestObserver| observer.machine.status(observer.now).trouble;
    let stranger = space.piece(8, last, last + 1);
    observer.hear(&stranger);
    observer.pass(29_000);
    assert_eq!(trouble(&observer), None);
    observer.pass(2_000);
    assert_eq!(trouble(&observer), Some(Trouble::UnknownVoters));
    let known = space.piece(1, last, last + 1);
    observer.hear(&known);
    assert_eq!(trouble(&observer), None);
}

#[test]
fn an_observer_that_lags_behind_the_log_installs_a_voters_snapshot() {
    let (mut space, mut observer) = up_to_date();
    let first = space.last();
    space.write(9);
    observer.reach(&[20], &[2]);
    let head = space.piece(2, first + 8, first + 9);
    observer.hear(&head);
    observer.pass(30);
    observer.answer(Fetched::Answer(Answer::Gone));
    assert_eq!(observer.answer(Fetched::Answer(Answer::Gone)), peer(2));
    let [(_, to, Request::Snapshot)] = &observer.fetches[..] else {
        panic!("{:?}", observer.fetches)
    };
    assert_eq!(*to, peer(2));
    let mut forged = space.head(2, first + 6);
    forged.signature = "nobody".into();
    observer.answer(Fetched::Snapshot(forged, 1));
    assert!(observer.installed.is_empty());
    observer.pass(61_000);
    while observer.fetches.last().is_some_and(|(_, _, request)| *request != Request::Snapshot) {
        observer.answer(Fetched::Answer(Answer::Gone));
    }
    let head = space.head(2, first + 6);
    observer.answer(Fetched::Snapshot(head, 2));
    assert_eq!((observer.installed.as_slice(), observer.at()), (&[2][..], first + 6));
}

#[test]
fn a_different_history_is_detected() {
    let (mut space, mut observer) = up_to_date();
    let last = space.last();
    let mut head = space.head(2, last);
    head.place.chain.hash = [9; 32];
    head.signature = sign(&head.voter, &head.statement());
    let other = Piece { head, before: last, entries: Vec::new() };
    observer.hear(&other);
    assert_eq!(observer.machine.status(observer.now).trouble, Some(Trouble::Diverged));
    assert_eq!(observer.at(), last);

    // A recovered space whose log is shorter than this one has another history, too.
    let (mut space, mut observer) = up_to_date();
    let mut head = space.head(1, last - 1);
    head.generation = 1;
    head.signature = sign(&head.voter, &head.statement());
    let shorter = Piece { head, before: last - 1, entries: Vec::new() };
    observer.hear(&shorter);
    assert_eq!(observer.machine.status(observer.now).trouble, Some(Trouble::Diverged));
    let old = space.piece(2, last, last);
    observer.hear(&old);
    assert_eq!(observer.machine.counts().old, 1, "a voter that does not know of the recovery");
}

#[test]
fn a_voter_is_asked_after_a_silence_and_one_whose_clock_was_set_back_is_accepted() {
    let (mut space, mut observer) = up_to_date();
    let last = space.last();
    observer.reach(&[20], &[2]);
    observer.pass(2_100);
    let (_, to, _) = observer.fetches.last().expect("it has asked").clone();
    assert_eq!(to, peer(2), "only a voter knows that there are no more entries");
    space.clock = 0;
    let nothing = space.piece(2, last, last);
    observer.answer(Fetched::Answer(Answer::Piece(nothing)));
    assert_eq!(observer.machine.status(observer.now).fresh, Some(observer.now));
    space.write(1);
    let piece = space.piece(2, last, last + 1);
    observer.hear(&piece);
    assert_eq!(observer.at(), last + 1);
}

#[test]
fn heads_from_before_a_restart_are_not_accepted_as_new() {
    let (mut space, mut observer) = up_to_date();
    let last = space.last();
    let before = space.piece(2, last, last);
    observer.hear(&before);
    let mut recovered = space.head(3, last);
    recovered.generation = 1;
    recovered.signature = sign(&recovered.voter, &recovered.statement());
    let recovered = Piece { head: recovered, before: last, entries: Vec::new() };
    observer.hear(&recovered);
    let fresh = |observer: &TestObserver| observer.machine.status(observer.now).fresh;
    // After a regular stop, and after a crash.
    for memory in [observer.machine.memory().clone(), observer.memory.clone()] {
        observer.restart(memory);
        observer.hear(&recovered);
        let mut old = space.head(1, last);
        old.signature = sign(&old.voter, &old.statement());
        observer.hear(&Piece { head: old, before: last, entries: Vec::new() });
        assert_eq!((fresh(&observer), observer.machine.counts().old), (None, 2));
    }
    // The answer of a voter is accepted, and its gossip from then on.
    observer.reach(&[], &[3]);
    let mut answer = space.piece(3, last, last);
    answer.head.generation = 1;
    answer.head.signature = sign(&answer.head.voter, &answer.head.statement());
    observer.answer(Fetched::Answer(Answer::Piece(answer)));
    assert_eq!(fresh(&observer), Some(observer.now));
    space.write(1);
    let mut piece = space.piece(3, last, last + 1);
    piece.head.generation = 1;
    piece.head.signature = sign(&piece.head.voter, &piece.head.statement());
    observer.hear(&piece);
    assert_eq!(observer.at(), last + 1);
}

#[test]
fn a_head_that_is_ahead_and_may_be_old_causes_a_request() {
    let (mut space, mut observer) = up_to_date();
    let last = space.last();
    observer.restart(observer.memory.clone());
    observer.reach(&[], &[1]);
    let nothing = space.piece(1, last, last);
    observer.answer(Fetched::Answer(Answer::Piece(nothing)));
    assert!(observer.fetches.is_empty());
    space.write(1);
    let ahead = space.piece(2, last, last + 1);
    observer.hear(&ahead);
    assert_eq!((observer.at(), observer.machine.counts().old), (last, 1));
    observer.pass(30);
    let piece = space.piece(1, last, last + 1);
    assert_eq!(observer.answer(Fetched::Answer(Answer::Piece(piece))), peer(1));
    assert_eq!(observer.at(), last + 1);
}

#[test]
fn the_memory_is_not_written_with_every_head() {
    let (mut space, mut observer) = up_to_date();
    let last = space.last();
    observer.memory = Memory::default();
    space.clock += 1;
    let piece = space.piece(2, last, last);
    observer.hear(&piece);
    assert_eq!(observer.memory, Memory::default(), "the time on disk is ahead of it");
    space.clock += MEMORY_LEAD;
    let piece = space.piece(2, last, last);
    observer.hear(&piece);
    assert!(observer.memory.said[&peer(2)] > piece.head.signed_at);
}

#[test]
fn waiting_pieces_and_entries_that_are_not_applied_are_bounded() {
    let (mut space, mut observer) = up_to_date();
    let first = space.last();
    space.write(2 * MAX_WAITING as u64 + 2);
    for n in 1..=2 * MAX_WAITING as u64 {
        let piece = space.piece(2, first + n, first + n + 1);
        observer.hear(&piece);
    }
    assert_eq!(observer.machine.waiting.len(), MAX_WAITING);
    let piece = space.piece(2, first, first + 1);
    observer.hear(&piece);
    assert_eq!(observer.at(), first + 1 + MAX_WAITING as u64);
    assert_eq!(observer.machine.waiting_bytes, 0);

    observer.applies = false;
    observer.reach(&[], &[2]);
    observer.machine.unapplied.push_back((u64::MAX, MAX_UNAPPLIED_BYTES + 1));
    observer.machine.unapplied_bytes += MAX_UNAPPLIED_BYTES + 1;
    observer.pass(3_000);
    assert!(observer.fetches.is_empty(), "nothing more is requested");
    let at = observer.at();
    let piece = space.piece(2, at, at + 1);
    observer.hear(&piece);
    assert_eq!(observer.at(), at, "nor accepted");
}

#[test]
fn pieces_end_where_the_chain_is_known() {
    let mut space = Space::new();
    space.write(40);
    let mut heads = Heads::default();
    for at in 1..=space.last() {
        let head = space.head(1, at);
        heads.keep(head, 40 << 10);
    }
    assert_eq!(heads.end_of_piece(space.last() - 1).unwrap().place.at.index, space.last());
    assert!(heads.end_of_piece(space.last()).is_none());
    let kept = heads.end_of_piece(0);
    assert!(kept.is_none(), "the chain before the first head is not known");
    let end = heads.end_of_piece(2).unwrap().place.at.index;
    assert!(end > 10 && end < space.last(), "{end}: as much as a piece holds");

    let mut chain = Chain::of_space(SPACE);
    space.entries.iter().for_each(|entry| extend_chain(&mut chain, entry));
    assert_eq!(chain, space.state.place());
}
