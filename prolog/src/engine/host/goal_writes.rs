//! The transaction of a goal that has asked for none, such as a query or a call from another agent. It begins with the goal's
//! first write, and includes what the goal has read before. The answers wait for its commit, which comes with the end of
//! the goal, or of a page that its caller has asked for. So a caller that is told of a failure or an error finds nothing written.

use super::answer_stream::MAX_ANSWER_BYTES;
use super::{Host, transact};
use crate::engine::run::{Mark, Phase, Proposed, conflict};
use crate::frame::{Answer, End, Run};
use crate::terms::errors::{self, Ball};

/// What a waiting answer, and each of its bindings, counts for beside its text.
const OVERHEAD_BYTES: usize = 32;

/// Such a transaction of the running goal.
#[derive(Debug, Default)]
pub(super) struct GoalWrites {
    /// While it is open: the point of its last answer, or else of its beginning.
    kept: Option<Mark>,
    begun: Option<Mark>,
    answers: Vec<Answer>,
    bytes: usize,
    /// If it has met a conflict, and the goal is to run again: whether others wait for that run.
    pub(super) repeats: Option<bool>,
}

impl GoalWrites {
    pub(super) fn is_open(&self) -> bool {
        self.begun.is_some()
    }

    /// Keeps an answer that the goal has found at this point. Fails if the waiting answers would not fit into one frame.
    pub(super) fn add_answer(&mut self, answer: Answer, at: Mark) -> Result<(), Ball> {
        let parts = 1 + answer.bindings.len() + answer.residuals.len();
        self.bytes += answer.size() + parts * OVERHEAD_BYTES;
        if self.bytes > MAX_ANSWER_BYTES {
            return Err(errors::resource("answer_size"));
        }
        self.kept = Some(at);
        self.answers.push(answer);
        Ok(())
    }
}

/// Opens the transaction. `before` is the point before the write that was just made.
pub(super) fn open(host: &mut Host, before: Mark) {
    host.run.phase = Phase::Transaction;
    host.goals.writes.begun = Some(before);
}

/// Commits what has led to the waiting answers, unless the goal has ended with an error. Returns the answers and the end that the
/// caller is to be told, or `None` if the goal has to run again.
pub(super) fn close(host: &mut Host, end: End) -> Option<(Vec<Answer>, End)> {
    let GoalWrites { kept, begun, answers, .. } = std::mem::take(&mut host.goals.writes);
    let has_thrown = matches!(end, End::Error { .. } | End::Syntax { .. });
    let (answers, kept) = if has_thrown { (Vec::new(), None) } else { (answers, kept) };
    if let Some(mark) = kept.or(begun).filter(|_| has_thrown || end == End::False) {
        host.run.roll_back(&mut host.facts, mark);
    }
    if matches!(end, End::Running | End::More) {
        host.facts.keep_enumerations();
    }
    let committed = if answers.is_empty() { send_output(host) } else { commit(host) };
    if !matches!(committed, Ok(false)) {
        transact::end_transaction(&mut host.facts, &mut host.run);
    }
    match committed {
        Ok(is_committed) => is_committed.then_some((answers, end)),
        Err(ball) => {
            host.goals.stream.threw(&host.goals.secrets, ball.to_string(), Some(&ball));
            Some((Vec::new(), host.goals.stream.take_end(Vec::new())))
        }
    }
}

fn send_output(host: &mut Host) -> Result<bool, Ball> {
    transact::send_effects(&mut host.run, &mut host.link, &mut host.goals.stream, Run::Transaction);
    Ok(true)
}

/// Returns false if the goal has to run again.
fn commit(host: &mut Host) -> Result<bool, Ball> {
    host.run.check_unrefused()?;
    if host.facts.is_read_only() {
        return send_output(host);
    }
    // Another run would repeat its calls, or contradict what its caller has been told.
    let may_repeat = !host.goals.stream.has_acted();
    match transact::propose_checked(host) {
        Proposed::Committed => Ok(true),
        proposed @ (Proposed::Conflict | Proposed::Reserved) if may_repeat => {
            host.goals.writes.repeats = Some(matches!(proposed, Proposed::Reserved));
            host.output.drain();
            Ok(false)
        }
        Proposed::Conflict | Proposed::Reserved => Err(conflict(host.run.commits.keys.clone())),
        Proposed::ConflictTimeout(keys) => Err(conflict(keys)),
        Proposed::Unknown(ball) | Proposed::Refused(ball) => Err(ball),
    }
}
