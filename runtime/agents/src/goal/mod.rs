//! A goal to be solved, and the events that come of it.

pub(crate) mod activity;
pub(crate) mod frames;
pub(crate) mod group_member;
pub(crate) mod open_call;
pub(crate) mod pipeline;
pub(crate) mod rebuild_calls;
pub(crate) mod step;
pub(crate) mod together;

use rebuild_calls::CallingRebuild;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use step::Step;
use synod_agent_core::agenda::Activity;
use synod_api::{Credential, ErrorBody, Once, Scope, Visitor};
use synod_core::receipt::Receipt;
use synod_net::Rights;
use synod_prolog::frame::{self, Answer, Caller, GoalKind, GoalText};
use synod_term::Term;

/// A goal to be solved.
#[derive(Clone, Debug)]
pub(crate) struct Goal {
    pub(crate) kind: GoalKind,
    pub(crate) text: GoalText,
    /// The answers after which the engine waits. With 0 they are few at first, and more each time.
    pub(crate) chunk: u32,
    pub(crate) limit: Option<u64>,
    pub(crate) at_least: u64,
    /// Solves the goal on the facts of this index.
    pub(crate) as_of: Option<u64>,
    pub(crate) once: Option<Once>,
    /// What its commit leaves for a request with an idempotency key, still without the answer.
    pub(crate) receipt: Option<Receipt>,
    /// How many calls between agents led to the goal.
    pub(crate) depth: u32,
    /// The other agent or node that calls, which may only call what the program exports.
    pub(crate) caller: Option<Caller>,
    /// Whether the goal may change nothing: neither facts nor anything outside.
    pub(crate) is_read_only: bool,
    pub(crate) for_rebuild: Option<CallingRebuild>,
    /// Receives whether the agent had events up to `at_least` left to handle.
    pub(crate) agent_behind: Arc<AtomicBool>,
    /// Receives whether it has committed something.
    pub(crate) has_written: Arc<AtomicBool>,
    /// Limits what the goal can call and send to.
    pub(crate) rights: Rights,
    pub(crate) step: Option<Arc<Step>>,
    /// Receives what a goal of [`GoalKind::Live`] has read.
    pub(crate) reads: Option<Arc<Reads>>,
    /// The activity whose work it is.
    pub(crate) activity: Option<Arc<Activity>>,
}

/// What the answers of a goal depend on.
#[derive(Debug, Default)]
pub(crate) struct Reads {
    /// The facts of its agent. They are told once, before the last answers.
    pub(crate) facts: OnceLock<Vec<frame::Reading>>,
    /// Whether it has asked other agents or the node, which tell of no changes.
    pub(crate) has_asked_others: AtomicBool,
}

impl Goal {
    /// Returns a goal that an agent calls, on the current facts.
    pub(crate) fn call(term: Vec<u8>, chunk: u32, depth: u32) -> Self {
        Self {
            kind: GoalKind::Call,
            text: GoalText::Term { term },
            chunk,
            limit: None,
            at_least: 0,
            as_of: None,
            once: None,
            receipt: None,
            depth,
            caller: None,
            is_read_only: false,
            for_rebuild: None,
            agent_behind: Arc::default(),
            has_written: Arc::default(),
            rights: Rights::Own,
            step: None,
            reads: None,
            activity: None,
        }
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

/// An event of a goal that is being solved.
#[derive(Debug)]
pub(crate) enum SideEvent {
    Answers(Vec<Answer>),
    Output(Vec<u8>),
    /// The goal waits until more answers are requested.
    More,
    /// There are no further answers; the last event.
    End {
        /// The last answers, if they were not sent before.
        answers: Vec<Answer>,
        succeeded: bool,
        more: bool,
        index: u64,
        /// For how long another node has known of no leader, if it solved the goal.
        stale_ms: Option<u64>,
    },
    /// The goal threw; the last event.
    Threw {
        text: String,
        term: Option<Vec<u8>>,
    },
    /// The goal cannot be read, or its engine ended; the last event.
    Failed(ErrorBody),
}

impl SideEvent {
    /// The end of a goal whose client wants no more of it.
    pub(crate) fn stopped() -> Self {
        let answers = Vec::new();
        Self::End { answers, succeeded: true, more: true, index: 0, stale_ms: None }
    }
}

/// Depth of calls between agents, at most. Each holds an engine.
pub(crate) const MAX_CALL_DEPTH: u32 = 8;

/// Returns what a client is kept to.
pub(crate) fn scope_of(visitor: Option<&Visitor>) -> Option<&Scope> {
    visitor?.scope.as_ref()
}

/// Returns the caller that a visitor is for programs.
pub(crate) fn caller_of(visitor: Visitor) -> Caller {
    let (role, claims) = match visitor.credential {
        Credential::Token => (Caller::VISITOR.to_owned(), String::new()),
        Credential::User(claims) => (Caller::USER.to_owned(), claims),
        Credential::Member(role) => (role, String::new()),
    };
    Caller { agent: String::new(), node: visitor.name, role, claims }
}
