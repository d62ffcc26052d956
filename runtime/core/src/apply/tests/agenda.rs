use super::*;
use crate::agenda::{Entry, ONCE, SCHEDULES, cancelled, predicate, taken};
use crate::level::Level;

fn raised() -> Space {
    let mut space = Space::new();
    space.expect(&Command::Raise { level: Level::SECOND, last_id: 0 });
    space
}

fn note(term: &Term) -> Op {
    Op::Note { note: encoded(term) }
}

fn plan(event: i64, due: u64, rule: &str) -> Op {
    note(&Entry::schedule(event.into(), due, Term::atom(rule)).note())
}

fn queue(space: &Space) -> Vec<(u64, i64)> {
    space.state.agenda().queues(SCHEDULES).flatten().copied().collect()
}

fn times(space: &Space) -> Vec<u64> {
    queue(space).iter().map(|(due, _)| *due).collect()
}

#[test]
fn an_equal_event_replaces_a_schedule_unless_it_repeats_by_the_same_rule() {
    let mut space = raised();
    space.write(vec![plan(1, 10, ONCE), plan(2, 20, "daily"), plan(3, 30, "daily")]);
    let mut space = space.restored();
    space.write(vec![plan(1, 11, ONCE), plan(2, 21, "daily"), plan(3, 31, "weekly")]);
    assert_eq!(times(&space), [11, 20, 31]);
    space.write((1..9).map(|n| note(&cancelled(SCHEDULES, n.into()))).collect());
    assert!(space.state.kb().is_empty() && space.state.agenda().summaries().is_empty());
}

#[test]
fn a_firing_loses_against_a_cancellation_a_replacement_and_another_firing() {
    for rival in [Some(note(&cancelled(SCHEDULES, 1.into()))), Some(plan(1, 10, ONCE)), None] {
        let mut space = raised();
        space.write(vec![plan(1, 10, ONCE)]);
        let firing = vec![note(&taken(queue(&space)[0].1)), Op::Emit { event: p(1, 1) }];
        assert!(matches!(
            space.write(rival.map_or(firing.clone(), |it| vec![it])),
            Outcome::Committed(_)
        ));
        assert!(matches!(space.write(firing), Outcome::Refused(_, Refusal::Conflict(_))));
    }
}

#[test]
fn a_snapshot_has_the_entries_that_end_while_it_is_written() {
    let mut space = raised();
    space.write(vec![plan(1, 10, ONCE)]);
    space.state.begin_snapshot();
    space.write(vec![plan(1, 11, ONCE)]);
    let mut restore = Restore::whole();
    std::iter::from_fn(|| space.state.next_snapshot_item())
        .for_each(|it| restore.item(&it).unwrap());
    assert_eq!(times(&Space { state: restore.finish().unwrap(), ..space }), [10]);
}

#[test]
fn only_notes_write_entries_and_only_at_the_second_level() {
    let is_malformed = |outcome| matches!(outcome, Outcome::Refused(_, Refusal::Malformed));
    let mut old = Space::new();
    assert!(is_malformed(old.write(vec![plan(1, 10, ONCE)])));
    assert_eq!(Command::level_of(&old.last), Level::SECOND);
    let mut space = raised();
    space.write(vec![plan(1, 10, ONCE)]);
    let order = queue(&space)[0].1;
    let stored = space.state.planned(order).unwrap();
    assert!(is_malformed(space.write(vec![assert(stored)])));
    assert!(is_malformed(space.write(vec![Op::Retract { predicate: predicate(), order }])));
}
