//! What is committed when an attempt of an activity ends. A goal that has written commits that with its writes, so they happen
//! once, and only if the activity ends with this attempt.

use synod_agent_core::agenda::{Activity, Failed};
use synod_core::command::Op;
use synod_prolog::activity::answer_in;
use synod_space::Space;
use synod_term::Term;

/// Returns the result of an attempt, or the next attempt.
pub fn ops_after(activity: &Activity, outcome: Result<Term, Failed>, space: &Space) -> Vec<Op> {
    let outcome = match outcome {
        outcome if space.levels().wants_spellings() => outcome,
        Ok(value) => Ok(value.normalized()),
        Err(failed) => Err(Failed { why: failed.why.normalized(), ..failed }),
    };
    activity.end(outcome, space.time())
}

/// Replaces the answer among the writes of an activity's goal by its result. That comes first, so the goal may start or cancel
/// an activity with its own key.
pub fn add_result(activity: &Activity, ops: &mut Vec<Op>, space: &Space) {
    let answer = |op: &Op| if let Op::Note { note } = op { answer_in(note) } else { None };
    if let Some((n, answer)) = ops.iter().enumerate().find_map(|(n, op)| Some((n, answer(op)?))) {
        ops.remove(n);
        ops.splice(..0, ops_after(activity, Ok(answer), space));
    }
}
