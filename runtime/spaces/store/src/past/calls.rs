//! The calls whose writes a command has, from the notes of its runs.

use super::filter::written;
use super::opener::Opener;
use synod_api::LogCall;
use synod_core::command::Op;
use synod_core::runs::{ERASED, Input, RunNote, Work};
use synod_term::Term;

/// Returns the calls in their order, with their inputs.
pub(super) fn calls_in(ops: &[Op], opener: &Opener) -> Vec<LogCall> {
    let mut next = 0;
    let call = |(to, op): (u32, &Op)| {
        let note = RunNote::in_op(op)?;
        let from = std::mem::replace(&mut next, to + 1);
        let RunNote { agent, work, caller, is_acted, input, .. } =
            RunNote::decode(&opener.open(note)?)?;
        let (kind, predicate) = match work {
            Work::Call(of) => ("call".to_owned(), written(&of)),
            Work::Goal(of) => ("goal".to_owned(), written(&of)),
            Work::At(_) | Work::Nth(_) => return None,
        };
        let input = match input {
            Input::Absent => None,
            Input::Recorded(goal) => goal.encode().ok().map(|goal| opener.shown(&goal.into())),
            Input::Secret => Some("secret".to_owned()),
            Input::TooLarge => Some("too_large".to_owned()),
            Input::Forgotten => Some(ERASED.to_owned()),
        };
        let caller = (caller != Term::EMPTY).then(|| caller.to_string());
        Some(LogCall { agent, kind, predicate, caller, by_admin: is_acted, from, to, input })
    };
    (0..).zip(ops).filter_map(call).collect()
}
