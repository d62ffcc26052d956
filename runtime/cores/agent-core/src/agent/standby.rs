//! Standby and failover of agents. An agent of mode `one` runs on one node of its space, the holder. Other nodes
//! that started it with the same program stand by with the program loaded, and take over when no node holds it.
//!
//! The log says which node is the holder. A node that stops an agent releases it, and the leader does so for a node
//! that is gone. If two nodes claim the agent at the same time, only the first claim after an epoch is accepted. A node
//! whose program the agent has left behind claims nothing: it would write the facts that the change was to prevent.
//!
//! [`Standby`] decides what to do at each check of the holder. The caller checks at [`Standby::next_check`], carries out the
//! [`StandbyStep`], and passes the answers back.

use super::outbox::Outbox;
use crate::action::{Action, Interest, Note, Question};
use crate::input::{Answer, View};
use crate::standing::{Holder, Outdated, Standing};
use crate::tenure::{Program, Tenure};
use std::time::Duration;
use synod_core::kb::Position;
use synod_core::time::Time;
use synod_engine_api::frame::{Level, Source};

/// The shortest interval between two checks of the holder: the state is not read for each command.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// The longest interval between two checks of the holder.
const MAX_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// An engine whose replica ages is kept so many times as long as its renewal has taken, up to a limit. Under load a replica
/// ages several times a second, and a takeover replaces an engine that is too far behind.
const KEEP_FACTOR: u32 = 100;
const MAX_KEEP_TIME: Duration = Duration::from_secs(60);
/// How long a node that lacks events of an agent leaves it to the others.
const GAP_DELAY: Duration = Duration::from_secs(10);
const GAP_REASON: &str = "this node lacks events that the agent has not handled, so it waits ten seconds for a standby \
     to take over";

#[derive(Default)]
pub(super) struct Standby {
    has_engine: bool,
    /// Whether anything has happened since the last check.
    has_news: bool,
    /// None if an engine has just been started.
    checked_at: Option<Time>,
    /// What the last check has found.
    standing: Box<Standing>,
    /// Where it has said that the agent runs.
    runs_on: Option<String>,
    /// The hash of the holder's program that it has last tried to load.
    tried: Option<[u8; 32]>,
    free_since: Option<Time>,
    /// Whether the node lacked a permission at the last check.
    was_unfit: bool,
    /// When the running renewal of an ageing engine has begun, and until when the engine is not renewed again.
    renewing_since: Option<Time>,
    kept_until: Time,
}

/// What the agent has to do for a standby.
#[derive(Debug)]
pub(super) enum StandbyStep {
    Wait,
    Ask(Question),
    /// Start a fresh engine.
    Load,
    /// Run the agent in this epoch, from this cursor.
    Serve(u64, Position),
    /// The space is closed.
    End,
}

/// With what this node would take the agent over.
pub(super) struct Candidate<'a> {
    pub(super) tenure: &'a Tenure,
    pub(super) program: &'a Program,
    /// See [`Settings::shared`](super::Settings::shared).
    pub(super) shared: &'a mut Option<[u8; 32]>,
}

impl Standby {
    pub(super) fn with_engine() -> Self {
        Self { has_engine: true, ..Self::default() }
    }

    pub(super) fn has_engine(&self) -> bool {
        self.has_engine
    }

    pub(super) fn wake(&mut self) {
        self.has_news = true;
    }

    pub(super) fn on_load(&mut self, now: Time, has_succeeded: bool) {
        self.has_engine |= has_succeeded;
        self.checked_at = (!self.has_engine).then_some(now);
        if let Some(since) = self.renewing_since.take() {
            self.kept_until = now + (now.since(since) * KEEP_FACTOR).min(MAX_KEEP_TIME);
        }
    }

    pub(super) fn next_check(&self) -> Time {
        let is_soon = self.has_news && self.has_engine;
        let interval = if is_soon { MIN_CHECK_INTERVAL } else { MAX_CHECK_INTERVAL };
        self.checked_at.map_or(Time::ZERO, |at| at + interval)
    }

    pub(super) fn interest(&self) -> Interest {
        Interest { engine: false, changes: !self.has_news, timeout: Some(self.next_check()) }
    }

    pub(super) fn check(&mut self, view: &impl View, now: Time) -> StandbyStep {
        self.has_news = false;
        // The node may soon drop changes that the engine lacks. A fresh one starts from a snapshot.
        let is_due = self.checked_at.is_some() && self.kept_until <= now && view.is_engine_ageing();
        self.renewing_since = is_due.then_some(now);
        match !self.has_engine || is_due {
            true => StandbyStep::Load,
            false => StandbyStep::Ask(Question::Standing),
        }
    }

    pub(super) fn on_answer<C>(
        &mut self,
        view: &impl View,
        answer: Answer,
        me: Candidate<'_>,
        now: Time,
        out: &mut Outbox<C>,
    ) -> StandbyStep {
        self.checked_at = Some(now);
        let before = std::mem::take(&mut self.standing);
        match answer {
            Answer::Standing(Standing { is_open: false, .. }) => StandbyStep::End,
            Answer::Standing(standing) => self.on_holder(view, standing, me, now, out),
            Answer::FileHash(here) if here == before.program => {
                // Once only, since a file that does not load would start an engine at each check.
                self.tried = here;
                StandbyStep::Load
            }
            Answer::FileHash(_) => {
                out.note(Note::Outdated(Outdated::Replaced));
                StandbyStep::Wait
            }
            Answer::Claim(Ok((epoch, cursor))) => StandbyStep::Serve(epoch, cursor),
            // Another node was first, or there is no quorum.
            Answer::Claim(Err((why, is_disk_low))) => {
                out.note(Note::Waiting(why.message.clone()));
                out.log(
                    Level::Info,
                    format!("this node did not take over the agent: {}", why.message),
                );
                if is_disk_low {
                    give_way(&before, me.tenure, me.program, out);
                }
                StandbyStep::Wait
            }
            _ => unreachable!("{answer:?} answers another question"),
        }
    }

    fn on_holder<C>(
        &mut self,
        view: &impl View,
        standing: Standing,
        me: Candidate<'_>,
        now: Time,
        out: &mut Outbox<C>,
    ) -> StandbyStep {
        // The engine's sandbox has only the folders that were there when it started.
        if std::mem::replace(&mut self.was_unfit, standing.is_unfit) && !standing.is_unfit {
            self.has_engine = false;
            return StandbyStep::Load;
        }
        let holder = standing.holder(&me.tenure.node, me.program);
        let (said, is_held) = (self.runs_on.take(), matches!(holder, Holder::Node(_)));
        // The holder has been sent these too: after a takeover they would be handled a second time.
        if is_held || said.is_some() {
            view.mailbox().remove(|trigger| trigger.source() == Source::Everyone);
        }
        self.free_since.take_if(|_| is_held);
        match (standing.outdated(me.program, *me.shared), holder) {
            (Some(Outdated::Replaced), _) if self.tried != standing.program => {
                *self.standing = standing;
                return StandbyStep::Ask(Question::FileHash);
            }
            (Some(why), _) => {
                out.note(Note::Outdated(why));
                // The log may name this node as the holder from before it was started.
                if matches!(why, Outdated::Unfit) {
                    give_way(&standing, me.tenure, me.program, out);
                }
            }
            (None, Holder::FreeWithGap)
                if now < *self.free_since.get_or_insert(now) + GAP_DELAY =>
            {
                out.note(Note::Waiting(GAP_REASON.to_owned()));
                // The log may name this node as the holder from before it was started.
                give_way(&standing, me.tenure, me.program, out);
            }
            (None, Holder::Free | Holder::FreeWithGap) => {
                let claim = me.tenure.claim(me.program, standing.epoch);
                *self.standing = standing;
                return StandbyStep::Ask(Question::Claim(claim));
            }
            (None, Holder::Node(node)) => {
                let is_same = standing.program == Some(me.program.hash);
                let runs = if is_same { node } else { format!("{node}, with another program") };
                self.runs_on = Some(runs.clone());
                if is_same {
                    set_shared(me.shared, me.program.hash, out);
                }
                if said.as_ref() != Some(&runs) {
                    out.log(
                        Level::Info,
                        format!("this node is a standby: the agent runs on node {runs}"),
                    );
                    out.note(Note::Standby { runs_on: runs, has_other_program: !is_same });
                }
            }
        }
        StandbyStep::Wait
    }
}

/// Releases the agent if the log names this node as its holder, so that a standby takes over.
pub(super) fn give_way<C>(
    standing: &Standing,
    tenure: &Tenure,
    program: &Program,
    out: &mut Outbox<C>,
) {
    let is_holder = standing.holder.as_ref() == Some(&tenure.node);
    if is_holder && standing.has_standbys(program) {
        out.act(Action::Release(standing.epoch, None));
    }
}

/// Notes that a program of this node is the agent's in the log.
pub(super) fn set_shared<C>(shared: &mut Option<[u8; 32]>, program: [u8; 32], out: &mut Outbox<C>) {
    if shared.replace(program) != Some(program) {
        out.note(Note::Shared(program));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::tests::{Space, program};

    /// Tells a standby that the agent has this holder and program.
    fn see(
        standby: &mut Standby,
        shared: &mut Option<[u8; 32]>,
        holder: Option<&str>,
        hash: [u8; 32],
    ) -> StandbyStep {
        let mut standing = Standing::default();
        (standing.is_open, standing.epoch, standing.program) = (true, 7, Some(hash));
        standing.members = vec!["here".into(), "there".into()];
        standing.holder = holder.map(str::to_owned);
        let tenure = Tenure { node: "here".into(), ..Tenure::default() };
        let me = Candidate { tenure: &tenure, program: &program(), shared };
        let (answer, mut out) = (Answer::Standing(standing), Outbox::<()>::new());
        standby.on_answer(&Space::default(), answer, me, Time::ZERO, &mut out)
    }

    #[test]
    fn under_load_a_standby_spends_little_of_its_time_on_fresh_engines() {
        let (mut standby, mut now, mut loads) = (Standby::with_engine(), Time::ZERO, 0);
        let busy = Space { is_engine_ageing: true, ..Space::default() };
        while now < Time::ZERO + Duration::from_secs(60) {
            let step = standby.check(&busy, now);
            now = now + Duration::from_millis(200);
            if let StandbyStep::Load = step {
                standby.on_load(now, true);
                loads += 1;
            } else {
                see(&mut standby, &mut None, Some("there"), program().hash);
            }
        }
        assert_eq!(loads, 3);
    }

    #[test]
    fn a_free_agent_is_claimed_unless_it_has_left_this_program_behind() {
        let (mut standby, mut shared, own) = (Standby::with_engine(), None, program().hash);
        assert!(matches!(see(&mut standby, &mut shared, Some("there"), own), StandbyStep::Wait));
        let step = see(&mut standby, &mut shared, None, own);
        assert!(matches!(step, StandbyStep::Ask(Question::Claim(claim)) if claim.after == 7));
        let step = see(&mut standby, &mut shared, None, [9; 32]);
        assert!(matches!(step, StandbyStep::Ask(Question::FileHash)), "{step:?}");
    }
}
