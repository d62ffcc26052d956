//! What people and their programs write is refused, or is the same after writing and reading it again: text files,
//! modules of several files, times, keys, and values of flags. The toplevel and pengines, which find the end of a goal
//! without reading it, agree with the reader of terms.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::fmt::{Debug, Display};
use std::str::FromStr;
use synod_api::mark::Mark;
use synod_api::{moment, rfc3339};
use synod_bridge::{Identity, PrivateKey, parse_listen_address};
use synod_core::{kb, module_text, retention};
use synod_term::Term;
use synod_term::plain_text;
use synod_term::text::{self, Dialect};
use synod_udp_shim::network::{NetworkState, Prefix};
use synod_udp_shim::site::AddressRange;
use synod_udp_shim::{JoinSpec, tunnel};

#[path = "../../runtime/commands/verbs/src/repl/command.rs"]
#[allow(dead_code)]
mod command;
#[path = "../../runtime/commands/verbs/src/repl/goal_buffer.rs"]
#[allow(dead_code)]
mod goal_buffer;
#[path = "../../runtime/capabilities/pengines/src/request.rs"]
#[allow(dead_code)]
mod pengines;
#[path = "../../runtime/interfaces/cli/src/units.rs"]
#[allow(dead_code)]
mod units;

const NOW: u64 = 1_750_000_000_000_000;
/// RFC 3339 has no later time.
const YEAR_10000: u64 = 253_402_300_800_000_000;

fuzz_target!(|bytes: &[u8]| {
    let Ok(text) = plain_text::decode(bytes) else { return };
    let saved = [0xfeff].into_iter().chain(text.encode_utf16()).flat_map(u16::to_le_bytes);
    assert_eq!(plain_text::decode(&saved.collect::<Vec<_>>()).as_ref(), Ok(&text));

    let (main, files) = module_text::split(&text);
    let named: Vec<_> = files.iter().map(|(name, file)| (name.to_string(), file.clone())).collect();
    assert_eq!(module_text::split(&module_text::join(main, &named)), (main, files));

    check_values(&text);
    check_toplevel(&text);
    check_pengines(&text);
});

fn check_values(text: &str) {
    if let Some(time) = moment::parse(text, NOW).filter(|time| *time < YEAR_10000) {
        assert_eq!(rfc3339::parse(&rfc3339::format(time)), Some(time));
    }
    if let Some(state) = NetworkState::parse(text) {
        assert!(NetworkState::parse(&state.to_string()).is_some());
    }
    if let Some(mark) = Mark::parse(text) {
        assert_eq!(Mark::parse(&mark.to_string()), Some(mark));
    }
    if let Ok(address) = parse_listen_address(text) {
        assert_eq!(parse_listen_address(&address.to_string()).ok(), Some(address));
    }
    check_value::<AddressRange>(text);
    check_value::<retention::Retention>(text);
    check_value::<kb::Position>(text);
    check_value::<JoinSpec>(text);
    check_value::<Prefix>(text);
    check_value::<tunnel::GroupRange>(text);
    check_value::<tunnel::Ports>(text);
    let _ = (PrivateKey::parse(text), Identity::from_json(text), command::parse(text));
    check_typed(text);
    let _ = (units::bytes(text), units::count(text), units::busy_poll(text));
    if let Ok(time) = units::milliseconds_with_unit(text) {
        assert_eq!(units::milliseconds(&format!("{time}ms")), Ok(time));
    }
}

fn check_value<T: FromStr + Display + PartialEq + Debug>(text: &str) {
    if let Ok(value) = text.parse::<T>() {
        assert_eq!(value.to_string().parse().ok(), Some(value));
    }
}

fn check_toplevel(text: &str) {
    let mut buffer = goal_buffer::GoalBuffer::default();
    buffer.push(text);
    while buffer.next_goal().is_some() {}

    let Ok(goal) = text::read(text, Dialect::Scryer) else { return };
    buffer.clear();
    buffer.push(&format!("{goal} ."));
    assert_eq!(buffer.next_goal(), Some(format!("{goal} ")));
}

fn check_pengines(text: &str) {
    let _ = pengines::Sent::read(text);
    let read = |text: &str| text::read(text, Dialect::Swi).ok();
    // As the client for JavaScript sends it.
    let event = format!("ask(({text}\n), [chunk(2)])");
    let Some(Term::Compound(_, args)) = read(&event) else { return };
    if read(text).as_ref() != args.first() {
        return;
    }
    let goal = format!("({text}\n)");
    let asked = pengines::Asked { goal, template: None, chunk: Some(2) };
    assert_eq!(pengines::Sent::read(&event), Ok(pengines::Sent::Ask(asked)));
}

/// The first line is a declaration or a signature, and the rest a request. Whatever goes in can come out, also without its spellings.
fn check_typed(text: &str) {
    let (head, body) = text.split_once('\n').unwrap_or(("p(+a:json)", text));
    let Ok(head) = synod_term::text::read(head, synod_term::text::Dialect::Scryer) else { return };
    if let Ok(declared) = synod_json::Relation::of(&head) {
        assert_eq!(synod_json::Relation::of(&declared.term().normalized()), Ok(declared));
    }
    let Ok(mut signature) = synod_json::Signature::of(&head) else { return };
    signature.fields.retain(|it| it.is_input);
    let Ok(goal) = signature.goal(body) else { return };
    signature.fields.iter_mut().for_each(|it| it.is_input = false);
    let place = |name: &str| signature.fields.iter().position(|it| it.column.name == name);
    let value = |name: &str| Some(goal.parts().nth(place(name)?)?.clone().normalized());
    assert!(signature.answer(value, false).is_ok());
}
