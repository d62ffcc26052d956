//! Registries, receipts and restricted members in a state.

use synod_core::apply::{Outcome, Refusal, State};
use synod_core::command::{Admit, Claim, Command, IssueTicket, Mode, Op, Origin, Transaction};
use synod_core::kb::End;
use synod_core::level::Level;
use synod_core::receipt::{KEPT_MICROS, Kind, Receipt};
use synod_core::registry::{Entry, Registry, fence};

fn state() -> State {
    let mut state = State::new([1; 32]);
    state.apply(0, &Command::OpenSession { label: "a".into(), nonce: [0; 16] }.encode());
    state.apply(0, &Command::Raise { level: Level::SECOND, last_id: 0 }.encode());
    state
}

fn write(state: &mut State, time: u64, op: Op) -> Option<Refusal> {
    let origin = Origin::Session { id: 1, seq: state.index(), acked: 0 };
    match state
        .apply(time, &Command::Transact(Transaction::new(origin, 0, Vec::new(), vec![op])).encode())
        .outcome
    {
        Outcome::Refused(_, why) => Some(why),
        Outcome::Committed(_) => None,
    }
}

#[test]
fn a_key_commits_once_for_a_day() {
    let (state, note) = (&mut state(), |key: &str| {
        Receipt { kind: Kind::Call, key: key.into(), request: 1, answer: String::new() }.note()
    });
    let steps = [
        (0, "a"),
        (1, "a"),
        (KEPT_MICROS, "b"),
        (KEPT_MICROS, "a"),
        (KEPT_MICROS + 1, "c"),
        (0, "a"),
        (0, "b"),
    ];
    assert_eq!(
        steps.map(|(time, key)| write(state, time, note(key)).is_none()),
        [true, false, true, false, true, true, false]
    );
}

#[test]
fn a_delivery_commits_once_also_after_years() {
    let (state, later) = (&mut state(), 1000 * KEPT_MICROS);
    let note = |kind, key: &str| {
        Receipt { kind, key: key.into(), request: 0, answer: String::new() }.note()
    };
    write(state, 0, note(Kind::Delivery, "a"));
    assert_eq!(state.receipt(Kind::Delivery, "a"), None, "as in a release with level 2");
    state.apply(0, &Command::Raise { level: Level::THIRD, last_id: 0 }.encode());
    let steps = [
        (0, Kind::Delivery, "a"),
        (later, Kind::Call, "a"),
        (later, Kind::Delivery, "b"),
        (later, Kind::Delivery, "a"),
    ];
    let committed = steps.map(|(time, kind, key)| write(state, time, note(kind, key)).is_none());
    assert_eq!(committed, [true, true, true, false]);
}

#[test]
fn an_entry_changes_only_by_a_note_that_knows_it_and_fences_off_other_programs() {
    let (state, of) = (&mut state(), Registry::Deployments);
    let note =
        |index, text: &str| of.note(Entry { key: "app".into(), index, text: text.into() }).unwrap();
    let (agent, node, conflict) =
        ("app".into(), "n".into(), Some(Refusal::Conflict(vec![of.conflict()])));
    let (program, other) = (*blake3::hash(b"1").as_bytes(), *blake3::hash(b"2").as_bytes());
    state.apply(
        0,
        &Command::Claim(Claim {
            agent,
            node,
            program,
            mode: Mode::One,
            after: 0,
            declared: Vec::new(),
            layout: Default::default(),
        })
        .encode(),
    );
    let Op::Note { note: fact } = note(0, "forged") else { unreachable!() };
    assert_eq!(write(state, 0, Op::Assert { end: End::Last, fact }), Some(Refusal::Malformed));
    assert_eq!(
        [fence("app", &other), note(0, "x"), fence("app", &program)].map(|it| write(state, 0, it)),
        [None, None, None]
    );
    assert_eq!(
        [fence("app", &other), note(0, "y")].map(|it| write(state, 0, it)),
        [conflict.clone(), conflict]
    );
    let entry = of.entry(state.kb(), "app").unwrap();
    assert_eq!((&*entry.text, write(state, 0, note(entry.index, ""))), ("x", None));
    assert_eq!(of.entries(state.kb()), []);
}

#[test]
fn a_restricted_member_stays_so_when_it_joins_anew() {
    let mut state = state();
    state.apply(
        0,
        &Command::IssueTicket(IssueTicket {
            hash: [5; 32],
            until: 9,
            uses: 1,
            is_restricted: true,
        })
        .encode(),
    );
    for (n, (node, ticket)) in (0..).zip([("a", None), ("b", Some([5; 32])), ("b", None)]) {
        state.apply(
            0,
            &Command::Admit(Admit {
                peer: node.into(),
                node: node.into(),
                nonce: [n; 16],
                ticket,
                after: state.index(),
            })
            .encode(),
        );
    }
    assert_eq!([1, 2, 3].map(|id| state.membership().is_restricted(id)), [false, true, true]);
}
