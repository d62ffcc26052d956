//! A goal to be solved, and the events that come of it.

pub(crate) mod activity;
pub(crate) mod clock;
pub(crate) mod frames;
pub(crate) mod open_call;
pub(crate) mod reads;
pub(crate) mod rebuild_calls;
pub(crate) mod step;

use reads::Reads;
use rebuild_calls::CallingRebuild;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use step::Step;
use synod_agent_core::agenda::Activity;
pub(crate) use synod_agent_core::goals::SideEvent;
use synod_api::{Credential, Once, Scope, Visitor};
use synod_core::receipt::Receipt;
use synod_net::Rights;
use synod_prolog::frame::{Caller, GoalKind, GoalText};
use synod_term::Term;

/// On whose behalf, and within which bounds, a goal runs.
pub(crate) type GoalContext = synod_agent_core::goals::GoalContext<Rights>;

/// A goal to be solved.
#[derive(Clone, Debug)]
pub(crate) struct Goal {
    pub(crate) kind: GoalKind,
    pub(crate) text: GoalText,
    /// The answers after which the engine waits. With 0 they are few at first, and more each time.
    pub(crate) chunk: u32,
    pub(crate) limit: Option<u64>,
    pub(crate) context: GoalContext,
    pub(crate) once: Option<Once>,
    /// What its commit leaves for a request with an idempotency key, still without the answer.
    pub(crate) receipt: Option<Receipt>,
    pub(crate) reports: Reports,
    /// Receives whether the agent had events up to `at_least` left to handle.
    pub(crate) agent_behind: Arc<AtomicBool>,
    /// Receives whether it has committed something.
    pub(crate) has_written: Arc<AtomicBool>,
    pub(crate) step: Option<Arc<Step>>,
    /// The activity whose work it is.
    pub(crate) activity: Option<Arc<Activity>>,
}

/// What goes back along a chain of calls beside the answers, as the [`GoalContext`] goes down it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reports {
    /// The rebuild that has called, which learns what was refused.
    pub(crate) rebuild: Option<CallingRebuild>,
    /// Receives what the goal has read, if its context asks for that.
    pub(crate) reads: Option<Arc<Reads>>,
}

impl Goal {
    /// Returns a goal that an agent calls, on the current facts.
    pub(crate) fn call(term: Vec<u8>, chunk: u32, context: GoalContext) -> Self {
        Self {
            kind: GoalKind::Call,
            text: GoalText::Term { term },
            chunk,
            limit: None,
            context,
            once: None,
            receipt: None,
            reports: Reports::default(),
            agent_behind: Arc::default(),
            has_written: Arc::default(),
            step: None,
            activity: None,
        }
    }

    /// Has the goal tell what it reads, for a live goal. It may then change nothing.
    pub(crate) fn report_reads(&mut self, to: Arc<Reads>) {
        (self.context.is_read_only, self.context.tells_reads) = (true, true);
        self.reports.reads = Some(to);
    }

    /// Has the goal solved for a rebuild. It may then change nothing.
    pub(crate) fn report_refusals(&mut self, to: CallingRebuild) {
        self.context.is_read_only = true;
        self.reports.rebuild = Some(to);
    }

    /// Returns the encoded goal that asks an agent what it exports.
    pub(crate) fn exports_term() -> Vec<u8> {
        Term::structure("$exports", [Term::Var(0)]).encode().unwrap_or_default()
    }

    /// Whether it is that goal, which runs nothing of the agent's program.
    pub(crate) fn asks_for_exports(&self) -> bool {
        matches!(&self.text, GoalText::Term { term } if *term == Self::exports_term())
    }

    /// Returns the client's number of a transaction, which makes it happen once.
    pub(crate) fn transaction_number(&self) -> Option<Once> {
        self.once.filter(|_| matches!(self.kind, GoalKind::Transact))
    }
}

/// Depth of calls between agents, at most. Each holds an engine.
pub(crate) const MAX_CALL_DEPTH: u32 = 8;

/// Returns what a client is kept to.
pub(crate) fn scope_of(visitor: Option<&Visitor>) -> Option<&Scope> {
    visitor?.scope.as_ref()
}

/// Returns the context of a client's goal.
pub(crate) fn context_of(visitor: Option<Visitor>) -> GoalContext {
    let rights = Rights::Own.within(scope_of(visitor.as_ref()).cloned());
    let is_read_only = visitor.as_ref().is_some_and(|visitor| !visitor.may_write);
    GoalContext { is_read_only, ..GoalContext::of(visitor.map(caller_of), rights) }
}

/// Returns the caller that a visitor is for programs.
fn caller_of(visitor: Visitor) -> Caller {
    let is_acted = visitor.is_acted();
    let (role, claims) = match visitor.credential {
        // The request of another member has a scope. That member's administrator gets no more than the user's rights here.
        Credential::Acted(claims) if visitor.scope.is_some() => (Caller::USER.to_owned(), claims),
        Credential::Acted(claims) => (Caller::ADMIN.to_owned(), claims),
        Credential::Token => (Caller::VISITOR.to_owned(), String::new()),
        Credential::User(claims) => (Caller::USER.to_owned(), claims),
        Credential::Webhook(claims) => (Caller::WEBHOOK.to_owned(), claims),
        Credential::Member(role) => (role, String::new()),
    };
    Caller { agent: String::new(), node: visitor.name, role, claims, is_acted }
}
