//! The state of an agent, and which step each input leads to.
//!
//! [`Agent`] is made of parts, each with its own state and rules: `Serving`, `Standby`, `NextEngine`, `Deaths`, `Retries`,
//! `Rebuilding`, `Begun`, `Proposal` and `Commit`. A part adds what it reports to the `Outbox`, and returns what concerns the others.
//! Only the agent asks questions and changes its phase: here, and in `dispatch.rs`, `runs.rs`, `passing.rs`, `restarts.rs`
//! and `takeover.rs`.

mod begun;
mod commit;
mod deaths;
mod dispatch;
mod next_engine;
mod outbox;
mod passing;
mod proposal;
mod rebuilding;
mod restarts;
mod retries;
mod runs;
mod serving;
mod standby;
mod takeover;
#[cfg(test)]
mod tests;

pub use serving::MAX_CURSOR_LAG;

use crate::action::{Action, Interest, LettersFirst, Note, Order, Question};
use crate::failures::Failures;
use crate::input::{Answer, Input, LoadReason, Release, Request, View};
use crate::letters::NewLetter;
use crate::selection::Wanted;
use crate::standing::Standing;
use crate::tenure::{Program, Tenure};
use crate::triggers::{Item, Queue, Timers};
use begun::Begun;
use commit::{Commit, reclaim};
use deaths::Deaths;
use next_engine::NextEngine;
use outbox::Outbox;
use proposal::Proposal;
use rebuilding::Rebuilding;
use retries::Retries;
use serving::Serving;
use standby::{Candidate, Standby, StandbyStep};
use std::collections::VecDeque;
use synod_api::AgentOptions;
use synod_core::command::Claim;
use synod_core::kb::Position;
use synod_core::time::Time;
use synod_engine_api::frame::Level;

/// How an agent was started.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// Its name on this node.
    pub name: String,
    /// Its limits, and whether it is a rebuild.
    pub options: AgentOptions,
    /// What the names of its facts begin with, if it is a rebuild.
    pub rebuild_prefix: Option<String>,
    /// The hash of the last program on this node that was the agent's in the log.
    pub shared: Option<[u8; 32]>,
    /// Whether its program has changed since it last had its letters.
    pub is_mended: bool,
}

/// One agent on one node. `C` stands for a client.
pub struct Agent<C> {
    settings: Settings,
    /// The program that its engine has.
    program: Program,
    tenure: Tenure,
    phase: Phase,
    pending: Option<Pending>,
    next_engine: NextEngine<C>,
    queue: Queue,
    timers: Timers,
    retries: Retries<C>,
    failures: Failures,
    deaths: Deaths,
    rebuilding: Rebuilding,
    /// Whether `on(start)` has been handled since it began anew, or has changed.
    is_started: bool,
    begun: Begun,
    /// The number of the last batch.
    batches: u64,
    /// Requests that wait for the open question.
    requests: VecDeque<(Request, C)>,
    out: Outbox<C>,
    now: Time,
}

enum Phase {
    /// An engine handles its triggers.
    Serving(Serving),
    /// It has no engine, and starts one at this time.
    Down(Time),
    /// It has no engine until somebody has the program loaded again.
    Paused,
    /// Another node may run it.
    Standby(Standby),
    Ended,
}

impl Phase {
    /// Whether an engine works on a batch.
    fn is_busy(&self) -> bool {
        matches!(self, Self::Serving(serving) if !serving.is_idle())
    }

    fn with_engine(&mut self, change: impl FnOnce(&mut Serving)) {
        if let Self::Serving(serving) = self {
            change(serving);
        }
    }
}

/// What the open question is for.
enum Pending {
    /// The next batch, with the index that the question is about.
    Batch(u64),
    Retry,
    Run(Box<Proposal>),
    /// Telling the engine of a proposal's conflict.
    Conflict(u64),
    /// Giving up a trigger on which engines have died.
    Letter(Box<Item>, NewLetter),
    Commit(Box<Commit>),
    CheckHeld,
    /// A new epoch for the next engine's program, and whether the last one is this node's.
    Epoch(Box<Program>, bool),
    /// The router of this epoch.
    Router,
    Standby,
}

/// What a command of the agent is for.
enum Purpose {
    Run(Box<Proposal>),
    Letter(Box<Item>, NewLetter),
    /// Moving the cursor of an idle agent.
    Cursor(Position),
    /// It is the claim of an agent that was released while it had nothing to write.
    Reclaim,
}

impl<C: Clone> Agent<C> {
    /// Returns an agent whose first engine has loaded its program. It stands by unless the tenure has an epoch. A
    /// partition makes one claim, and ends if that is refused.
    pub fn new(settings: Settings, program: Program, tenure: Tenure, now: Time) -> Self {
        let mut agent = Self {
            phase: Phase::Standby(Standby::with_engine()),
            pending: None,
            next_engine: NextEngine::none(),
            queue: Queue::new(&tenure.agent, tenure.cursor, &program),
            timers: Timers::default(),
            retries: Retries::new(settings.is_mended),
            failures: Failures::new(&settings.options, program.letters),
            deaths: Deaths::default(),
            rebuilding: Rebuilding::new(&settings),
            is_started: false,
            begun: Begun::default(),
            batches: 0,
            requests: VecDeque::new(),
            out: Outbox::new(),
            settings,
            program,
            tenure,
            now,
        };
        agent.queue.go_to(agent.rebuilding.first_unread(agent.tenure.cursor));
        agent.is_started = agent.rebuilding.is_rebuild();
        if agent.tenure.is_partition() {
            let claim = agent.tenure.claim(&agent.program, agent.tenure.epoch);
            agent.ask(Question::Claim(claim), Pending::Standby);
        } else if agent.tenure.epoch > 0 {
            agent.serve();
        }
        agent
    }

    /// Takes in what has happened.
    pub fn handle(&mut self, now: Time, view: &impl View, input: Input<C>) {
        self.now = now;
        match input {
            // The commit shows whether the agent is held, and these would pile up while it waits.
            Input::Request(Request::CheckHeld, _) if self.pending.is_some() => {}
            Input::Request(request, client) => self.requests.push_back((request, client)),
            Input::Answer(answer) => self.on_answer(view, answer),
            Input::Frame(frame) => self.on_frame(view, frame),
            Input::Died(death) => self.on_death(view, death),
            Input::Behind => self.replace_engine(view),
            Input::Drained => {
                self.replace_engine(view);
                self.phase = Phase::Paused;
            }
            Input::Loaded(loaded) => self.next_engine.on_loaded(loaded),
            Input::LogEnd(at, index) => self.on_log_end(view, at, index),
            Input::Changed => self.wake(view),
            Input::Timeout => match self.pending.take() {
                Some(Pending::Commit(commit)) if commit.delayed_until().is_some() => {
                    self.try_again(view, commit)
                }
                None => self.on_timeout(view),
                open => self.pending = open,
            },
        }
    }

    /// Returns what is to be done next. All that was returned before has to be done.
    pub fn poll(&mut self, now: Time, view: &impl View) -> Option<Action<C>> {
        self.now = now;
        while self.out.peek().is_none() && self.pending.is_none() && self.advance(view) {}
        if let Some(Action::Engine(_)) = self.out.peek() {
            // The time that an engine has waited for the node is not its own.
            self.phase.with_engine(|it| it.hear(self.now));
        }
        self.out.pop()
    }

    /// Returns what it waits for, once there is nothing to be done.
    pub fn interest(&self) -> Interest {
        let until = |timeout| Interest { timeout, ..Interest::default() };
        match (&self.pending, &self.phase) {
            (Some(Pending::Commit(commit)), _) => until(commit.delayed_until()),
            (None, Phase::Serving(serving)) => {
                serving.interest(self.batch_limit(), self.timers.next())
            }
            (None, Phase::Down(at)) if !self.next_engine.exists() => until(Some(*at)),
            (None, Phase::Standby(standby)) if !self.next_engine.exists() => standby.interest(),
            _ => Interest::default(),
        }
    }

    /// Returns the changes that it has to be told of at once, if others may wait for a moment.
    pub fn wanted(&self) -> Option<Wanted> {
        let is_idle = matches!(self.phase, Phase::Serving(serving) if serving.is_idle());
        (is_idle && !self.rebuilding.is_rebuild() && !self.timers.are_waiting())
            .then(|| self.queue.scan.selection.wanted())
    }

    /// Whether something has come up that waits neither for a turn nor for a quorum.
    pub fn is_ending(&self, view: &impl View) -> bool {
        let ends =
            |it: &Request| matches!(it, Request::Stop(_) | Request::Load(LoadReason::Restart));
        view.is_stopping() || self.requests.iter().any(|(request, _)| ends(request))
    }

    /// Takes the most urgent step that is due. Returns false if there is none.
    fn advance(&mut self, view: &impl View) -> bool {
        match &self.phase {
            Phase::Ended => return false,
            _ if !self.requests.is_empty() => self.next_request(view),
            _ if self.next_engine.is_due(self.phase.is_busy()) => self.take_over(view),
            Phase::Serving(_) if self.retries.first() == LettersFirst::Due => {
                self.ask(Question::Letters(None), Pending::Retry);
            }
            Phase::Serving(serving) if serving.may_have_batch() => self.dispatch(view),
            _ if self.next_engine.exists() => return false,
            Phase::Down(at) if *at <= self.now => self.load(view, LoadReason::Renew, None),
            Phase::Standby(standby) if standby.next_check() <= self.now => self.check_holder(view),
            _ => return false,
        }
        true
    }

    fn next_request(&mut self, view: &impl View) {
        let Some((request, client)) = self.requests.pop_front() else { return };
        match (request, &self.phase) {
            (Request::Stop(release), _) => {
                // The client waits until the agent is dropped.
                self.requests.push_back((Request::Stop(Release::No), client));
                // The engine may be in the middle of a handler, whose writes are lost then.
                self.out.order(Order::Shutdown);
                self.leave_cursor(view);
                return self.end(release, Note::Stopped("stopped".to_owned()));
            }
            (Request::Load(reason), _) => self.load(view, reason, Some(client)),
            (Request::Retry(_), Phase::Standby(_)) => {
                self.out.log(
                    Level::Warning,
                    "dead letters can be retried only on the node that runs the agent",
                );
            }
            (Request::Retry(letters), _) => {
                self.retries.queue(letters, Some(client), &mut self.out)
            }
            (Request::MoveCursor, _) => {
                if let Some(to) = self.take_passed(view) {
                    // The client waits for the commit.
                    self.requests.push_front((Request::MoveCursor, client));
                    self.move_cursor(view, to, None);
                }
            }
            (Request::StopAfter(index), _) => self.queue.scan.last = Some(index),
            // A handler that runs is left to its end, since the answer of its `once_outside/2` would be lost.
            (Request::CheckHeld, phase) if self.tenure.is_partition() => {
                if !phase.is_busy() {
                    self.ask(Question::Standing, Pending::CheckHeld);
                }
            }
            (Request::CheckHeld, Phase::Serving(_)) => {
                self.ask(Question::Standing, Pending::CheckHeld);
            }
            // The next engine's first commit shows whether this node holds the agent.
            (Request::CheckHeld, _) => {}
        }
        self.wake(view);
    }

    fn on_answer(&mut self, view: &impl View, answer: Answer) {
        use {Answer as A, Pending as P};
        let Some(pending) = self.pending.take() else { return };
        match (pending, answer) {
            (P::Batch(index), A::NewerModule(newer)) => {
                self.phase.with_engine(|it| it.on_modules(index, newer))
            }
            (P::Batch(after), A::Changes(read)) => self.on_changes(view, after, read),
            (P::Retry, A::Letters(letters)) => {
                let keys = view.subjects();
                if let Some(item) = self.retries.take(&letters, keys.as_deref(), &mut self.out) {
                    self.send(view, vec![item]);
                }
            }
            (P::Run(run), A::Turn(turn)) => self.on_turn(view, run, turn),
            (P::Run(run), A::Letters(among)) => self.set_aside(view, run, &among),
            (P::Conflict(number), A::Turn(turn)) => self.after_conflict(number, turn),
            (P::Letter(item, new), A::Letters(among)) => self.give_up(view, *item, new, &among),
            (P::Commit(mut commit), A::Propose(verdict)) => {
                let (tenure, out) = (&mut self.tenure, &mut self.out);
                let step = commit.on_verdict(verdict, tenure, &self.program, self.now, out);
                self.follow_commit(view, commit, step);
            }
            (P::Commit(mut commit), A::Standing(standing)) => {
                let (tenure, out) = (&self.tenure, &mut self.out);
                let step = commit.on_standing(standing, tenure, &self.program, self.now, out);
                self.follow_commit(view, commit, step);
            }
            (P::CheckHeld, A::Standing(standing)) => self.check_held(&standing),
            (P::Router, A::Standing(standing)) => self.on_router(standing),
            (P::Epoch(program, _), A::Standing(standing)) => {
                // Placement alone takes a partition from another node.
                let after =
                    if self.tenure.is_partition() { self.tenure.epoch } else { standing.epoch };
                let claim = self.tenure.claim(&program, after);
                self.ask(Question::Claim(claim), P::Epoch(program, after == self.tenure.epoch));
            }
            (P::Epoch(program, was_here), A::Claim(claimed)) => {
                self.on_epoch(view, *program, was_here, claimed)
            }
            (P::Standby, A::Claim(Err((why, _)))) if self.tenure.is_partition() => self.end(
                Release::No,
                Note::Stopped(format!("this node did not take over the agent: {}", why.message)),
            ),
            (P::Standby, answer) => self.on_standby_answer(view, answer),
            (_, answer) => unreachable!("{answer:?} answers another question"),
        }
    }

    fn check_held(&mut self, standing: &Standing) {
        let is_held = standing.epoch == self.tenure.epoch && standing.holder.is_some();
        if self.tenure.is_partition() && standing.epoch != self.tenure.epoch {
            self.leave_partition();
        } else if !is_held && standing.is_open {
            self.commit(reclaim(&self.tenure, &self.program), Purpose::Reclaim);
        }
    }

    /// Stands by with a fresh engine, after another node has taken the agent over.
    fn stand_down(&mut self, view: &impl View) {
        if self.tenure.is_partition() {
            return self.leave_partition();
        }
        self.phase = Phase::Standby(Standby::default());
        self.out.act(Action::Kill);
        self.out.log(Level::Warning, "another node has taken over the agent");
        self.out.note(Note::Waiting("another node has taken over the agent".to_owned()));
        self.retries.drop_all("the agent stopped before it handled the event", &mut self.out);
        self.reset();
        // Clients that wait for a fresh engine wait for this one.
        self.load(view, LoadReason::Renew, None);
    }

    /// A partition never stands by.
    fn leave_partition(&mut self) {
        let why = "the partition has moved to another node or program";
        self.end(Release::No, Note::Stopped(why.to_owned()));
    }

    fn check_holder(&mut self, view: &impl View) {
        let Phase::Standby(standby) = &mut self.phase else { return };
        let step = standby.check(view, self.now);
        self.follow_standby(view, step);
    }

    fn on_standby_answer(&mut self, view: &impl View, answer: Answer) {
        let Phase::Standby(standby) = &mut self.phase else { return };
        let shared = &mut self.settings.shared;
        let me = Candidate { tenure: &self.tenure, program: &self.program, shared };
        let step = standby.on_answer(view, answer, me, self.now, &mut self.out);
        self.follow_standby(view, step);
    }

    fn follow_standby(&mut self, view: &impl View, step: StandbyStep) {
        match step {
            StandbyStep::Wait => {}
            StandbyStep::Ask(question) => self.ask(question, Pending::Standby),
            StandbyStep::Load => self.load(view, LoadReason::Renew, None),
            StandbyStep::Serve(epoch, cursor) => {
                self.begin_epoch(epoch, cursor, self.program.hash);
                self.reset();
                self.out
                    .log(Level::Info, format!("the agent now runs on this node, in epoch {epoch}"));
                self.serve();
            }
            StandbyStep::End => {
                self.phase = Phase::Ended;
                self.out.act(Action::End);
            }
        }
    }

    /// Has it look at the log and the mailbox again.
    fn wake(&mut self, view: &impl View) {
        match &mut self.phase {
            Phase::Serving(serving) => serving.read_until(view.applied()),
            Phase::Standby(standby) => standby.wake(),
            _ => {}
        }
    }

    /// Begins to hand triggers to a fresh engine.
    fn serve(&mut self) {
        self.phase = Phase::Serving(Serving::since(self.now));
        self.out.note(Note::Held(self.tenure.epoch));
        self.out.note(Note::Engine);
    }

    /// Drops what is left of an earlier epoch, and goes on at the cursor.
    fn reset(&mut self) {
        let first = self.rebuilding.first_unread(self.tenure.cursor);
        self.queue = Queue::new(&self.tenure.agent, first, &self.program);
        // A rebuild finds `start` among its steps.
        self.is_started = self.tenure.is_partition() || self.rebuilding.is_rebuild();
        (self.timers, self.begun) = Default::default();
        self.out.act(Action::Reset);
    }

    fn end(&mut self, release: Release, why: Note) {
        self.out.act(Action::Kill);
        let (epoch, was) = (self.tenure.epoch, std::mem::replace(&mut self.phase, Phase::Ended));
        match release {
            _ if matches!(was, Phase::Standby(_)) => {}
            Release::No => {}
            Release::ToAny => self.out.act(Action::Release(epoch, None)),
            // With a claim, no third node can be faster.
            Release::To(node) => {
                let claim = Claim { node, ..self.tenure.claim(&self.program, epoch) };
                self.out.act(Action::Release(epoch, Some(claim)));
            }
        }
        self.out.note(why);
        self.out.act(Action::End);
    }

    fn ask(&mut self, question: Question, pending: Pending) {
        self.pending = Some(pending);
        self.out.act(Action::Ask(question));
    }
}
