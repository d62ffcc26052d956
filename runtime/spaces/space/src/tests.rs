//! Tests of a space with a single member.

mod group;

use super::*;
use std::path::Path;
use synod_core::apply::{Outcome, State};
use synod_core::command::{Command, Op, Origin, Transaction};
use synod_term::Term;

fn open(folder: &Path) -> Space {
    let open = OpenSpace {
        name: "local".to_owned(),
        id: [7; 32],
        folder: folder.to_path_buf(),
        min_free: 0,
        default_retention: None,
        busy_poll: BUSY_POLL,
        election_timeout: ELECTION_TIMEOUT,
        node: "test".to_owned(),
        seed: [3; 16],
        me: LocalMember::alone(),
        observes: None,
        mark_schedule: MarkSchedule::never(),
        links: Arc::new(NoLinks),
    };
    open.open().unwrap()
}

fn event(n: i64) -> Op {
    Op::Emit { event: Term::Integer(n).encode().unwrap().into() }
}

fn fact(n: i64) -> Op {
    let fact = Term::structure("p", [Term::Integer(n)]).encode().unwrap().into();
    Op::Assert { end: synod_core::kb::End::Last, fact }
}

async fn session(space: &Space) -> u64 {
    let open = Command::OpenSession { label: "test".to_owned(), nonce: [1; 16] };
    let Some(Ended::Applied(Outcome::Committed(id))) = space.commit(&open).await else {
        panic!("no session");
    };
    id
}

async fn transact(space: &Space, id: u64, seq: u64, ops: Vec<Op>) -> Ended {
    space.commit(&transaction(id, seq, ops)).await.unwrap()
}

fn transaction(id: u64, seq: u64, ops: Vec<Op>) -> Command {
    let origin = Origin::Session { id, seq, acked: 0 };
    Command::Transact(Transaction::new(origin, 0, Vec::new(), ops))
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_acknowledged_is_there_after_a_restart_and_happens_once() {
    let folder = tempfile::tempdir().unwrap();
    let space = open(folder.path());
    let id = session(&space).await;
    let first = transact(&space, id, 1, vec![fact(1), event(2)]).await;
    assert_eq!(first, Ended::Applied(Outcome::Committed(id + 1)));
    let digest = space.read_state(State::digest).await.unwrap();
    space.close();

    let space = open(folder.path());
    assert_eq!(space.read_state(State::digest).await.unwrap(), digest);
    assert_eq!(transact(&space, id, 1, vec![fact(1), event(2)]).await, first);
    assert_eq!(space.read_state(|state| state.kb().len()).await, Some(1));
    let behind = space.feed().changes_after(0, usize::MAX).unwrap();
    assert_eq!(behind.changes.len(), 1, "the feed knows what the log had");
    space.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_acknowledged_while_the_log_is_not_in_its_place() {
    let folder = tempfile::tempdir().unwrap();
    let space = open(folder.path());
    let id = session(&space).await;
    let log = folder.path().join("log/00000000000000000001.log");
    let aside = folder.path().join("aside");
    for (seq, is_replaced) in [(1, false), (2, true)] {
        std::fs::rename(&log, &aside).unwrap();
        if is_replaced {
            std::fs::copy(&aside, &log).unwrap();
        }
        let put_back = async {
            while space.check_writes().is_ok() {
                assert_eq!(space.feed().applied(), id + seq - 1, "it was written");
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            assert!(space.proposer().why_disk_is_low().unwrap().contains("removed or replaced"));
            std::fs::rename(&aside, &log).unwrap();
        };
        let command = transaction(id, seq, vec![event(1)]);
        tokio::join!(space.commit(&command), put_back);
        space.feed().follow().wait_for(|applied| *applied >= id + seq).await.unwrap();
    }
    space.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_proposed_together_is_written_together() {
    let folder = tempfile::tempdir().unwrap();
    let space = open(folder.path());
    let id = session(&space).await;
    let (sender, mut ended) = tokio::sync::mpsc::unbounded_channel();
    for seq in 1..=1000 {
        let command = transaction(id, seq, vec![event(seq as i64)]).encode();
        space.propose(command, Reply::Stream(sender.clone(), seq)).unwrap();
    }
    for seq in 1..=1000 {
        let outcome = Ended::Applied(Outcome::Committed(id + seq));
        assert_eq!(ended.recv().await, Some((seq, Some(outcome))));
    }
    space.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_space_comes_back_from_its_snapshot_and_the_past_can_be_told() {
    let folder = tempfile::tempdir().unwrap();
    let space = open(folder.path());
    let id = session(&space).await;
    for seq in 1..=50 {
        transact(&space, id, seq, vec![fact(seq as i64)]).await;
    }
    space.inner.apply.send(ApplyInput::Snapshot { at_least: 0 }).unwrap();
    let mut newest = space.inner.snapshots.follow();
    newest.wait_for(Option::is_some).await.unwrap();
    for seq in 51..=60 {
        transact(&space, id, seq, vec![fact(seq as i64)]).await;
    }
    let digest = space.read_state(State::digest).await.unwrap();
    space.close();

    let space = open(folder.path());
    assert_eq!(space.read_state(State::digest).await.unwrap(), digest);
    assert!(space.feed().changes_after(0, 1).is_none(), "the feed begins at the snapshot");
    let mut history = space.history(30).await.unwrap();
    let indexes: Vec<u64> =
        std::iter::from_fn(|| history.next_change().unwrap()).map(|c| c.index).collect();
    assert_eq!(indexes, (31..=62).collect::<Vec<_>>());
    assert!(space.write_state_at(31).await.unwrap().exists());
    assert!(matches!(space.write_state_at(100).await, Err(PastError::Ahead { last: 62, .. })));
    space.close();
}
