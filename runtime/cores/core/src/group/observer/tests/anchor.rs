//! Tests with an observer whose log has not reached its anchor.

use super::*;

/// Returns a space, another that diverged from it early and is longer, and an observer that was admitted to the first.
fn forked() -> (Space, Space, TestObserver) {
    let (mut space, mut other) = (Space::new(), Space::new());
    space.write(3);
    other.commit(&[Command::RevokeTickets { hashes: vec![[8; 32]], after: 0 }]);
    other.write(9);
    let observer = TestObserver::admitted_at(space.places[space.last() as usize]);
    space.write(2);
    other.clock = 1000;
    (space, other, observer)
}

#[test]
fn a_voter_that_was_restored_from_an_old_copy_is_not_followed() {
    let (mut space, mut other, mut observer) = forked();
    let (begun, last, theirs) = (5, space.last(), other.last());
    // Its gossip is not written, although a voter has signed it.
    let all = other.piece(3, 0, theirs);
    observer.hear(&all);
    assert_eq!(observer.at(), 0);
    // Nor are its answers, once it has failed to give proof.
    observer.reach(&[], &[3]);
    observer.pass(30);
    observer.answer(Fetched::Answer(Answer::Diverged));
    assert_eq!(observer.reported.len(), 1);
    observer.reach(&[20], &[3]);
    observer.pass(30);
    assert!(observer.fetches.is_empty(), "an observer may have its entries from that voter");
    // Another voter gives proof. Only what that one has signed is written.
    observer.prove(&mut space, 2);
    for before in [0, begun] {
        let piece = other.piece(3, before, theirs);
        observer.answer(Fetched::Answer(Answer::Piece(piece)));
        assert_eq!(observer.at(), 0);
        observer.pass(600);
    }
    observer.answer(Fetched::Answer(Answer::Gone));
    let snapshot = other.head(3, theirs);
    observer.answer(Fetched::Snapshot(snapshot, 1));
    assert!(observer.installed.is_empty());
    observer.hear(&all);
    observer.pass(600);
    let piece = space.piece(2, 0, begun);
    observer.answer(Fetched::Answer(Answer::Piece(piece)));
    let piece = space.piece(2, begun, last);
    observer.answer(Fetched::Answer(Answer::Piece(piece)));
    assert_eq!(observer.state.digest(), space.state.digest());
    assert_eq!(observer.machine.status(observer.now).trouble, None);
}

#[test]
fn no_other_history_is_written_beyond_the_anchor() {
    let (mut space, mut other, mut observer) = forked();
    let last = space.last();
    // The voter gives proof with the right entries, and sends others for what comes before.
    observer.prove(&mut space, 3);
    let piece = other.piece(3, 0, 6);
    observer.answer(Fetched::Answer(Answer::Piece(piece)));
    let reached = observer.at();
    assert!(reached < observer.machine.anchor.anchor().place.at.index);
    for to in [last - 2, last] {
        observer.pass(61_000);
        let piece = other.piece(3, reached, to);
        observer.answer(Fetched::Answer(Answer::Piece(piece)));
        assert_eq!(observer.at(), reached);
    }
    observer.pass(61_000);
    let head = other.head(3, last - 2);
    observer.answer(Fetched::Answer(Answer::Gone));
    observer.answer(Fetched::Snapshot(head, 1));
    assert!(observer.installed.is_empty());
    // A voter that has the space says that the history is another.
    observer.pass(61_000);
    observer.answer(Fetched::Answer(Answer::Diverged));
    assert_eq!(observer.machine.status(observer.now).trouble, Some(Trouble::Diverged));
}

#[test]
fn that_no_voter_gives_proof_is_reported_after_a_while() {
    let (mut space, _, mut observer) = forked();
    let trouble = |observer: &TestObserver| observer.machine.status(observer.now).trouble;
    observer.reach(&[], &[2]);
    observer.answer(Fetched::Answer(Answer::Gone));
    observer.pass(29_000);
    assert_eq!(trouble(&observer), None);
    observer.pass(2_000);
    assert_eq!(trouble(&observer), Some(Trouble::Unproven));
    let short = space.piece(2, 2, 3);
    observer.answer(Fetched::Answer(Answer::Piece(short)));
    assert_eq!(
        trouble(&observer),
        Some(Trouble::Unproven),
        "that voter has not reached the anchor"
    );
    observer.pass(600);
    observer.prove(&mut space, 2);
    assert_eq!(trouble(&observer), None);
}
