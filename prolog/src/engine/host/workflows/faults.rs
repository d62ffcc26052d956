//! Says where a step of a workflow has gone wrong. The place goes into the agent's log, and not into the workflow's facts: it is
//! looked for only if there is time, and a replay has to write the same facts.

use crate::engine::host::explaining::{self, MAX_TIME};
use crate::engine::host::trial::Purpose;
use crate::engine::host::{Host, Reply, writes};
use crate::frame::{Effect, Level, Place};
use crate::terms::errors::Ball;
use crate::workflow::brief;
use std::ops::ControlFlow::{Break, Continue};
use std::time::Instant;
use synod_term::Term;

/// Whether the place is to be looked for. That needs the machine, so the evaluator asks first.
pub(super) fn is_wanted(host: &Host) -> bool {
    let has_time = || host.locating.time_left(Instant::now()).is_some();
    host.examining.wants_places()
        || host.locating.is_wanted() && !host.batch.repeats_runs(&host.start) && has_time()
}

/// Has a copy of the engine take the step again that was just undone. Replies `explain` in that copy.
pub(in crate::engine::host) fn locate(
    host: &mut Host,
    key: &Term,
    ending: &Term,
) -> Result<Reply, Ball> {
    let is_test = host.examining.wants_places();
    let found = match is_test {
        true => explaining::try_out(host, &Purpose::Failure { is_undone: true }, MAX_TIME)
            .map_continue(|it| it.place),
        false => explaining::locate_again(host, true),
    };
    let place = match found {
        Break(reply) => return Ok(reply),
        Continue(None) => return Ok(Reply::Term(Term::EMPTY)),
        // Values may be about other subjects than those whose keys would seal the line.
        Continue(Some(it)) => {
            Place { goal: it.goal.filter(|_| is_test || host.start.subjects.is_none()), ..it }
        }
    };
    let how =
        ending.parts().next().map_or("failed".to_owned(), |it| format!("threw {}", brief(it)));
    let text = format!("a step of the workflow {key} {how} at {place}");
    if is_test {
        host.examining.note_fault(text);
    } else {
        writes::add_effect(host, Effect::Log { level: Level::Warning, text })?;
    }
    Ok(Reply::Term(Term::EMPTY))
}
