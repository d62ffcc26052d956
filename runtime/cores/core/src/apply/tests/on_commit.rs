//! Reservations and kept answers.

use super::*;
use crate::command::{MAX_ANSWER_BYTES, OnCommit, Reservation, Wanted};
use crate::level::Level;

fn space() -> Space {
    let mut space = Space::new();
    space.expect(&Command::Raise { level: Level::SECOND, last_id: 0 });
    space
}

fn reserve(id: u64) -> Command {
    let wanted = Wanted { reads: [id].into(), ..Wanted::default() };
    Command::Reserve(Reservation { id, node: "athens".to_owned(), wanted })
}

fn queue(space: &Space) -> Vec<u64> {
    space.state.reservations().iter().map(|it| it.reservation.id).collect()
}

fn with(on_commit: OnCommit, command: Command) -> Command {
    let Command::Transact(transaction) = command else { panic!() };
    Command::Transact(Transaction { on_commit, ..transaction })
}

#[test]
fn a_reservation_keeps_its_place_until_its_commit_or_its_silence() {
    let mut space = space();
    [1, 2, 3].into_iter().for_each(|id| space.expect(&reserve(id)));
    let seen = space.state.index();
    space.expect(&reserve(1));
    let mut space = space.restored();
    [1, 2].into_iter().for_each(|id| space.expect(&Command::Unreserve { id, seen }));
    assert_eq!(queue(&space), [1, 3]);
    let (stale, session) = (reading(&space.state, 7), space.session);
    space.write(vec![assert(p(7, 0))]);
    let ending = |draft| {
        with(OnCommit { ends: Some(1), ..OnCommit::NONE }, by_session(session, 2, 1, draft))
    };
    assert!(matches!(space.apply(&ending(stale)), Outcome::Refused(_, Refusal::Conflict(_))));
    assert_eq!(queue(&space), [1, 3]);
    space.expect(&ending(reading(&space.state, 7)));
    assert!(Command::may_end_reservation(&space.last));
    assert_eq!(queue(&space), [3]);
    (1..MAX_RESERVATIONS as u64).for_each(|n| space.expect(&reserve(10 + n)));
    space.refuses(&reserve(4), Refusal::Full("reservations"));
    space.expect(&reserve(3));
}

#[test]
fn a_draft_writes_the_keys_of_those_whom_it_would_make_conflict() {
    let mut space = space();
    space.write(vec![assert(p(1, 0))]);
    let draft = Draft { ops: vec![retract(0), assert(p(2, 0))], ..nothing(space.state.index()) };
    let written = space.state.written_keys(&draft);
    let meets = |key| reading(&space.state, key).reads.iter().any(|read| written.contains(read));
    assert_eq!([1, 2, 3].map(meets), [true, true, false]);
}

#[test]
fn the_first_answer_stays_until_it_is_acknowledged_displaced_or_a_subject_is_forgotten() {
    let mut space = space();
    let id = space.session;
    let answered = |seq, acked, byte| {
        let answers = vec![vec![byte; MAX_ANSWER_BYTES].into()];
        with(OnCommit { answers, ends: None }, by_session(id, seq, acked, nothing(0)))
    };
    space.expect(&answered(1, 0, 1));
    space.apply(&answered(1, 0, 2));
    let mut space = space.restored();
    assert_eq!(space.state.answer(id, 1).unwrap()[0], 1);
    space.expect(&answered(2, 1, 2));
    assert_eq!(space.state.sessions.answers().iter().count(), 1);
    let last = 1 + (MAX_TOTAL_ANSWER_BYTES / MAX_ANSWER_BYTES) as u64;
    (3..=last).for_each(|seq| space.expect(&answered(seq, 1, 3)));
    assert!(space.state.answer(id, 2).is_none() && space.state.answer(id, 3).is_some());
    let ops = vec![assert(encoded(&crate::subject::forgotten(crate::subject::KeyId(1))))];
    space.expect(&by_session(id, last + 1, 1, Draft { ops, ..nothing(0) }));
    assert!(space.state.answer(id, 3).is_none() && space.state.outcome(id, 3).is_some());
}
