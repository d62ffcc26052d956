//! A goal, the context that goes with it, and what its client is told.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use synod_api::{ErrorBody, Once};
use synod_core::time::Time;
use synod_engine_api::activity::work_in;
use synod_engine_api::frame::{Answer, Caller, GoalKind, GoalText, KnownPasses};
use synod_term::shape;

/// The number of a goal on its node.
pub type GoalId = u64;

/// Whom the engines and the places in the queue are counted against. The default is the node's owner.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Share(Option<Arc<str>>);

impl Share {
    /// Returns the share of a user, a token, another node or an agent.
    pub fn of(caller: &Caller) -> Self {
        Self::named(&format!("{} {} {}", caller.role, caller.agent, caller.node))
    }

    /// Returns a share for work that has no caller.
    pub fn named(name: &str) -> Self {
        Self(Some(name.into()))
    }
}

/// On whose behalf, and within which bounds, a goal runs. Its engine has it, and passes it on to the goals that it calls.
#[derive(Clone, Debug, Default)]
pub struct GoalContext<R> {
    /// Who calls, if it may only call what the program exports.
    pub caller: Option<Caller>,
    /// The share of the first caller in a chain of calls.
    pub share: Share,
    /// What the goal can call and send to. Only goals with equal rights share an engine.
    pub rights: R,
    /// Whether the goal may change nothing: neither facts nor anything outside.
    pub is_read_only: bool,
    /// The index of the past facts that the goal is solved on. Such a goal may change nothing either.
    pub as_of: Option<u64>,
    /// Whether the goal is live, or called for a live one, and so tells what it reads.
    pub tells_reads: bool,
    /// The index that the facts must have reached.
    pub at_least: u64,
    /// When the caller stops waiting. A goal that has no engine by then is not run.
    pub deadline: Option<Time>,
    /// How many calls between agents led to the goal.
    pub depth: u32,
    /// If the goal follows from a secret input: the encoded list of the arguments that are known to be secret.
    pub secrets: Vec<u8>,
    /// What is left out of a live goal.
    pub known: Option<Arc<KnownPasses>>,
}

impl<R> GoalContext<R> {
    /// Whether the goal may neither write nor send.
    pub fn only_reads(&self) -> bool {
        self.is_read_only || self.as_of.is_some()
    }
}

impl<R: Clone> GoalContext<R> {
    /// Returns the context of a client's goal.
    pub fn of(caller: Option<Caller>, rights: R) -> Self {
        let share = caller.as_ref().map(Share::of).unwrap_or_default();
        Self {
            caller,
            share,
            rights,
            is_read_only: false,
            as_of: None,
            tells_reads: false,
            at_least: 0,
            deadline: None,
            depth: 0,
            secrets: Vec::new(),
            known: None,
        }
    }

    /// Returns the context of a goal that this one calls. The callee may be in another space, where `at_least` means nothing.
    #[must_use]
    pub fn for_call(&self, caller: Caller, deadline: Time) -> Self {
        // What handlers call must not use up the owner's share.
        let share = if self.share.0.is_some() { self.share.clone() } else { Share::of(&caller) };
        Self {
            caller: Some(caller),
            share,
            rights: self.rights.clone(),
            is_read_only: self.is_read_only,
            as_of: self.as_of,
            tells_reads: self.tells_reads,
            at_least: 0,
            deadline: Some(deadline),
            depth: self.depth + 1,
            secrets: Vec::new(),
            known: None,
        }
    }
}

/// What the state machine knows of a goal.
#[derive(Clone, Debug)]
pub struct Goal<R> {
    /// How it is solved.
    pub kind: GoalKind,
    /// The goal itself.
    pub text: GoalText,
    /// The answers after which the engine waits. With 0 they are few at first, and more each time.
    pub chunk: u32,
    /// The most answers.
    pub limit: Option<u64>,
    /// The client's number of a transaction, which makes it happen once.
    pub once: Option<Once>,
    /// The label of that number's session. A command has one author, so only equal labels share a commit.
    pub label: Option<String>,
    /// Its idempotency key.
    pub key: Option<String>,
    /// Whether its client requests each chunk.
    pub is_stepped: bool,
    /// Whether it cannot run beside others whatever it calls, as the call of a rebuild.
    pub needs_own_engine: bool,
    /// Its context.
    pub context: GoalContext<R>,
}

/// Stands for the name with which a goal begins. Goals of one name tend to behave alike.
pub(super) type Name = u64;

impl<R> Goal<R> {
    pub(super) fn is_transaction(&self) -> bool {
        matches!(self.kind, GoalKind::Transact)
    }

    /// Whether it may be tried in a group. An engine can give a member up, so a read must not act behind the node's back.
    pub(super) fn may_share(&self, acts_itself: bool) -> bool {
        let is_fit = match self.kind {
            GoalKind::Transact => !self.context.is_read_only,
            GoalKind::Live => true,
            GoalKind::Query | GoalKind::Terms | GoalKind::Call => {
                !acts_itself && (!self.is_stepped || self.chunk == 0)
            }
            GoalKind::Why { .. }
            | GoalKind::Part { .. }
            | GoalKind::Trace { .. }
            | GoalKind::Locate { .. } => false,
        };
        is_fit && !self.needs_own_engine && self.context.as_of.is_none() && self.limit != Some(0)
    }

    /// Whether both are the same transaction, sent twice.
    pub(super) fn is_copy_of(&self, other: &Self) -> bool {
        let number = |goal: &Self| goal.once.map(|once| (once.session, once.seq));
        self.once.is_some() && number(self) == number(other)
            || self.key.is_some() && self.key == other.key
    }

    pub(super) fn name(&self) -> Name {
        let name = match &self.text {
            GoalText::Text { text } => text.split('(').next(),
            GoalText::Typed { name, .. } => Some(name.as_str()),
            GoalText::Term { term } => {
                shape::predicate(work_in(term).unwrap_or(term)).map(|(name, _)| name)
            }
        };
        let mut hasher = DefaultHasher::new();
        (name, self.is_transaction()).hash(&mut hasher);
        hasher.finish()
    }
}

/// An event of a goal that is being solved.
#[derive(Debug)]
pub enum SideEvent {
    /// Some answers.
    Answers(Vec<Answer>),
    /// What the goal has printed.
    Output(Vec<u8>),
    /// The goal waits until more answers are requested.
    More,
    /// There are no further answers; the last event.
    End {
        /// The last answers, if they were not sent before.
        answers: Vec<Answer>,
        /// Whether there was any answer.
        succeeded: bool,
        /// Whether there may be more than were wanted.
        more: bool,
        /// The index of the commit, or of the facts that were read.
        index: u64,
        /// For how long another node has known of no leader, if it solved the goal.
        stale_ms: Option<u64>,
    },
    /// The goal threw; the last event.
    Threw {
        /// The ball as text.
        text: String,
        /// The encoded ball.
        term: Option<Vec<u8>>,
    },
    /// The goal cannot be read, or its engine ended; the last event.
    Failed(ErrorBody),
}

impl SideEvent {
    /// The end of a goal whose client wants no more of it.
    pub fn stopped() -> Self {
        let answers = Vec::new();
        Self::End { answers, succeeded: true, more: true, index: 0, stale_ms: None }
    }

    /// The end of a transaction that was committed before.
    pub fn committed_before(index: u64, answer: Option<Answer>) -> Self {
        let answers = answer.into_iter().collect();
        Self::End { answers, succeeded: true, more: false, index, stale_ms: None }
    }
}

/// Whether a transaction's commit is sent without its engine waiting for it, and its results are held back meanwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Hold {
    /// The engine waits.
    No,
    /// The goal runs on the facts that this node has. Its commit proves that they were current.
    Unproven,
    /// The goal has proposed nothing, so it has waited for the leader's index, and runs again.
    Fresh,
}

/// Why a goal goes back into the queue. Nothing has come of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Setback {
    /// Its group has not got to it.
    Later,
    /// It is slow, or does what a member of a group cannot do.
    Unfit,
    /// Its group has failed as a whole. Alone, each member is told why.
    Apart,
    /// Its group has waited for a reservation, which another caller's member may have met.
    Stalled,
    /// Its engine was out of date, or met a damaged table.
    Engine,
    /// The budget had no room for its engine, which had this size.
    Memory(u64),
    /// It has proposed nothing in a held run.
    Unproven,
    /// Its held commit has met a conflict.
    Conflict,
    /// It was about to do what cannot be held back.
    Acts,
    /// Its held commit was not taken.
    Unheld,
}

/// A goal in the queue or in a run.
#[derive(Debug)]
pub(super) struct Member<R> {
    pub(super) id: GoalId,
    pub(super) goal: Goal<R>,
    pub(super) name: Name,
    pub(super) hold: Hold,
    /// Whether it may be a member of a larger group.
    pub(super) may_share: bool,
    /// Whether only goals of its own share may be in its group.
    pub(super) keeps_to_share: bool,
    /// How many engines it has lost. After one, it gets a new engine.
    pub(super) losses: u32,
    /// The memory that its engine is known to need.
    pub(super) need: u64,
}

impl<R: PartialEq> Member<R> {
    /// Changes how it is tried next, so that the same setback cannot go on for ever.
    pub(super) fn suffer(&mut self, setback: Setback) {
        match setback {
            Setback::Later => {}
            Setback::Unfit => self.may_share = false,
            Setback::Apart => (self.may_share, self.hold) = (false, Hold::No),
            Setback::Stalled => self.keeps_to_share = true,
            Setback::Engine => (self.losses, self.hold) = (self.losses + 1, Hold::No),
            // It was still growing.
            Setback::Memory(bytes) => {
                (self.losses, self.may_share, self.need) = (self.losses + 1, false, 2 * bytes);
            }
            Setback::Unproven => self.hold = Hold::Fresh,
            Setback::Conflict | Setback::Acts | Setback::Unheld => self.hold = Hold::No,
        }
    }

    /// Whether it can be in one group with these.
    pub(super) fn fits(&self, group: &[Self]) -> bool {
        let Some(first) = group.first() else { return true };
        let (own, theirs) = (&self.goal, &first.goal);
        own.is_transaction() == theirs.is_transaction()
            && self.hold == first.hold
            && own.label == theirs.label
            && own.once.is_some() == theirs.once.is_some()
            && own.context.rights == theirs.context.rights
            && self.keeps_to_share == first.keeps_to_share
            && (!self.keeps_to_share || own.context.share == theirs.context.share)
            && !(own.is_transaction() && group.iter().any(|it| own.is_copy_of(&it.goal)))
    }
}
