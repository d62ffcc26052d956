use super::*;
use bytes::Bytes;
use std::collections::BTreeSet;
use std::time::Duration;
use synod_api::json::text_of;
use synod_core::agenda::{Entry, ONCE, author_by, result_in, schedule_progress};
use synod_engine_api::activity::{Policy, Progress, cause_of};
use synod_engine_api::frame::Position;

const SECOND: u64 = 1_000_000;

fn activity(key: i64, cause: i64) -> Activity {
    let rule = Policy { retries: 4, backoff: (SECOND, 5 * SECOND), ..Policy::OF_GOAL }.term();
    let progress = Progress { cause: cause.into(), failed: 0, error: String::new() }.term();
    let entry =
        Entry { owner: "a".into(), key: key.into(), due: 0, rule, work: Term::atom("w"), progress };
    Activity::open(0, &entry.note().encode().unwrap().into(), None).unwrap()
}

fn last(ops: &[Op]) -> &Bytes {
    let Some(Op::Note { note }) = ops.last() else { panic!("{ops:?}") };
    note
}

fn retried(activity: &Activity, after: u64) -> Activity {
    let failed = Failed { why: Term::atom("busy"), retry_after: Some(Duration::from_secs(after)) };
    let note = Term::decode(last(&activity.end(Err(failed), 0))).unwrap();
    let [_, Term::Integer(due), progress] = note.parts().collect::<Vec<_>>()[..] else {
        panic!("{note}")
    };
    let entry = Entry { due: *due as u64, progress: progress.clone(), ..activity.entry.clone() };
    Activity::open(0, &entry.note().encode().unwrap().into(), None).unwrap()
}

fn result(activity: &Activity, outcome: Result<Term, Failed>) -> String {
    text_of(result_in(last(&activity.end(outcome, 0)[..2])).unwrap().2)
}

#[test]
fn pauses_double_up_to_their_limit_under_one_id_until_the_retries_are_used_up() {
    let mut pauses = BTreeSet::new();
    for key in 0..20 {
        let mut it = activity(key, 0);
        for most in [1, 2, 4, 5].map(|n| n * SECOND) {
            it = retried(&it, 0);
            assert!(
                (most / 2..=most).contains(&it.entry.due) && pauses.insert(it.entry.due),
                "{it:?}"
            );
        }
        assert_eq!(
            (it.id() == activity(key, 0).id(), it.id() == activity(key, 1).id()),
            (true, false)
        );
        assert_eq!(result(&it, Err(Failed::transient(Term::atom("busy")))), "error(busy)");
    }
}

#[test]
fn the_other_system_can_ask_for_a_pause_of_up_to_a_day() {
    let pauses = [120, u64::MAX].map(|asked| retried(&activity(1, 0), asked).entry.due / SECOND);
    assert_eq!(pauses, [120, 86_400]);
}

#[test]
fn a_conflict_is_waited_out_only_if_an_earlier_attempt_may_still_run() {
    let may_run = |is_inherited, statuses: &[Option<u16>]| {
        let (mut answered, mut it) = (Answered::default(), activity(1, 0));
        for status in statuses {
            let may_run = answered.may_run(&it, is_inherited && !it.has_failed());
            answered.note(&it, may_run, *status);
            it = retried(&it, 0);
        }
        (answered.may_run(&it, false), Answered::default().may_run(&it, false))
    };
    assert_eq!(may_run(false, &[]), (false, false));
    // Another holder does not know what the attempts have got.
    assert_eq!(may_run(false, &[Some(503), Some(429)]), (false, true));
    assert!(may_run(true, &[Some(503)]).0);
    for first in [None, Some(502), Some(504)] {
        assert!(may_run(false, &[first, Some(503), Some(503)]).0, "{first:?}");
    }
    assert_eq!(retried(&activity(1, 0), 0).conflict_pauses().count(), 3);
}

#[test]
fn a_result_that_is_too_large_is_an_error() {
    assert_eq!(result(&activity(1, 0), Ok(Term::string("x".repeat(1 << 20)))), "error(too_large)");
}

#[test]
fn missed_occurrences_are_one_event_and_the_schedule_keeps_its_phase() {
    let entry =
        Entry::schedule(Term::atom("tick"), 7 * SECOND, Term::structure("every", [10.into()]));
    let ops = fire(&[0; 32], vec![(0, entry.note().encode().unwrap().into())], 1000 * SECOND, None);
    assert!(matches!(ops[..], [_, Op::Emit { .. }, _, _]), "{ops:?}");
    assert_eq!(Entry::decode(last(&ops)).unwrap().due, 1007 * SECOND);
}

#[test]
fn a_retry_does_not_write_the_work_again() {
    let mut it = activity(1, 0).entry;
    it.work = Term::string("x".repeat(100_000));
    let it = Activity::open(0, &it.note().encode().unwrap().into(), None).unwrap();
    let ops = it.end(Err(Failed::transient(Term::atom("busy"))), 0);
    assert!(ops.len() == 1 && last(&ops).len() < 100, "{ops:?}");
}

#[test]
fn the_origin_of_a_scheduled_event_does_not_depend_on_when_its_cause_was_repeated() {
    let origin = |origin, due, rule: &Term| {
        let cause = cause_of(&Position { origin, ..Position::new(1, 0, 1) });
        let entry = Entry::schedule(Term::atom("tick"), due, rule.clone());
        let entry = Entry { progress: schedule_progress("a", cause), ..entry };
        fire(&[0; 32], vec![(0, entry.note().encode().unwrap().into())], 9, None).remove(2)
    };
    let (once, every) = (Term::atom(ONCE), Term::structure("every", [10.into()]));
    assert_eq!(origin(7, 1, &once), origin(7, 2, &once));
    assert_ne!(origin(7, 1, &once), origin(9, 1, &once));
    assert_ne!(origin(7, 1, &every), origin(7, 2, &every));
}

#[test]
fn spaces_with_one_program_have_other_origins_except_for_what_an_earlier_release_has_planned() {
    let by = |cause: &str| Term::structure("$by", ["a", cause].map(Term::atom));
    let stored = |progress| -> Bytes {
        let entry = Entry::schedule(Term::atom("tick"), 7, Term::structure("every", [10.into()]));
        Entry { progress, ..entry }.note().encode().unwrap().into()
    };
    let fired = |stored: &Bytes| [1, 2].map(|n| fire(&[n; 32], vec![(0, stored.clone())], 9, None));
    for cause in ["declared", "start"] {
        let [one, other] = fired(&stored(schedule_progress("a", Term::atom(cause))));
        assert_ne!(one[2], other[2]);
    }
    for old in [by("declared"), by("start"), Term::EMPTY].map(stored) {
        let [one, other] = fired(&old);
        assert_eq!(one[2], other[2]);
        let next = last(&one);
        assert_eq!(author_by(next, "declared"), author_by(&old, "declared"));
        let [one, other] = fired(next);
        assert_ne!(one[2], other[2]);
    }
}
