//! The second run of a test, by which `synod test` finds out why it has failed, or traces it (`lib/test/examine.pl`). Before
//! each goal and handler of the test, a copy of the engine may run it step by step.

use super::explaining::{self, MAX_TIME};
use super::trial::{Purpose, Shown};
use super::{Host, Reply};
use crate::engine::request::ExamineRequest as R;
use crate::frame::{Explanation, Step, Verdict};
use crate::terms::arguments::{chars, index, items};
use crate::terms::errors::Ball;
use std::fmt::Write;
use std::ops::ControlFlow::{Break, Continue};
use synod_term::Term;

/// The most copies for one test. `explore/2` has thousands of steps.
const MAX_COPIES: usize = 100;
const MAX_STEPS: usize = 2000;

/// What is asked of the running test, and what has been found.
#[derive(Debug, Default)]
pub(super) struct Examining {
    wanted: Option<Wanted>,
    copies: usize,
    steps: Vec<Step>,
    incomplete: Option<String>,
    /// What is said of the last step of a workflow that has gone wrong.
    fault: String,
}

#[derive(Clone, Debug)]
enum Wanted {
    Places,
    /// Where the test passes a limit.
    Overrun,
    /// The steps of these predicates, or of all.
    Trace(Vec<String>),
}

impl Examining {
    /// Whether the steps of workflows that go wrong are to be located.
    pub(super) fn wants_places(&self) -> bool {
        matches!(self.wanted, Some(Wanted::Places)) && self.copies < MAX_COPIES
    }

    pub(super) fn note_fault(&mut self, fault: String) {
        (self.fault, self.copies) = (fault, self.copies + 1);
    }
}

/// Carries out the host call `examine/1`.
pub(super) fn request(host: &mut Host, request: R<'_>) -> Result<Reply, Ball> {
    let wanted = match request {
        R::Places => Wanted::Places,
        R::Overrun => Wanted::Overrun,
        R::Trace(only) => Wanted::Trace(items(only).iter().map(chars).collect()),
        R::Preview => return Ok(preview(host)),
        R::IsOwn(name, arity) => {
            return Ok(host.access.is_of_program(&chars(name), index(arity)? as u32).into());
        }
        R::End => {
            let Examining { steps, incomplete, fault, .. } = std::mem::take(&mut host.examining);
            let mut trace = String::new();
            for byte in (Explanation { verdict: Verdict::True, steps, incomplete }).encode() {
                _ = write!(trace, "{byte:02x}");
            }
            return Ok(Reply::Term(Term::list(vec![Term::string(fault), Term::string(trace)])));
        }
    };
    host.examining = Examining { wanted: Some(wanted), ..Examining::default() };
    Ok(Reply::Done)
}

/// Replies `explain` in a copy, `stop` if the test would not end, and otherwise `[]`.
fn preview(host: &mut Host) -> Reply {
    let Examining { wanted, copies, steps, incomplete, .. } = &mut host.examining;
    let go_on = Reply::Term(Term::EMPTY);
    let Some(wanted @ (Wanted::Overrun | Wanted::Trace(_))) = wanted.clone() else { return go_on };
    if *copies >= MAX_COPIES || steps.len() >= MAX_STEPS {
        *incomplete = Some(format!(
            "a trace has at most {MAX_STEPS} steps, of {MAX_COPIES} goals and handlers"
        ));
        return go_on;
    }
    *copies += 1;
    let Wanted::Trace(only) = wanted else {
        return match explaining::locate_long_run(host) {
            Break(reply) => reply,
            Continue(None) => go_on,
            Continue(place) => {
                host.locating.keep_tested(place);
                Reply::Term(Term::atom("stop"))
            }
        };
    };
    let purpose = Purpose::Follow(Shown { max_steps: MAX_STEPS - steps.len(), only });
    match explaining::try_out(host, &purpose, MAX_TIME) {
        Break(reply) => reply,
        Continue(found) => {
            host.examining.steps.extend(found.steps);
            host.examining.incomplete = found.incomplete.or(host.examining.incomplete.take());
            go_on
        }
    }
}
