//! The calls of a rebuild may only read: the agent has made them before. A write is refused and not discarded, since the
//! answers of later calls would lack it. The rebuild's status notes that, since its program may catch the error.

use super::context::Context;
use super::goal::SideEvent;
use super::status::Doubts;
use std::sync::Arc;
use synod_api::REBUILD_SUFFIX;
use synod_core::term::Term;
use tokio::sync::mpsc;

/// Why a call is refused.
pub(super) const WHY: &str = "the calls of a rebuild may only read, from agents that run: put this one into \
                              once_outside/2, which gives a rebuild the answer that the agent got";

impl Context {
    /// Returns who solves a goal for the rebuild of the agent `of`. By that name the rebuild means itself.
    pub(super) fn callee_of_rebuild(&self, of: &str, callee: String) -> String {
        if callee == of || callee == format!("{of}@{}", self.node) {
            return format!("{of}{REBUILD_SUFFIX}");
        }
        self.doubt(of, |doubts| doubts.called.insert(callee.clone()));
        callee
    }

    /// Notes that a call by the rebuild of the agent `of` is refused, and returns the error.
    pub(super) fn refuse_rebuild(&self, of: &str, callee: &str) -> Term {
        self.doubt(of, |doubts| doubts.refused.insert(callee.to_owned()));
        let formal = Term::structure("permission_error", ["call", "agent", callee].map(Term::atom));
        Term::structure("error", [formal, Term::structure("synod", [Term::string(WHY)])])
    }

    /// Passes on the events of a rebuild's call to another node, and notes if that refuses it.
    pub(super) fn noting_refusals(
        self: Arc<Self>,
        of: String,
        callee: String,
        mut events: mpsc::Receiver<SideEvent>,
    ) -> mpsc::Receiver<SideEvent> {
        let (sender, receiver) = mpsc::channel(1);
        tokio::spawn(async move {
            loop {
                let event = tokio::select! {
                    event = events.recv() => event,
                    () = sender.closed() => None,
                };
                let Some(event) = event else { return };
                let is_refused = match &event {
                    SideEvent::Threw { text, .. } => {
                        text.replace(' ', "").contains("permission_error(call,agent,")
                    }
                    other => matches!(other, SideEvent::Failed(_)),
                };
                if is_refused {
                    self.doubt(&of, |doubts| doubts.refused.insert(callee.clone()));
                }
                drop(sender.send(event).await);
            }
        });
        receiver
    }

    fn doubt(&self, of: &str, note: impl FnOnce(&mut Doubts) -> bool) {
        if let Some(rebuild) = self.agent(&format!("{of}{REBUILD_SUFFIX}")) {
            note(&mut rebuild.status.doubts());
        }
    }
}
