//! A goal to be solved, and the events that come of it.

pub mod activity;
pub mod clock;
pub mod frames;
pub mod open_call;
pub mod reads;
pub mod rebuild_calls;
pub mod step;

use reads::Reads;
use rebuild_calls::CallingRebuild;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use step::Step;
use synod_agent_core::agenda::Activity;
pub use synod_agent_core::goals::SideEvent;
use synod_api::spans::SpanId;
use synod_api::{Credential, Once, Scope, Visitor};
use synod_core::receipt::Receipt;
use synod_net::Rights;
use synod_prolog::frame::{Caller, GoalKind, GoalText};
use synod_term::Term;

/// On whose behalf, and within which bounds, a goal runs.
pub type GoalContext = synod_agent_core::goals::GoalContext<Rights>;

/// A goal to be solved.
#[derive(Clone, Debug)]
pub struct Goal {
    /// Whether it is a query, a transaction or a call, for example.
    pub kind: GoalKind,
    /// The goal, as text or as a term.
    pub text: GoalText,
    /// The answers after which the engine waits. With 0 they are few at first, and more each time.
    pub chunk: u32,
    /// The most answers that are wanted.
    pub limit: Option<u64>,
    /// Who asks, with which rights, and at which index.
    pub context: GoalContext,
    /// The session and number that make a transaction idempotent.
    pub once: Option<Once>,
    /// What its commit leaves for a request with an idempotency key, still without the answer.
    pub receipt: Option<Receipt>,
    /// Where it reports what it has read or was refused.
    pub reports: Reports,
    /// The index up to which the agent must have handled events, or the goal fails.
    pub min_index: u64,
    /// Receives whether the agent had events up to `at_least` left to handle.
    pub agent_behind: Arc<AtomicBool>,
    /// Receives whether it has committed something.
    pub has_written: Arc<AtomicBool>,
    /// Set if the client requests the answers one at a time.
    pub step: Option<Arc<Step>>,
    /// The activity whose work it is.
    pub activity: Option<Arc<Activity>>,
    /// The span of the request or the attempt that has asked, if the node traces.
    pub span: Option<SpanId>,
}

/// What goes back along a chain of calls beside the answers, as the [`GoalContext`] goes down it.
#[derive(Clone, Debug, Default)]
pub struct Reports {
    /// The rebuild that has called, which learns what was refused.
    pub rebuild: Option<CallingRebuild>,
    /// Receives what the goal has read, if its context asks for that.
    pub reads: Option<Arc<Reads>>,
}

impl Goal {
    /// Returns a goal that an agent calls, on the current facts.
    pub fn call(term: Vec<u8>, chunk: u32, context: GoalContext) -> Self {
        Self {
            kind: GoalKind::Call,
            text: GoalText::Term { term },
            chunk,
            limit: None,
            context,
            once: None,
            receipt: None,
            reports: Reports::default(),
            min_index: 0,
            agent_behind: Arc::default(),
            has_written: Arc::default(),
            step: None,
            activity: None,
            span: synod_space::spans::current(),
        }
    }

    /// Has the goal tell what it reads, for a live goal. It may then change nothing.
    pub fn report_reads(&mut self, to: Arc<Reads>) {
        (self.context.is_read_only, self.context.tells_reads) = (true, true);
        self.reports.reads = Some(to);
    }

    /// Has the goal solved for a rebuild. It may then change nothing.
    pub fn report_refusals(&mut self, to: CallingRebuild) {
        self.context.is_read_only = true;
        self.reports.rebuild = Some(to);
    }

    /// Returns the encoded goal that asks an agent what it exports.
    pub fn exports_term() -> Vec<u8> {
        Term::structure("$exports", [Term::Var(0)]).encode().unwrap_or_default()
    }

    /// Whether it is that goal, which runs nothing of the agent's program.
    pub fn asks_for_exports(&self) -> bool {
        matches!(&self.text, GoalText::Term { term } if *term == Self::exports_term())
    }

    /// Returns the client's number of a transaction, which makes it happen once.
    pub fn transaction_number(&self) -> Option<Once> {
        self.once.filter(|_| matches!(self.kind, GoalKind::Transact))
    }
}

/// Depth of calls between agents, at most. Each holds an engine.
pub const MAX_CALL_DEPTH: u32 = 8;

/// Returns what a client is kept to.
pub fn scope_of(visitor: Option<&Visitor>) -> Option<&Scope> {
    visitor?.scope.as_ref()
}

/// Returns the context of a client's goal.
pub fn context_of(visitor: Option<Visitor>) -> GoalContext {
    let rights = Rights::Own.within(scope_of(visitor.as_ref()).cloned());
    let is_read_only = visitor.as_ref().is_some_and(|visitor| !visitor.may_write);
    GoalContext { is_read_only, ..GoalContext::of(visitor.map(caller_of), rights) }
}

/// Returns the caller that a visitor is for programs.
fn caller_of(visitor: Visitor) -> Caller {
    let is_acted = visitor.is_acted();
    let (role, caller_claims) = match visitor.credential {
        // The request of another member has a scope. That member's administrator gets no more than the user's rights here.
        Credential::Acted(caller_claims) if visitor.scope.is_some() => {
            (Caller::USER.to_owned(), caller_claims)
        }
        Credential::Acted(caller_claims) => (Caller::ADMIN.to_owned(), caller_claims),
        Credential::Token => (Caller::VISITOR.to_owned(), String::new()),
        Credential::User(caller_claims) => (Caller::USER.to_owned(), caller_claims),
        Credential::Webhook(caller_claims) => (Caller::WEBHOOK.to_owned(), caller_claims),
        Credential::Member(role) => (role, String::new()),
    };
    Caller { agent: String::new(), node: visitor.name, role, claims: caller_claims, is_acted }
}
