//! Tests of a space with several members in one process, with real threads and disks, and a simulated network.

mod damage;
mod reads;
mod repair;
mod tables;

use super::*;
use crate::{FOUNDER, Lane, Links, Offer};
use parking_lot::{Mutex, RwLock};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use synod_core::command::{Admit, IssueTicket};
use synod_core::group;
use synod_core::order::Entry;
use synod_core::retention::Retention;
use synod_store::FsDisk;
use synod_store::snapshots::Saved;
use tempfile::TempDir;

const KEY: [u8; 32] = [9; 32];
const TICKET: [u8; 32] = [5; 32];
/// How long a space is idle when marks of its state are taken.
const IDLE: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_secs(20);

/// The connections between the members.
#[derive(Default)]
struct Network {
    spaces: RwLock<BTreeMap<Bytes, Space>>,
    /// Pairs of sender and receiver whose messages are lost.
    cut: Mutex<BTreeSet<(Bytes, Bytes)>>,
    /// The senders and receivers of snapshots.
    snapshots: Mutex<Vec<(Bytes, Bytes)>>,
    /// The members whose frames each thread has sent.
    senders: Mutex<std::collections::HashSet<(std::thread::ThreadId, Bytes)>>,
}

/// The connections of one member.
struct TestLinks {
    network: Arc<Network>,
    me: Bytes,
}

impl std::fmt::Debug for TestLinks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TestLinks").field("me", &self.me).finish_non_exhaustive()
    }
}

impl Links for TestLinks {
    fn send(&self, peer: &[u8], _lane: Lane, frame: Bytes) -> bool {
        let to = Bytes::copy_from_slice(peer);
        if self.network.cut.lock().contains(&(self.me.clone(), to.clone())) {
            return true;
        }
        self.network.senders.lock().insert((std::thread::current().id(), self.me.clone()));
        let token = group::token(&KEY, 0, &self.me, peer);
        assert_eq!(group::Frame::token(&frame), Ok(token));
        // The receiver may reply on this thread.
        let space = self.network.spaces.read().get(&to).cloned();
        space.map(|space| space.receive(self.me.clone(), frame)).is_some()
    }

    fn sign(&self, message: &[u8]) -> Vec<u8> {
        [&self.me[..], blake3::hash(message).as_bytes()].concat()
    }

    fn is_signed_by(&self, peer: &[u8], message: &[u8], signature: &[u8]) -> bool {
        signature == [peer, blake3::hash(message).as_bytes()].concat()
    }

    fn offer(&self, peer: &[u8], _space: [u8; 32], offer: Offer) {
        let to = Bytes::copy_from_slice(peer);
        let Some(space) = self.network.spaces.read().get(&to).cloned() else {
            return (offer.done)(false);
        };
        let (network, me) = (Arc::clone(&self.network), self.me.clone());
        std::thread::spawn(move || {
            let file = std::fs::read(&offer.file).unwrap();
            let mut received = ReceivedSnapshot::begin(&space, file.len() as u64).unwrap();
            received.write(&file).unwrap();
            let Ok((file, meta)) = received.finish() else { return (offer.done)(false) };
            space.receive_snapshot(me.clone(), file, meta, offer.frame);
            network.snapshots.lock().push((me, to));
            (offer.done)(true);
        });
    }
}

struct Cluster {
    network: Arc<Network>,
    folders: BTreeMap<&'static str, TempDir>,
    boots: u8,
    mark_schedule: MarkSchedule,
}

fn peer(name: &str) -> Bytes {
    Bytes::copy_from_slice(name.as_bytes())
}

impl Cluster {
    fn new() -> Self {
        let mark_schedule = MarkSchedule { every: 50, idle: Some(IDLE) };
        Self { network: Arc::default(), folders: BTreeMap::new(), boots: 0, mark_schedule }
    }

    fn start(&mut self, name: &'static str, member: u64, contacts: &[(u64, &str)]) -> Space {
        self.boots += 1;
        let folder = self.folders.entry(name).or_insert_with(|| tempfile::tempdir().unwrap());
        let contacts = contacts.iter().map(|(id, name)| (*id, peer(name))).collect();
        let open = OpenSpace {
            name: name.to_owned(),
            id: [7; 32],
            folder: folder.path().to_path_buf(),
            min_free: 0,
            default_retention: None,
            busy_poll: BUSY_POLL,
            election_timeout: ELECTION_TIMEOUT,
            node: name.to_owned(),
            seed: [self.boots; 16],
            me: LocalMember { member, peer: peer(name), key: KEY, generation: 0, contacts },
            observes: None,
            mark_schedule: self.mark_schedule,
            links: Arc::new(TestLinks { network: Arc::clone(&self.network), me: peer(name) }),
        };
        let space = tokio::task::block_in_place(|| open.open()).unwrap();
        self.network.spaces.write().insert(peer(name), space.clone());
        space
    }

    fn stop(&self, name: &str) {
        let space = self.network.spaces.write().remove(&peer(name)).unwrap();
        tokio::task::block_in_place(|| space.close());
    }

    /// Cuts a node off from all others, or connects it again.
    fn cut(&self, name: &str, is_cut: bool) {
        let mut cut = self.network.cut.lock();
        cut.clear();
        if is_cut {
            for other in self.folders.keys() {
                cut.insert((peer(name), peer(other)));
                cut.insert((peer(other), peer(name)));
            }
        }
    }

    async fn found(&mut self) -> Space {
        let first = self.start("a", FOUNDER, &[]);
        let (peer, node) = (peer("a"), "a".to_owned());
        let admit = Admit { peer, node, nonce: [0; 16], ticket: None, after: 0 };
        committed(first.commit(&Command::Admit(admit)).await);
        first.levels().wait_for_level().await;
        let issue = IssueTicket { hash: TICKET, until: u64::MAX, uses: 99, is_restricted: false };
        committed(first.commit(&Command::IssueTicket(issue)).await);
        first
    }

    async fn join(&mut self, by: &Space, name: &'static str) -> Space {
        let (peer, node, after) = (peer(name), name.to_owned(), by.feed().applied());
        let admit = Admit { peer: peer.clone(), node, nonce: [0; 16], ticket: Some(TICKET), after };
        committed(by.commit(&Command::Admit(admit)).await);
        let (member, _) = by.membership().joined(&peer, &[0; 16]).unwrap();
        self.start(name, member, &[(FOUNDER, "a")])
    }

    async fn three() -> (Self, [Space; 3]) {
        Self::three_of(Self::new()).await
    }

    async fn three_of(mut cluster: Self) -> (Self, [Space; 3]) {
        let a = cluster.found().await;
        let b = cluster.join(&a, "b").await;
        let c = cluster.join(&a, "c").await;
        until("three vote", || {
            let voters = c.membership();
            voters
                .members()
                .values()
                .filter(|m| m.part == synod_core::apply::MemberRole::Voter)
                .count()
                == 3
        })
        .await;
        (cluster, [a, b, c])
    }
}

impl Drop for Cluster {
    /// A space whose folder is removed under it may end the process.
    fn drop(&mut self) {
        let spaces = std::mem::take(&mut *self.network.spaces.write());
        tokio::task::block_in_place(|| spaces.values().for_each(Space::close));
    }
}

fn committed(ended: Option<Ended>) -> u64 {
    match ended {
        Some(Ended::Applied(Outcome::Committed(index))) => index,
        other => panic!("{other:?}"),
    }
}

async fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let end = Instant::now() + TIMEOUT;
    while !is_so() {
        assert!(Instant::now() < end, "not in time: {what}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn write(space: &Space, nonce: u8, count: u64) -> u64 {
    let open = Command::OpenSession { label: "test".to_owned(), nonce: [nonce; 16] };
    let id = committed(space.commit(&open).await);
    for seq in 1..=count {
        committed(Some(transact(space, id, seq, vec![fact(i64::from(nonce))]).await));
    }
    id
}

/// Checks that all have one state at one index, which includes all that was committed before.
async fn agree(spaces: &[&Space]) {
    let mut reached = 0;
    for space in spaces {
        reached = reached.max(space.read_index().await.unwrap());
    }
    // The leader adds commands of its own, such as checkpoints, so the log may grow while the states are read.
    loop {
        let mut states = BTreeSet::new();
        for space in spaces {
            space.feed().follow().wait_for(|applied| *applied >= reached).await.unwrap();
            states.insert(space.read_state(|state| (state.index(), state.digest())).await.unwrap());
        }
        if states.iter().all(|(index, _)| *index == reached) {
            return assert_eq!(states.len(), 1, "{states:?}");
        }
        reached = states.last().unwrap().0;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_proposed_anywhere_is_applied_everywhere_and_once() {
    let (cluster, [a, b, c]) = Cluster::three().await;
    write(&a, 1, 20).await;
    let session = write(&b, 2, 20).await;
    write(&c, 3, 20).await;
    agree(&[&a, &b, &c]).await;
    assert_eq!(a.read_state(|state| state.kb().len()).await, Some(60));
    // The same number again, sent to another member.
    let again = transact(&c, session, 20, vec![fact(2)]).await;
    assert!(matches!(again, Ended::Applied(Outcome::Committed(_))));
    agree(&[&a, &b, &c]).await;
    assert_eq!(b.read_state(|state| state.kb().len()).await, Some(60));
    ["a", "b", "c"].into_iter().for_each(|name| cluster.stop(name));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_proposal_is_forwarded_and_sent_on_without_a_change_of_thread() {
    let (cluster, [_a, b, _c]) = Cluster::three().await;
    let has_sent =
        |name| cluster.network.senders.lock().contains(&(std::thread::current().id(), peer(name)));
    cluster.network.senders.lock().clear();
    // An order thread may happen to be at work.
    for nonce in 0..=u8::MAX {
        write(&b, nonce, 0).await;
        if has_sent("b") && has_sent("a") {
            return;
        }
    }
    panic!("only the order threads have sent frames");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_goes_and_comes_back_and_nothing_is_lost() {
    let (mut cluster, [a, b, c]) = Cluster::three().await;
    write(&b, 1, 5).await;
    assert_eq!(a.leader().role, "leader");
    cluster.stop("a");
    let gone = Instant::now();
    write(&b, 2, 5).await;
    assert!(gone.elapsed() < Duration::from_secs(5), "{:?}", gone.elapsed());
    write(&c, 3, 5).await;
    agree(&[&b, &c]).await;
    let a = cluster.start("a", FOUNDER, &[]);
    agree(&[&a, &b, &c]).await;
    assert_eq!(a.read_state(|state| state.kb().len()).await, Some(15));
    ["a", "b", "c"].into_iter().for_each(|name| cluster.stop(name));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_is_cut_off_writes_nothing_and_says_so_and_is_right_again() {
    let (cluster, [a, b, c]) = Cluster::three().await;
    let session = write(&a, 1, 3).await;
    a.inner.shared.block("the disk is full".to_owned());
    assert_eq!(a.leader().leader, None, "one that waits for its disk does not claim to lead");
    a.inner.shared.unblock();
    cluster.cut("a", true);
    let before = a.read_state(|state| state.kb().len()).await;
    let fourth = transaction(session, 4, vec![fact(1)]);
    let (ended, read) = tokio::join!(a.commit(&fourth), a.read_index());
    // The leader has appended it, and cannot know whether it will be committed.
    assert_eq!((ended, read), (None, None));
    assert_eq!(a.read_state(|state| state.kb().len()).await, before);
    write(&b, 2, 3).await;
    cluster.cut("a", false);
    until("it follows again", || a.leader().leader.is_some_and(|leader| leader != FOUNDER)).await;
    agree(&[&a, &b, &c]).await;
    assert!(matches!(
        transact(&a, session, 4, vec![fact(1)]).await,
        Ended::Applied(Outcome::Committed(_))
    ));
    agree(&[&a, &b, &c]).await;
    assert_eq!(a.read_state(|state| state.kb().len()).await, Some(7));
    ["a", "b", "c"].into_iter().for_each(|name| cluster.stop(name));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_waits_for_a_full_or_hung_disk_says_that_its_state_may_be_stale() {
    use crate::shared::{HUNG_WRITE, Leader, Shared};
    let (cluster, [_a, _b, c]) = Cluster::three().await;
    // Apart from the members' threads, whose own writes would end the wait.
    let disk = c.inner.shared.disk().clone();
    let shared = Shared::new(disk, 0, (*c.membership()).clone(), (FOUNDER, 0), false);
    ["a", "b", "c"].into_iter().for_each(|name| cluster.stop(name));
    for (role, leader) in [("leader", FOUNDER), ("follower", FOUNDER + 1)] {
        shared.set_leader(Leader { role, term: 1, leader: Some(leader) });
        shared.block("the disk is full".to_owned());
        assert!(shared.leaderless_for().is_some(), "{role}");
        shared.unblock();
        shared.begin_write(Instant::now() - HUNG_WRITE);
        assert!(shared.leaderless_for() >= Some(HUNG_WRITE), "{role}");
        assert_eq!(shared.leader().role, "follower");
        shared.unblock();
        assert_eq!((shared.leaderless_for(), shared.leader().role), (None, role));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_will_never_hear_of_its_writes_says_at_once_that_nobody_knows() {
    let shorten = |space: &Space| space.inner.shared.set_shortened("a disk forgot".to_owned());
    let remove = |space: &Space| space.inner.shared.set_removed(9);
    for end in [&shorten as &dyn Fn(&Space), &remove] {
        let (cluster, [a, _b, _c]) = Cluster::three().await;
        let session = write(&a, 1, 3).await;
        cluster.cut("a", true);
        let before = entries(&a).await;
        let fourth = transaction(session, 4, vec![fact(1)]);
        let mut ended = std::pin::pin!(a.commit(&fourth));
        let mut now = async || tokio::time::timeout(Duration::ZERO, &mut ended).await;
        assert!(now().await.is_err(), "it waits for the others");
        let deadline = Instant::now() + TIMEOUT;
        while entries(&a).await == before {
            assert!(Instant::now() < deadline, "it is not in the log");
        }
        end(&a);
        assert_eq!(now().await, Ok(None));
        ["a", "b", "c"].into_iter().for_each(|name| cluster.stop(name));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_come_and_go_as_people_wish() {
    let (mut cluster, [a, b, c]) = Cluster::three().await;
    let d = cluster.join(&b, "d").await;
    let part = |space: &Space, id| space.membership().members().get(&id).map(|m| m.part);
    use synod_core::apply::MemberRole;
    until("it learns", || part(&a, 4) == Some(MemberRole::Learner)).await;
    write(&d, 1, 5).await;
    agree(&[&a, &b, &c, &d]).await;
    // A follower forwards the request to the leader.
    b.ask(LeaderRequest::Transfer(2)).await.unwrap();
    assert_eq!(b.leader().role, "leader");
    assert!(c.ask(LeaderRequest::Remove(9)).await.unwrap_err().contains("no member"));
    c.ask(LeaderRequest::Remove(1)).await.unwrap();
    cluster.stop("a");
    until("the fourth votes", || part(&d, 4) == Some(MemberRole::Voter)).await;
    cluster.stop("b");
    write(&d, 2, 5).await;
    agree(&[&c, &d]).await;
    ["c", "d"].into_iter().for_each(|name| cluster.stop(name));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_ended_while_it_recovered_has_recovered_when_it_starts_again() {
    let (mut cluster, [a, b, c]) = Cluster::three().await;
    write(&b, 1, 5).await;
    agree(&[&a, &b, &c]).await;
    ["a", "b", "c"].iter().for_each(|name| cluster.stop(name));
    // The entry is on disk, and not marked as committed.
    let folder = cluster.folders["b"].path();
    let (limits, id) = (synod_core::log::Limits::default(), [7; 32]);
    let disk = FsDisk::new(folder);
    let (mut log, _) = synod_core::log::Log::open(disk, Path::new("log"), id, limits).unwrap();
    let last = log.last();
    let recover = synod_core::command::Recover {
        generation: 1,
        voter: 2,
        node: "b".to_owned(),
        dropped: [(1, "a".to_owned()), (3, "c".to_owned())].into(),
        words: String::new(),
    };
    let commands = vec![Command::Recover(recover).encode()];
    let batch = synod_core::command::Batch { time: 0, tags: Vec::new(), commands };
    let entry = Entry::recovery(last.term + 1, last.index + 1, 2, batch.encode());
    let kind = entry.kind.number() as u8;
    let entry =
        synod_core::log::Entry { term: entry.term, index: entry.index, kind, data: entry.data };
    log.append(&[entry], None).unwrap();
    log.sync().unwrap();
    drop(log);

    let contacts = [(1, "a"), (2, "b"), (3, "c")];
    let alone = cluster.start("b", 2, &contacts);
    until("it to lead", || alone.leader().role == "leader").await;
    assert_eq!(alone.generation(), 1);
    assert_eq!(alone.membership().members().keys().copied().collect::<Vec<_>>(), [2]);
    write(&alone, 2, 5).await;
    cluster.stop("b");
    let again = cluster.start("b", 2, &contacts);
    until("it to lead again", || again.leader().role == "leader").await;
    assert_eq!(again.generation(), 1);
    write(&again, 3, 5).await;
}

/// The index of the last checkpoint that a node has applied, and the number of its signatures.
fn agreed(space: &Space) -> (u64, usize) {
    let membership = space.membership();
    membership.checkpoint().map_or((0, 0), |made| (made.mark.index, made.signatures.len()))
}

/// Makes a node's state differ from its log, as a hardware fault might.
fn break_state(space: &Space) {
    let (name, text) = ("nowhere".to_owned(), "said in the log".to_owned());
    let command = Command::PublishModule { name, text, after: 0 };
    let change = |state: &mut State| {
        let place = state.place();
        state.apply_decoded(&place, Some(command));
    };
    space.inner.apply.send(ApplyInput::Inspect(Box::new(change))).unwrap();
}

async fn has_module(space: &Space) -> bool {
    space.read_state(|state| !state.modules().is_empty()).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voters_agree_on_what_the_log_leads_to_and_an_idle_end_is_agreed_on_too() {
    let (_cluster, [a, b, c]) = Cluster::three().await;
    write(&b, 1, 60).await;
    until("a checkpoint of many", || [&a, &b, &c].iter().all(|space| agreed(space).0 == 50)).await;
    let (last, signed) = (a.feed().applied(), agreed(&c).1);
    assert!(signed >= 2, "{signed} signed");
    until("one of the end", || agreed(&c).0 >= last).await;
    // A checkpoint causes no further one.
    let index = a.feed().applied();
    tokio::time::sleep(4 * IDLE).await;
    assert_eq!(a.feed().applied(), index);
    agree(&[&a, &b, &c]).await;
    assert!([&a, &b, &c].iter().all(|space| space.rebuild_reason().is_none()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_is_wrong_is_found_and_made_right() {
    let (_cluster, [a, b, c]) = Cluster::three().await;
    write(&b, 1, 60).await;
    break_state(&b);
    assert!(has_module(&b).await);
    write(&c, 2, 60).await;
    until("it to be found", || b.rebuild_reason().is_some()).await;
    until("it to serve again", || b.check_reads(Reading::Newest).is_ok()).await;
    assert!(b.rebuild_reason().unwrap().contains("2 voters"), "{:?}", b.rebuild_reason());
    assert!(!has_module(&b).await);
    write(&b, 3, 5).await;
    agree(&[&a, &b, &c]).await;
    assert!(a.rebuild_reason().is_none() && c.rebuild_reason().is_none());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn whose_history_is_not_what_most_have_signed_votes_no_more() {
    let (_cluster, [a, b, c]) = Cluster::three().await;
    write(&b, 1, 60).await;
    // As if the log had contained other entries in the same terms.
    let change = |state: &mut State| {
        let mut place = state.place();
        place.hash[0] ^= 1;
        state.apply_decoded(&place, None);
    };
    b.inner.apply.send(ApplyInput::Inspect(Box::new(change))).unwrap();
    write(&c, 2, 60).await;
    let mut lost = b.inner.shared.is_log_lost();
    tokio::time::timeout(TIMEOUT, lost.wait_for(|is_so| *is_so)).await.unwrap().unwrap();
    assert!(b.check_reads(Reading::Newest).is_err() && b.rebuild_reason().is_none());
    let all_but_it = [&a, &c].iter().all(|space| !*space.inner.shared.is_log_lost().borrow());
    assert!(all_but_it, "the others are right");
    write(&a, 3, 5).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_wrong_leads_no_longer_and_is_made_right() {
    let (mut cluster, [a, b, c]) = Cluster::three().await;
    let all = [&a, &b, &c];
    write(&b, 1, 60).await;
    until("a checkpoint", || all.iter().all(|space| agreed(space).0 >= 50)).await;
    let wrong = all.iter().position(|space| space.leader().role == "leader").unwrap();
    let term = all[wrong].leader().term;
    break_state(all[wrong]);
    let other = all[(wrong + 1) % 3];
    // The wrong leader itself proposes the checkpoint that outvotes it.
    write(other, 2, 60).await;
    until("it to be found", || all[wrong].rebuild_reason().is_some()).await;
    until("another term", || other.leader().term > term && other.leader().leader.is_some()).await;
    write(other, 3, 5).await;
    assert!(!has_module(all[wrong]).await);
    agree(&all).await;
    // It stays right after a restart from its disk.
    let names = ["a", "b", "c"];
    let member = wrong as u64 + 1;
    cluster.stop(names[wrong]);
    let again = cluster.start(names[wrong], member, &[(1, "a"), (2, "b"), (3, "c")]);
    assert!(!has_module(&again).await);
    write(&again, 4, 5).await;
    agree(&[&again, other]).await;
}

/// Has a node take a snapshot of its state.
async fn snapshot(space: &Space) {
    let index = space.read_state(|state| state.index()).await.unwrap();
    space.inner.apply.send(ApplyInput::Snapshot { at_least: index }).unwrap();
    let mut newest = space.inner.snapshots.follow();
    let is_there =
        |saved: &Option<Arc<Saved>>| saved.as_ref().is_some_and(|saved| saved.index >= index);
    tokio::time::timeout(TIMEOUT, newest.wait_for(is_there)).await.unwrap().unwrap();
}

/// The number of entries in a node's log.
async fn entries(space: &Space) -> usize {
    let log = space.log_server().reader().await.unwrap();
    log.entries(log.first_index(), u64::MAX).unwrap().count()
}

/// Writes, and takes snapshots, until the beginning of the logs is removed.
async fn forget_the_past(spaces: &[&Space]) {
    for space in spaces {
        space.retention().keep_from(u64::MAX);
        let retained = (*space).clone();
        let retain = move || retained.retention().set_own(Some(Retention::Bytes(0)));
        tokio::task::spawn_blocking(retain).await.unwrap().unwrap();
    }
    for nonce in 100..104 {
        write(spaces[0], nonce, 20).await;
        let last = spaces[0].feed().applied();
        for space in spaces {
            until("all to be agreed on", || agreed(space).0 >= last).await;
            snapshot(space).await;
        }
    }
    for space in spaces {
        let end = Instant::now() + TIMEOUT;
        while space.log_server().reader().await.unwrap().first_index() <= 1 {
            assert!(Instant::now() < end, "nothing is cut off the log");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}
