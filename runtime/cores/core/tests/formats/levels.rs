//! Feature levels: how they rise, and what a build does that meets a higher one.

use bytes::Bytes;
use synod_core::apply::{Chain, Outcome, Refusal, Restore, RestoreError, State};
use synod_core::command::{Admit, Command, IssueTicket};
use synod_core::export::{ExportError, Reader, Writer};
use synod_core::group::{Census, STATUS_LIFETIME, Status};
use synod_core::level::{Level, TooNew};
use synod_core::time::Time;

const SPACE: [u8; 32] = [1; 32];
const NEXT: Level = Level(Level::SUPPORTED.0 + 1);

fn admit(n: u8, after: u64) -> Command {
    let (peer, ticket) = (Bytes::from(vec![n]), (n > 1).then_some([5; 32]));
    Command::Admit(Admit { peer, node: n.to_string(), nonce: [n; 16], ticket, after })
}

fn refusal(state: &mut State, time: u64, command: &Command) -> Option<Refusal> {
    match state.apply(time, &command.encode()).outcome {
        Outcome::Committed(_) => None,
        Outcome::Refused(_, why) => Some(why),
    }
}

fn of_three() -> State {
    let mut state = State::new(SPACE);
    let ticket = Command::IssueTicket(IssueTicket {
        hash: [5; 32],
        until: 100,
        uses: 9,
        is_restricted: false,
    });
    for command in [admit(1, 0), ticket, admit(2, 0), admit(3, 0)] {
        assert_eq!(refusal(&mut state, 0, &command), None);
    }
    state
}

fn raised() -> State {
    let mut state = of_three();
    assert_eq!(refusal(&mut state, 0, &Command::Raise { level: Level::SECOND, last_id: 3 }), None);
    state
}

fn items(state: &mut State) -> Vec<Bytes> {
    state.begin_snapshot();
    std::iter::from_fn(|| state.next_snapshot_item()).collect()
}

#[test]
fn no_node_gets_in_beside_a_rise_and_no_command_comes_before_its_level() {
    let mut state = of_three();
    let late = Command::Raise { level: Level::SECOND, last_id: 2 };
    assert_eq!(refusal(&mut state, 0, &late), Some(Refusal::Malformed));
    assert_eq!(refusal(&mut state, 0, &Command::CorrectTime), Some(Refusal::Malformed));
    assert_eq!(state.level(), Level::FIRST);
    let mut state = raised();
    assert_eq!(refusal(&mut state, 0, &admit(4, 4)), Some(Refusal::TooOld));
    assert_eq!(refusal(&mut state, 0, &admit(4, 5)), None);
}

#[test]
fn a_level_rises_when_all_have_promised_it_and_nobody_promises_before_all_support_it() {
    let (state, now) = (of_three(), Time::ZERO);
    let members = state.membership();
    let said = |promised| Status { supports: Level::SECOND, promised, ..Status::default() };
    let mut census = Census::new(1, Level::SECOND);
    census.hear(now, 2, said(Level::FIRST), members);
    census.promise(now, members, |_| unreachable!("the third may be old"));
    assert_eq!(census.findings(now, members, None).behind, [3].into());
    let now = now + STATUS_LIFETIME;
    census.hear(now, 3, said(Level::FIRST), members);
    census.promise(now, members, |_| unreachable!("the second may have been downgraded"));
    census.hear(now, 2, said(Level::SECOND), members);
    census.promise(now, members, |_| false);
    assert_eq!(census.status(true).promised, Level::FIRST, "the disk has failed");
    census.promise(now, members, |_| true);
    assert_eq!(census.take_raise(now, members), None);
    census.hear(now, 3, said(Level::SECOND), members);
    assert_eq!(census.take_raise(now, members), Some(Level::SECOND));
    assert_eq!(census.take_raise(now, members), None, "it is under way");
}

#[test]
fn a_snapshot_has_the_level_and_the_corrections_and_one_of_a_higher_level_is_refused() {
    let mut state = raised();
    assert_eq!(refusal(&mut state, 9_000, &admit(4, 5)), None, "the log's time is ahead");
    let ahead = state.place();
    assert_eq!(refusal(&mut state, 50, &Command::CorrectTime), None);
    let (items, mut restore) = (items(&mut state), Restore::whole());
    items.iter().for_each(|item| restore.item(item).unwrap());
    let restored = restore.finish().unwrap();
    assert_eq!((restored.level(), restored.time()), (Level::SECOND, 50));
    assert_eq!(restored.membership().corrections().time_of(&ahead), 50);
    let mut head = items[0].to_vec();
    head[2] = NEXT.0 as u8;
    assert_eq!(Restore::whole().item(&head.into()), Err(RestoreError::TooNew(TooNew(NEXT))));
}

#[test]
fn an_export_is_read_up_to_a_higher_level() {
    let mut bytes = Vec::new();
    let mut writer = Writer::begin(SPACE, "s", &Chain::of_space(SPACE), &mut bytes);
    let raise = |level| Command::Raise { level, last_id: 0 };
    for (time, command) in [(9, raise(Level::SECOND)), (5, Command::CorrectTime), (6, raise(NEXT))]
    {
        writer.envelope(time, &command.encode(), None, &mut bytes);
    }
    let mut reader = Reader::new();
    reader.push(bytes.into());
    (0..3).for_each(|_| assert!(reader.next_item().unwrap().is_some()));
    assert_eq!(reader.place().unwrap().time, 5);
    assert_eq!(reader.next_item(), Err(ExportError::TooNew(TooNew(NEXT))));
}
