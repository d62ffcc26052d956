//! The steps by which a rebuild repeats the history of its agent.

use super::deadlines::Deadlines;
use super::progress::Progress;
use super::reader::{Commit, History};
use super::run::{Run, notes_in, predicates_in, timed, written_by};
use super::survey::Survey;
use super::tally::Reason;
use bytes::Bytes;
use std::collections::BTreeSet;
use std::sync::Arc;
use synod_core::command::{Command, LetterNote, Op, Origin, Transaction};
use synod_core::kb::{Indicator, Position};
use synod_core::migration::{Migration, applied};
use synod_core::subject::Declared;
use synod_engine_api::frame::{Trigger, is_ordered_datagram};
use synod_term::{Term, shape};

/// What a rebuild is about.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Scope {
    /// The predicates whose facts it makes, by their names in the program.
    pub predicates: BTreeSet<Indicator>,
    /// Those of its program. What was written under other migrations has another shape.
    pub migrations: Vec<Migration>,
    /// Those that have led to its predicates, and whose rules the program no longer has.
    pub retired: Vec<Migration>,
    /// The events that are its letters. The command of a letter stores no progress.
    pub letters: BTreeSet<Position>,
    /// If its facts were the agent's: the epoch of that exchange. They contain all that was committed before.
    pub exchange: Option<u64>,
}

/// What a rebuild has to know of a trigger that it hands to its engine.
#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    /// The index of the original commit, and a number within that.
    pub at: Position,
    /// The events that the original call has broadcast. Their sender in the log is its client, not the agent.
    pub broadcast: Vec<Bytes>,
    /// How far the rebuild has come after it.
    pub progress: Progress,
    /// Where its cursor may stand then.
    pub cursor: Position,
    /// What is to be counted for it.
    pub reasons: Vec<(Reason, BTreeSet<String>)>,
    /// The migrations by which the driver has to convert its writes first.
    pub due: Vec<Migration>,
    /// Those that the original commit has set.
    pub deadlines: Arc<Deadlines>,
}

impl Step {
    /// Drops writes that cannot be brought into the program's shape.
    pub fn give_up(&mut self, trigger: &mut Trigger) {
        (self.reasons, self.due) = (vec![(Reason::Reshaped, predicates_in(trigger))], Vec::new());
        *trigger = Trigger::PastWrites { writes: Vec::new(), is_part: false };
    }
}

/// Turns the commands of a log into steps.
#[derive(Debug)]
pub struct Course {
    /// The log so far.
    pub history: History,
    survey: Arc<Survey>,
    scope: Scope,
    /// Where this reading began.
    from: Progress,
}

impl Course {
    /// Returns the last index that the state of [`Course::new`] may have.
    pub fn base(from: &Progress) -> u64 {
        from.floor.index.min(from.next.index).saturating_sub(1)
    }

    /// Goes on after the steps that were taken.
    pub fn new(mut history: History, survey: Arc<Survey>, scope: Scope, from: Progress) -> Self {
        (history.start, history.cursor) = (from.floor, survey.handled_from.unwrap_or_default());
        Self { history, survey, scope, from }
    }

    /// Returns the progress and the cursor of a rebuild that has taken all steps so far, unless it had come further before.
    pub fn end(&self) -> Option<(Progress, Position)> {
        let History { state, waiting, .. } = &self.history;
        let next = Position { index: state.index() + 1, n: 0 };
        let floor = waiting.first().unwrap_or(next).max(self.from.floor);
        // After a swap, the new program gets the watched changes that the agent has not come to.
        let cursor = state.cursor_of(self.history.agent()).map_or(floor, |it| it.min(floor));
        let is_further = next > self.from.next && self.scope.exchange.is_none();
        is_further.then_some((Progress { floor, next, ..self.from }, cursor))
    }

    /// Applies the next command, and returns its steps.
    pub fn apply(&mut self, stamp: u64, bytes: &Bytes) -> Vec<(Trigger, Step)> {
        let (before, earliest) = self.end().unwrap_or((self.from, self.from.start));
        let is_in_order = !self.history.state.is_partitioned(self.history.agent());
        let mut commit = self.history.apply(stamp, bytes);
        if let Some(epoch) = self.scope.exchange {
            let is_it = matches!(&commit.command, Some(Command::Exchange(it))
                if it.with.1 == epoch && it.agent.0 == self.history.agent());
            self.scope.exchange.take_if(|_| is_it);
            return Vec::new();
        }
        let runs = [&mut commit.runs, &mut commit.passed].map(std::mem::take).into_iter().flatten();
        let runs = runs.filter_map(|run| self.select(&commit, Run { n: run.n + 1, ..run }));
        let deadlines = Arc::new(Deadlines::of(commit.change.as_deref()));
        let step = |mut run: Run| {
            let (at, reasons) = (Position { index: commit.index, n: run.n }, run.reasons());
            let progress = Progress { next: Position { n: at.n + 1, ..at }, ..before };
            let broadcast = run.broadcast_in(commit.change.as_deref());
            let event = event_of(&run.trigger).filter(|_| is_in_order);
            let cursor = event.map_or(earliest, |it| Position { n: it.n + 1, ..it });
            let (due, deadlines) = (Vec::new(), Arc::clone(&deadlines));
            let mut step = Step { at, broadcast, progress, cursor, reasons, due, deadlines };
            match self.due_for(&written_by(&run.trigger)) {
                Some(due) => step.due = due,
                None => step.give_up(&mut run.trigger),
            }
            (at >= self.from.next).then_some((run.trigger, step))
        };
        let mut steps: Vec<_> =
            self.own_start(&commit).into_iter().chain(runs).filter_map(step).collect();
        if let Some(((_, last), (progress, cursor))) = steps.last_mut().zip(self.end()) {
            (last.progress, last.cursor) = (progress, last.cursor.max(cursor));
        }
        steps
    }

    /// Whether the rebuild begins elsewhere than the agent did, and so needs an `on(start)` there.
    fn has_own_start(&self) -> bool {
        self.survey.handled_from.is_none_or(|it| it.index != self.from.start.index)
    }

    fn own_start(&self, commit: &Commit) -> Option<Run> {
        let is_due = commit.index == self.from.start.index && self.has_own_start();
        let term = is_due.then(|| Term::atom("start").encode())?.ok()?;
        Some(Run::new(0, Trigger::PastHandler { position: timed(commit.time, None), term }))
    }

    /// Returns a run as the rebuild takes it, unless it leaves the run out.
    fn select(&self, commit: &Commit, run: Run) -> Option<Run> {
        let is_wanted = match &run.trigger {
            Trigger::PastWrites { .. } => return self.select_writes(commit, run),
            Trigger::PastCall { .. } => true,
            Trigger::PastHandler { term, .. } => match shape::predicate(term)? {
                ("start", 0) => {
                    !self.has_own_start() || self.survey.first_start != Some(commit.index)
                }
                of if matches!(of, ("event", 3) | ("activity", 2)) || is_ordered_datagram(term) => {
                    retried_by(commit).is_some_and(|at| self.waits_for_retry(at))
                }
                // Whether the log has a timer that wrote nothing depends on `record(true)`, and the facts must not.
                _ => commit.change.is_some(),
            },
            event => event_of(event).is_some_and(|at| {
                !(self.scope.letters.contains(&at)
                    || self.waits_for_retry(at) && sets_aside(commit, at))
            }),
        };
        is_wanted.then_some(run)
    }

    /// Whether the event of a letter is handled where the agent has handled it after all.
    fn waits_for_retry(&self, at: Position) -> bool {
        let is_known = |index: &u64| *index <= self.from.begun;
        at >= self.from.start && self.survey.retried.get(&at).is_some_and(is_known)
    }

    fn select_writes(&self, commit: &Commit, mut run: Run) -> Option<Run> {
        let Scope { predicates, migrations, retired, .. } = &self.scope;
        if !run.keep_writes(|of| {
            predicates.contains(of) || migrations.iter().chain(retired).any(|it| it.from == *of)
        }) {
            return None;
        }
        // The rebuild handles the events that the agent's predecessor has handled.
        let early = self.from.start.index..self.survey.handled_from.map_or(0, |it| it.index);
        let is_of_predecessor =
            commit.change.as_ref()?.is_by_agent && early.contains(&commit.index);
        if is_of_predecessor || self.is_sealing(commit) {
            return None;
        }
        if commit.index < self.survey.lossy_swap {
            run.carried = vec![(Reason::Dropped, None)];
        }
        Some(run)
    }

    /// Returns the migrations that writes of this moment lack; `None` if the program lacks one of these, or the last one that they have had.
    fn due_for(&self, written: &BTreeSet<Indicator>) -> Option<Vec<Migration>> {
        let all = &self.scope.migrations;
        let done = |of: &Indicator| applied(self.history.state.kb(), of).into_iter().map(|it| it.0);
        if written
            .iter()
            .filter_map(|of| done(of).next_back())
            .any(|known| !all.iter().any(|it| it.is(&known)))
        {
            return None;
        }
        let (mut reached, mut due) = (written.clone(), Vec::new());
        for it in self.scope.retired.iter().chain(all) {
            if reached.contains(&it.from) && !done(&it.from).any(|known| it.is(&known)) {
                reached.extend(it.to.iter().cloned());
                due.push(it.clone());
            }
        }
        due.iter().all(|it| all.contains(it)).then_some(due)
    }

    /// Whether a node has sealed or forgotten facts, which it does for those of a rebuild as well. It retracts without
    /// having read a fact, which no goal can.
    fn is_sealing(&self, commit: &Commit) -> bool {
        let (Some(Command::Transact(transaction)), Some(subjects), Some(change)) =
            (&commit.command, &self.history.subjects, &commit.change)
        else {
            return false;
        };
        let retracts = |op: &Op| matches!(op, Op::Retract { predicate, .. } if !predicate.name.starts_with('$'));
        !change.is_by_agent
            && transaction.ops.iter().any(retracts)
            && notes_in(change).next().is_none()
            && subjects.has_read_only_keys(transaction)
            && !Declared::of(self.history.state.kb()).is_empty()
    }
}

/// Returns the position of a trigger in the log, if it has one.
pub(crate) fn event_of(trigger: &Trigger) -> Option<Position> {
    let at = trigger.position().filter(|_| trigger.has_position())?;
    Some(Position { index: at.index, n: at.n })
}

/// Whether a commit makes a letter of the event at a position.
fn sets_aside(commit: &Commit, at: Position) -> bool {
    match &commit.command {
        Some(Command::Transact(it)) => {
            LetterNote::all_in(&it.ops, commit.index).any(|it| it.0 == at)
        }
        command => matches!(command, Some(Command::Letter(_))),
    }
}

fn retried_by(commit: &Commit) -> Option<Position> {
    match &commit.command {
        Some(Command::Transact(Transaction { origin: Origin::Agent { letter, .. }, .. })) => {
            *letter
        }
        _ => None,
    }
}
