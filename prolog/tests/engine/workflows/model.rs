//! The reference model of a workflow: what `docs/guides/workflows.md` promises, without facts, keys or transactions.

use super::goals::Goal;
use super::steps::{Outcome, Rest};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

const ROOT: u32 = 0;
/// No signal has this name.
const NONE: &str = "none";
const DONE: Outcome = Outcome::Ok(None);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Signal {
    pub(super) name: &'static str,
    pub(super) number: u32,
    /// Whether its transaction has tried to start the workflow, and has found the key used.
    pub(super) may_start: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mail {
    Start,
    Signal(Signal),
    Command(&'static str),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Forward,
    Stopping,
    Compensating,
    /// It takes no further step, because of a race or this command.
    GivenUp(&'static str),
}

#[derive(Clone, Debug)]
struct Branch {
    parent: Option<u32>,
    phase: Phase,
    rest: Rest,
    /// What it waits for, or has waited for last. `None` before its first step, and after `compensate/1`.
    wait: Option<Rc<Goal>>,
    /// Tells its present wait from all others.
    serial: u32,
    /// The outcome that a resume gives the step, and whether it repeats the wait instead.
    parked: Option<(Outcome, bool)>,
    join: Join,
}

#[derive(Clone, Debug, Default)]
struct Join {
    /// The branch of each goal, and whether it has succeeded.
    children: Vec<(u32, bool)>,
    left: usize,
    verdict: Option<Outcome>,
}

/// A wait that the outside has to end.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pending {
    pub(super) serial: u32,
    /// The number of the goal.
    pub(super) number: u32,
    /// For an activity: the piece of work, which has one idempotency key.
    pub(super) piece: Option<(u32, u32)>,
    pub(super) is_stopping: bool,
}

#[derive(Debug)]
pub(super) struct Model {
    goal: Rc<Goal>,
    pub(super) is_fixed: bool,
    pub(super) notes: Vec<u32>,
    /// `None` before the first start.
    state: Option<&'static str>,
    result: &'static str,
    pub(super) mail: VecDeque<Mail>,
    kept: Vec<Signal>,
    has_run: bool,
    compensations: Vec<Rc<Goal>>,
    /// The serial of the compensation that runs.
    compensation: u32,
    branches: BTreeMap<u32, Branch>,
    parked: VecDeque<u32>,
    serial: u32,
}

impl Model {
    pub(super) fn new(goal: Rc<Goal>) -> Self {
        let (notes, mail, kept, compensations, branches, parked) = Default::default();
        let (is_fixed, has_run, state, result) = (false, false, None, "");
        Self {
            goal,
            is_fixed,
            notes,
            state,
            result,
            mail,
            kept,
            has_run,
            compensations,
            compensation: 0,
            branches,
            parked,
            serial: 0,
        }
    }

    pub(super) fn status(&self) -> Option<&'static str> {
        match self.state? {
            "ended" => Some(self.result),
            _ if !self.parked.is_empty() => Some("parked"),
            state => Some(state),
        }
    }

    /// The numbers of the signals that no wait has taken, read or not.
    pub(super) fn untaken(&self) -> Vec<u32> {
        self.signals().map(|it| it.number).collect()
    }

    fn signals(&self) -> impl Iterator<Item = &Signal> {
        let unread = self
            .mail
            .iter()
            .filter_map(|it| if let Mail::Signal(it) = it { Some(it) } else { None });
        self.kept.iter().chain(unread)
    }

    pub(super) fn pending(&self) -> Vec<Pending> {
        let pending = |it: &Branch| {
            let (number, is_activity) = match it.wait.as_deref().filter(|_| it.parked.is_none())? {
                Goal::Activity(n) => (*n, true),
                Goal::Sleep(n) | Goal::Signal { timeout: Some(n), .. } => (*n, false),
                _ => return None,
            };
            let cause = if it.phase == Phase::Compensating { self.compensation } else { it.serial };
            let (piece, is_stopping) =
                (is_activity.then_some((cause, number)), it.phase == Phase::Stopping);
            Some(Pending { serial: it.serial, number, piece, is_stopping })
        };
        self.branches.values().filter_map(pending).collect()
    }

    pub(super) fn is_running(&self) -> bool {
        self.state.is_some_and(|it| it != "ended")
    }

    /// A client's `start_workflow/2`, with a signal in the same transaction or without.
    pub(super) fn start(&mut self, signal: Option<Signal>, is_signal_first: bool) {
        let is_owed = self.signals().any(|it| it.may_start);
        let may_start = self.is_running() || is_owed || is_signal_first && self.state.is_some();
        let signal = signal.map(|it| Mail::Signal(Signal { may_start, ..it }));
        self.mail.extend(signal.filter(|_| is_signal_first));
        if !self.is_running() {
            self.state = Some("running");
            self.mail.push_back(Mail::Start);
        }
        self.mail.extend(signal.filter(|_| !is_signal_first));
    }

    /// The agent reads the oldest piece of mail.
    pub(super) fn wake(&mut self) {
        match self.mail.pop_front() {
            Some(Mail::Start) => {
                self.kept.retain(|it| it.may_start || !self.has_run);
                self.kept.iter_mut().take(1).for_each(|it| it.may_start = false);
                self.has_run = true;
                self.begin(ROOT, None, Phase::Forward, &Rc::clone(&self.goal));
                self.step(ROOT, DONE);
            }
            Some(Mail::Signal(signal)) => match self.listener(|name| name == signal.name) {
                Some(id) => self.step(id, Outcome::Ok(Some(signal.number))),
                None => {
                    self.kept.push(signal);
                    if signal.may_start {
                        self.start(None, false);
                    }
                }
            },
            Some(Mail::Command(command)) => self.obey(command),
            None => {}
        }
    }

    fn listener(&self, takes: impl Fn(&str) -> bool) -> Option<u32> {
        let listens = |it: &Branch| {
            it.parked.is_none()
                && matches!(it.wait.as_deref(), Some(Goal::Signal { name, .. }) if takes(name))
        };
        self.branches.iter().filter(|it| listens(it.1)).min_by_key(|it| it.1.serial).map(|it| *it.0)
    }

    fn waiting(&self, serial: u32) -> Option<u32> {
        self.branches
            .iter()
            .find(|(_, it)| it.serial == serial && it.parked.is_none())
            .map(|it| *it.0)
    }

    /// The agent handles the result of an activity. `None` stands for one that has not begun.
    pub(super) fn result(&mut self, serial: u32, outcome: Option<Outcome>) {
        match (self.waiting(serial), outcome) {
            (Some(id), Some(outcome)) => self.step(id, outcome),
            (Some(id), None) => self.end(id, Outcome::Failed),
            (None, _) => {}
        }
    }

    /// The agent handles a deadline. A signal that has been committed goes first.
    pub(super) fn deadline(&mut self, serial: u32) {
        while let Some(id) = self.waiting(serial) {
            if self.listener(|name| name != NONE).is_some()
                && self.mail.iter().any(|it| matches!(it, Mail::Signal(_)))
            {
                self.wake();
            } else {
                let is_sleep = matches!(self.branches[&id].wait.as_deref(), Some(Goal::Sleep(_)));
                return self.step(id, if is_sleep { DONE } else { Outcome::Failed });
            }
        }
    }

    fn obey(&mut self, command: &'static str) {
        let Some(phase) = self.branches.get(&ROOT).map(|it| it.phase) else { return };
        match (command, phase) {
            ("resume", _) => (0..self.parked.len()).for_each(|_| self.resume_first()),
            ("drop", _) => self.stop(ROOT, command),
            ("skip", Phase::Compensating) if !self.parked.is_empty() => self.stop(ROOT, command),
            ("cancel" | "abort", Phase::Forward | Phase::Stopping) => {
                self.state = Some("cancelling");
                self.stop(ROOT, command);
            }
            _ => {}
        }
    }

    fn resume_first(&mut self) {
        let Some(id) = self.parked.pop_front() else { return };
        let branch = self.branches.get_mut(&id).unwrap();
        match (branch.parked.take().unwrap(), branch.wait.clone()) {
            ((_, true), Some(wait)) => self.wait(id, wait),
            ((outcome, _), _) => self.step(id, outcome),
        }
    }

    fn next_serial(&mut self) -> u32 {
        self.serial += 1;
        self.serial
    }

    fn begin(&mut self, id: u32, parent: Option<u32>, phase: Phase, goal: &Rc<Goal>) {
        let (rest, serial, join) = (Rest::of(goal), self.next_serial(), Join::default());
        self.branches
            .insert(id, Branch { parent, phase, rest, wait: None, serial, parked: None, join });
    }

    /// A step that does not reach a wait or the end has written nothing.
    fn step(&mut self, id: u32, outcome: Outcome) {
        let (branch, written) = (self.branches.get_mut(&id).unwrap(), self.notes.len());
        let (mut rest, phase) = (branch.rest.clone(), branch.phase);
        let is_stopping = phase == Phase::Stopping;
        let ending = match rest.step(outcome, self.is_fixed, &mut self.notes) {
            Ok(ref wait) if let Goal::Compensate(goal) = &**wait => {
                (branch.rest, branch.wait) = (rest, None);
                self.compensations.push(Rc::clone(goal));
                return self.step(id, DONE);
            }
            Ok(wait) if !is_stopping => {
                (branch.rest, branch.join) = (rest, Join::default());
                return self.wait(id, wait);
            }
            Err(DONE) if id != ROOT || !is_stopping => return self.end(id, DONE),
            Ok(_) | Err(DONE) => Outcome::Failed,
            Err(ending) => ending,
        };
        self.notes.truncate(written);
        if ending == Outcome::Bug
            || ending == Outcome::LostChoice && !is_stopping
            || (id, phase) == (ROOT, Phase::Compensating)
        {
            branch.parked = Some((outcome, outcome == ending));
            self.parked.push_back(id);
        } else {
            self.give_back(outcome);
            self.end(id, ending);
        }
    }

    /// The signal of a step that is undone stays untaken.
    fn give_back(&mut self, outcome: Outcome) {
        if let Outcome::Ok(Some(number)) = outcome {
            self.kept.push(Signal { name: NONE, number, may_start: false });
        }
    }

    fn wait(&mut self, id: u32, mut wait: Rc<Goal>) {
        let serial = self.next_serial();
        let branch = self.branches.get_mut(&id).unwrap();
        let is_stop = |it: &Mail| matches!(it, Mail::Command("cancel" | "abort" | "drop"));
        if matches!(*wait, Goal::Activity(_))
            && branch.phase == Phase::Forward
            && self.mail.iter().any(is_stop)
        {
            wait = Rc::new(Goal::Signal { name: NONE, timeout: None });
        }
        (branch.wait, branch.serial) = (Some(Rc::clone(&wait)), serial);
        match &*wait {
            Goal::Signal { name, .. }
                if let Some(n) = self.kept.iter().position(|it| it.name == *name) =>
            {
                let signal = self.kept.remove(n);
                self.step(id, Outcome::Ok(Some(signal.number)));
            }
            Goal::Join { goals, .. } => self.fork(id, goals),
            _ => {}
        }
    }

    /// The goals that have succeeded before a resume do not run again.
    fn fork(&mut self, id: u32, goals: &[Rc<Goal>]) {
        let Branch { phase, join: before, .. } = self.branches[&id].clone();
        let (nothing, mut children) = (Rc::new(Goal::And(Vec::new())), Vec::new());
        for (n, goal) in goals.iter().enumerate() {
            let child = self.next_serial();
            self.begin(
                child,
                Some(id),
                phase,
                if before.children.get(n).is_some_and(|it| it.1) { &nothing } else { goal },
            );
            children.push((child, false));
        }
        self.branches.get_mut(&id).unwrap().join =
            Join { children: children.clone(), left: goals.len(), verdict: None };
        for (child, _) in children {
            if self.branches.contains_key(&child) {
                self.step(child, DONE);
            }
        }
    }

    /// `cause` is a command, `sibling` or `lost`.
    fn stop(&mut self, id: u32, cause: &'static str) {
        let Some(branch) = self.branches.get_mut(&id) else { return };
        let (is_join, is_activity) = match branch.wait.as_deref() {
            Some(wait) => (matches!(wait, Goal::Join { .. }), matches!(wait, Goal::Activity(_))),
            None => (false, false),
        };
        let stays = match (cause, branch.parked.is_some()) {
            ("sibling", true) => true,
            ("cancel" | "lost", true) => is_join || is_activity,
            ("cancel" | "sibling", false) => is_activity,
            _ => false,
        };
        branch.phase = match (cause, branch.phase) {
            _ if stays => Phase::Stopping,
            ("cancel" | "sibling", given_up @ Phase::GivenUp(_)) => given_up,
            ("cancel" | "sibling", _) => Phase::Stopping,
            _ => Phase::GivenUp(cause),
        };
        if is_join && branch.parked.is_none() {
            self.stop_children(id, cause);
        } else if !stays {
            let parked = branch.parked;
            parked.into_iter().for_each(|it| self.give_back(it.0));
            self.parked.retain(|it| *it != id);
            self.end(id, Outcome::Failed);
        }
    }

    fn stop_children(&mut self, id: u32, cause: &'static str) {
        for (child, _) in self.branches[&id].join.children.clone() {
            self.stop(child, cause);
        }
    }

    fn end(&mut self, id: u32, ending: Outcome) {
        let Branch { parent, phase, .. } = self.branches.remove(&id).unwrap();
        let Some(parent) = parent else { return self.end_root(phase, ending) };
        let Branch { join, wait, phase: own, .. } = self.branches.get_mut(&parent).unwrap();
        let is_race = matches!(wait.as_deref(), Some(Goal::Join { is_race: true, .. }));
        let decides =
            join.verdict.is_none() && ending != if is_race { Outcome::Failed } else { DONE };
        join.verdict = join.verdict.or(decides.then_some(ending));
        join.children.iter_mut().filter(|it| it.0 == id).for_each(|it| it.1 = ending == DONE);
        join.left -= 1;
        let outcome = join.verdict.unwrap_or(if is_race { Outcome::Failed } else { DONE });
        match (join.left, *own) {
            (0, Phase::GivenUp(_)) => self.end(parent, Outcome::Failed),
            (0, _) => self.step(parent, outcome),
            _ if decides && phase == Phase::Forward => {
                self.stop_children(parent, if is_race { "lost" } else { "sibling" })
            }
            _ => {}
        }
    }

    fn end_root(&mut self, phase: Phase, ending: Outcome) {
        self.result = match (phase, ending) {
            (Phase::Compensating | Phase::GivenUp("skip"), _) => self.result,
            (Phase::GivenUp("drop"), _) => "dropped",
            (Phase::Forward, Outcome::Ok(_)) => "ok",
            (Phase::Forward, Outcome::Oops) => "oops",
            (Phase::Forward, _) => "failed",
            _ => "cancelled",
        };
        if let Some(goal) =
            self.compensations.pop().filter(|_| !matches!(self.result, "ok" | "dropped"))
        {
            (self.state, self.compensation) = (Some("compensating"), self.next_serial());
            self.begin(ROOT, None, Phase::Compensating, &goal);
            return self.step(ROOT, DONE);
        }
        (self.state, self.compensations) = (Some("ended"), Vec::new());
        if self.result != "dropped" && self.kept.iter().any(|it| it.may_start) {
            self.start(None, false);
        }
    }
}
