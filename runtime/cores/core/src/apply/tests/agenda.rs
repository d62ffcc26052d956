use super::*;
use crate::agenda::{
    Entry, ONCE, RETRY, SCHEDULES, SENDER, author_in, cancelled, cancelled_by, ended, handled,
    predicate, result, retried, schedule_progress, taken,
};
use crate::level::Level;
use crate::subject::{Declared, KeyId, KeyRing, work_key};

fn raised() -> Space {
    let mut space = Space::new();
    space.expect(&Command::Raise { level: Level::THIRD, last_id: 0 });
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
    assert_eq!(Command::decode(&old.last).unwrap().level(), Level::SECOND);
    let mut space = raised();
    space.write(vec![plan(1, 10, ONCE)]);
    let order = queue(&space)[0].1;
    let stored = space.state.planned(order).unwrap();
    assert!(is_malformed(space.write(vec![assert(stored)])));
    assert!(is_malformed(space.write(vec![Op::Retract { predicate: predicate(), order }])));
}

fn start(key: Term) -> Op {
    let entry = Entry::schedule(key, 0, Term::atom("retry"));
    note(&Entry { owner: "a".into(), work: Term::atom("charge"), ..entry }.note())
}

fn attempts(space: &Space) -> Vec<(u64, i64)> {
    space.state.agenda().queues("a").flatten().copied().collect()
}

/// A space with the agent `a`, whose activity has just ended. Returns the agent's epoch, and the position of the result.
fn with_result(has_succeeded: bool) -> (Space, u64, Position) {
    let mut space = raised();
    space.expect(&Command::Claim(claim("a", 0)));
    let epoch = space.state.index();
    space.write(vec![start(1.into())]);
    let end = ended(attempts(&space)[0].1, has_succeeded);
    space.write(vec![note(&end), note(&result("a", 1.into(), Term::atom("done")))]);
    let at = position(space.state.index(), 1);
    (space.restored(), epoch, at)
}

#[test]
fn an_activity_is_pending_until_its_result_is_handled() {
    for (ops, is_started) in [("s", false), ("sh", false), ("hs", true), ("cs", true)] {
        let (mut space, epoch, at) = with_result(true);
        let op = |it| match it {
            's' => start(1.into()),
            'h' => note(&handled("a", at)),
            _ => note(&cancelled("a", 1.into())),
        };
        let draft = Draft { ops: ops.chars().map(op).collect(), ..nothing(0) };
        space.expect(&by_agent(epoch, 1, (position(epoch, 0), Position { n: 2, ..at }), draft));
        assert_eq!(attempts(&space).len(), usize::from(is_started), "{ops}");
        assert_eq!(space.state.kb().len(), usize::from(is_started), "the cursor has passed it");
    }
}

#[test]
fn a_success_stays_pending_while_its_result_is_a_dead_letter() {
    for has_succeeded in [true, false] {
        let (mut space, epoch, at) = with_result(has_succeeded);
        let (from, to) = (position(epoch, 0), Position { n: 2, ..at });
        let (agent, event, reason) = ("a".to_owned(), p(1, 1), String::new());
        let letter = Letter { agent, epoch, seq: 1, from, to, event, reason, time: None };
        space.expect(&Command::Letter(letter));
        space.write(vec![start(1.into())]);
        assert_eq!(attempts(&space).is_empty(), has_succeeded);
        space.expect(&Command::DropLetters { agent: "a".to_owned(), positions: vec![at] });
        assert_eq!(space.state.kb().is_empty(), has_succeeded);
    }
}

#[test]
fn a_retry_keeps_the_work_and_needs_the_third_level() {
    let mut space = raised();
    space.write(vec![start(1.into())]);
    let retry = vec![note(&retried(attempts(&space)[0].1, 7, Term::atom("failed")))];
    assert!(matches!(space.write(retry.clone()), Outcome::Committed(_)));
    assert_eq!(Command::decode(&space.last).unwrap().level(), Level::THIRD);
    assert!(matches!(space.write(retry), Outcome::Refused(_, Refusal::Conflict(_))));
    let Entry { due, work, progress, .. } =
        Entry::decode(&space.state.planned(attempts(&space)[0].1).unwrap()).unwrap();
    assert_eq!((due, work, progress), (7, Term::atom("charge"), Term::atom("failed")));
}

#[test]
fn no_key_misses_its_entry_while_subjects_are_being_sealed() {
    let mail = |to: Term| Term::structure("mail", [to]);
    let sealed = mail(Term::structure(synod_term::spelling::SEALED, [Term::string("x")]));
    let mut space = raised();
    space.write(vec![start(mail(1.into()))]);
    space.write(vec![assert(encoded(&Declared::fact(&Indicator::new("mail", 1), &[1])))]);
    let mut conflicts = |op| matches!(space.write(vec![op]), Outcome::Refused(..));
    assert!(conflicts(note(&cancelled("a", sealed.clone()))) && conflicts(start(sealed.clone())));
    assert!(conflicts(start(mail(2.into()))) && !conflicts(note(&cancelled("a", 3.into()))));
    space.write(vec![note(&taken(attempts(&space)[0].1)), start(sealed.clone())]);
    assert!(!space.state.has_unsealed_entries());
    space.write(vec![note(&cancelled("a", sealed))]);
    assert_eq!(attempts(&space), []);
}

#[test]
fn a_change_tells_of_a_false_sender() {
    let mut space = raised();
    space.expect(&open(SENDER, 1));
    let (session, mut seq) = (space.state.index(), 0);
    let mut change = |space: &mut Space, ops| {
        seq += 1;
        let command = by_session(session, seq, 0, Draft { ops, ..nothing(0) });
        space.state.apply(0, &command.encode()).change.unwrap()
    };
    assert_eq!(change(&mut space, vec![plan(1, 5, ONCE)]).by, "client:schedule");
    let firing = vec![note(&taken(queue(&space)[0].1)), Op::Emit { event: p(1, 1) }];
    assert_eq!(change(&mut space, firing).by, SENDER);
}

fn at_level(level: Level) -> Space {
    let mut space = Space::new();
    space.expect(&Command::Raise { level, last_id: 0 });
    space
}

/// Starts work under the key `k`. Any `retries` will do for other options.
fn mail(work: i64, retries: i64, replaces: i64) -> Op {
    let rule = Term::structure(RETRY, [0, retries, 0, 0, 0, 0, 0, 0, replaces].map(Term::Integer));
    let entry = Entry::schedule(Term::atom("k"), 0, rule);
    note(&Entry { owner: "a".into(), work: work.into(), ..entry }.note())
}

/// Returns the work whose turn it is with its number, and how many activities have not ended.
fn turn(space: &Space) -> (Term, i64, usize) {
    let ready: Vec<_> = space.state.agenda().ready_queues("a").flatten().collect();
    let [&(_, number)] = ready[..] else { panic!("{ready:?}") };
    let work = Entry::decode(&space.state.planned(number).unwrap()).unwrap().work;
    (work, number, attempts(space).len())
}

#[test]
fn different_work_under_one_key_takes_turns() {
    let mut space = at_level(Level::FIFTH);
    space.write(vec![mail(1, 0, 0), mail(2, 0, 0), mail(1, 5, 0), mail(3, 0, 0), mail(2, 0, 0)]);
    for (work, left) in [(1, 3), (2, 2), (3, 1)] {
        space.write(vec![note(&retried(turn(&space).1, 7, Term::atom("failed")))]);
        let before = turn(&space);
        space = space.restored();
        assert_eq!((&before.0, before.2, &turn(&space)), (&work.into(), left, &before));
        space.write(vec![note(&ended(before.1, true))]);
    }
    assert_eq!(attempts(&space), []);
}

#[test]
fn activities_are_replaced_or_cancelled_only_on_request() {
    let mut space = at_level(Level::FIFTH);
    space.write(vec![mail(1, 0, 0), mail(2, 0, 0), mail(3, 0, 1)]);
    let replaced = turn(&space);
    assert_eq!((&replaced.0, replaced.2), (&3.into(), 1));
    space.write(vec![mail(4, 0, 0), mail(3, 0, 1)]);
    assert_eq!(turn(&space), replaced, "the same work goes on");
    space.write(vec![mail(4, 0, 0), note(&cancelled_by("a", Term::atom("k"), "a"))]);
    assert!(space.state.kb().is_empty());

    let mut old = at_level(Level::FOURTH);
    old.write(vec![mail(1, 0, 0), mail(2, 0, 0)]);
    assert_eq!((turn(&old).0, turn(&old).2), (2.into(), 1), "as in the logs of 0.5.0");
}

#[test]
fn each_agent_has_its_own_schedule_of_an_event() {
    let set = |by, due, rule| {
        let progress = schedule_progress(by, Term::EMPTY);
        note(&Entry { progress, ..Entry::schedule(1.into(), due, Term::atom(rule)) }.note())
    };
    let all = |space: &Space| {
        let author = |n| author_in(&space.state.planned(n).unwrap()).unwrap().to_owned();
        queue(space).into_iter().map(|(due, n)| format!("{}{due}", author(n))).collect::<Vec<_>>()
    };
    let cancel = |by| note(&cancelled_by(SCHEDULES, 1.into(), by));
    let mut space = at_level(Level::FIFTH);
    space.write(vec![plan(1, 4, ONCE), set("a", 5, ONCE), set("b", 6, ONCE), set("a", 7, ONCE)]);
    assert_eq!(all(&space.restored()), ["b6", "a7"]);
    space.write(vec![set("a", 8, "daily"), set("b", 9, "daily"), set("c", 9, "weekly")]);
    assert_eq!(all(&space), ["a8", "b8", "c9"]);
    space.write(vec![cancel("a")]);
    assert_eq!(all(&space), ["b8", "c9"]);
    space.write(vec![cancel("a"), cancel("d")]);
    assert_eq!(all(&space), ["b8", "c9"]);
    space.write(vec![cancel("b"), cancel("c")]);
    assert!(space.state.kb().is_empty());

    let mut old = at_level(Level::FOURTH);
    old.write(vec![set("a", 5, ONCE), set("b", 6, ONCE)]);
    assert!(matches!(old.write(vec![cancel("b")]), Outcome::Refused(_, Refusal::Malformed)));
    assert_eq!(all(&old), ["b6"], "as in the logs of 0.5.0");
}

#[test]
fn new_work_of_a_subject_conflicts_with_forgetting_it() {
    let (mut space, keys) = (at_level(Level::FIFTH), KeyRing::new([1; 32]));
    let version = space.state.index();
    let work = keys.seal_work(&encoded(&Term::atom("mail")), &[KeyId(7)].into()).unwrap();
    space.write(vec![note(
        &Entry { work, ..Entry::schedule(1.into(), 5, Term::atom(ONCE)) }.note(),
    )]);
    let forget = |id| Draft { version, reads: vec![work_key(KeyId(id)).0], ops: Vec::new() };
    assert!(matches!(space.propose(forget(7)), Outcome::Refused(_, Refusal::Conflict(_))));
    assert!(matches!(space.propose(forget(8)), Outcome::Committed(_)));
}
