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
    /// Whether it is for a run that has been started after a cancellation.
    pub(super) is_for_next: bool,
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
    /// The serial of the compensation that it is part of.
    compensation: u32,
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
    /// Whether a stop has been posted, and a start after that.
    is_stopped: bool,
    has_next: bool,
    /// Each with the branch that has registered it.
    compensations: Vec<(u32, Rc<Goal>)>,
    /// The parents of all branches so far.
    parents: BTreeMap<u32, u32>,
    /// The goals of races that are not undone yet, and how the workflow's own goal has ended meanwhile.
    losers: Vec<u32>,
    ending: Option<(Phase, Outcome)>,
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
            is_stopped: false,
            has_next: false,
            parents: BTreeMap::new(),
            losers: Vec::new(),
            ending: None,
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
            let cause = if it.phase == Phase::Compensating { it.compensation } else { it.serial };
            let (piece, is_stopping) =
                (is_activity.then_some((cause, number)), it.phase == Phase::Stopping);
            Some(Pending { serial: it.serial, number, piece, is_stopping })
        };
        self.branches.values().filter_map(pending).collect()
    }

    pub(super) fn is_running(&self) -> bool {
        self.state.is_some_and(|it| it != "ended")
    }

    pub(super) fn signal(&mut self, signal: Signal) {
        self.mail.push_back(Mail::Signal(Signal { is_for_next: self.has_next, ..signal }));
    }

    pub(super) fn command(&mut self, command: &'static str) {
        if self.is_running() {
            if matches!(command, "cancel" | "abort" | "drop") {
                (self.is_stopped, self.has_next) = (true, false);
            }
            self.mail.push_back(Mail::Command(command));
        } else if self.state.is_none() && command == "drop" {
            self.kept.clear();
        }
    }

    /// A client's `start_workflow/2`, with a signal in the same transaction or without.
    pub(super) fn start(&mut self, signal: Option<Signal>, is_signal_first: bool) {
        if !self.is_stopped {
            return self.start_if_free(signal, is_signal_first);
        }
        signal.into_iter().filter(|_| is_signal_first).for_each(|it| self.signal(it));
        self.has_next = true;
        signal.into_iter().filter(|_| !is_signal_first).for_each(|it| self.signal(it));
    }

    fn start_if_free(&mut self, signal: Option<Signal>, is_signal_first: bool) {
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
                self.kept.retain(|it| it.may_start || it.is_for_next || !self.has_run);
                if let Some(n) = self.kept.iter().position(|it| it.may_start) {
                    let first = self.kept.remove(n);
                    self.kept.insert(0, Signal { may_start: false, ..first });
                }
                self.kept.iter_mut().for_each(|it| it.is_for_next = false);
                self.has_run = true;
                self.begin(ROOT, None, Phase::Forward, &Rc::clone(&self.goal));
                self.step(ROOT, DONE);
            }
            Some(Mail::Signal(signal)) => match self.listener(|name| name == signal.name) {
                Some(id) => self.step(id, Outcome::Ok(Some(signal.number))),
                None => {
                    self.kept.push(signal);
                    if signal.may_start {
                        self.start_if_free(None, false);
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
        let root = self.branches.get(&ROOT).map(|it| it.phase);
        let Some(phase) = root.or(self.ending.map(|it| it.0)) else { return };
        match (command, phase) {
            ("resume", _) => (0..self.parked.len()).for_each(|_| self.resume_first()),
            ("drop", _) => self.stop_all(command),
            ("skip", Phase::Compensating) if !self.parked.is_empty() => self.stop(ROOT, command),
            ("skip", _) => {
                let nearest = |id| self.upwards(id).find(|it| self.losers.contains(it));
                let is_parked = |id: &u32| self.parked.iter().any(|it| nearest(*it) == Some(*id));
                let mut all = self.losers.clone();
                all.retain(|id| self.is_undoing(*id) && is_parked(id));
                all.into_iter().for_each(|id| self.interrupt(id, command));
            }
            ("cancel" | "abort", Phase::Forward | Phase::Stopping) => {
                self.state = Some("cancelling");
                self.stop_all(command);
            }
            _ => {}
        }
    }

    /// Returns a branch, and those above it.
    fn upwards(&self, id: u32) -> impl Iterator<Item = u32> {
        std::iter::successors(Some(id), |it| self.parents.get(it).copied())
    }

    fn is_undoing(&self, id: u32) -> bool {
        let phase = self.branches.get(&id).map(|it| it.phase);
        matches!(phase, Some(Phase::Compensating | Phase::GivenUp("skip")))
    }

    fn stop_all(&mut self, command: &'static str) {
        match &mut self.ending {
            Some((phase, _)) if command == "cancel" => *phase = Phase::Stopping,
            Some((phase, _)) => *phase = Phase::GivenUp(command),
            None => self.stop(ROOT, command),
        }
        for id in self.losers.clone() {
            if command == "drop" || command == "abort" && !self.is_undoing(id) {
                self.interrupt(id, command);
            }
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
        let compensation = parent.map_or(serial, |it| self.branches[&it].compensation);
        self.parents.extend(parent.map(|it| (id, it)));
        let (wait, parked) = (None, None);
        self.branches
            .insert(id, Branch { parent, compensation, phase, rest, wait, serial, parked, join });
    }

    /// A step that does not reach a wait or the end has written nothing.
    fn step(&mut self, id: u32, outcome: Outcome) {
        let (branch, written) = (self.branches.get_mut(&id).unwrap(), self.notes.len());
        let (mut rest, phase) = (branch.rest.clone(), branch.phase);
        let is_stopping = phase == Phase::Stopping;
        let is_own_goal = id == ROOT || self.losers.contains(&id);
        let ending = match rest.step(outcome, self.is_fixed, &mut self.notes) {
            Ok(ref wait) if let Goal::Compensate(goal) = &**wait => {
                (branch.rest, branch.wait) = (rest, None);
                self.compensations.push((id, Rc::clone(goal)));
                return self.step(id, DONE);
            }
            Ok(wait) if !is_stopping => {
                (branch.rest, branch.join) = (rest, Join::default());
                return self.wait(id, wait);
            }
            Err(DONE) if !is_own_goal || !is_stopping => return self.end(id, DONE),
            Ok(_) | Err(DONE) => Outcome::Failed,
            Err(ending) => ending,
        };
        self.notes.truncate(written);
        if ending == Outcome::Bug
            || ending == Outcome::LostChoice && !is_stopping
            || is_own_goal && phase == Phase::Compensating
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
            self.kept.push(Signal { name: NONE, number, may_start: false, is_for_next: false });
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

    /// `cause` is a command, `sibling`, `beaten` or `lost`.
    fn stop(&mut self, id: u32, cause: &'static str) {
        if self.losers.contains(&id) || !self.branches.contains_key(&id) {
            return;
        }
        if cause != "beaten" {
            return self.interrupt(id, cause);
        }
        self.losers.push(id);
        self.interrupt(id, "lost");
        self.tell_parent(id, Phase::GivenUp("lost"), Outcome::Failed);
    }

    fn interrupt(&mut self, id: u32, cause: &'static str) {
        let Some(branch) = self.branches.get_mut(&id) else { return };
        let may_compensate = matches!(branch.phase, Phase::Forward | Phase::Stopping)
            && branch.rest.may_compensate();
        let cause = if cause == "lost" && may_compensate { "cancel" } else { cause };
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
        if self.losers.contains(&id) {
            return self.undo(id, phase);
        }
        let Some(parent) = parent else { return self.end_root(phase, ending) };
        let wait = self.branches[&parent].wait.as_deref();
        if ending != DONE
            && matches!(wait, Some(Goal::Join { is_race: true, .. }))
            && (phase == Phase::Forward
                || phase == Phase::Stopping && self.state == Some("running"))
        {
            self.losers.push(id);
            self.undo(id, phase);
        }
        self.tell_parent(id, phase, ending);
    }

    /// A loser runs its next compensation.
    fn undo(&mut self, id: u32, phase: Phase) {
        let owed = self.compensations.iter().rposition(|it| self.upwards(it.0).any(|it| it == id));
        if let Some(n) = owed.filter(|_| phase != Phase::GivenUp("drop")) {
            let (_, goal) = self.compensations.remove(n);
            self.begin(id, None, Phase::Compensating, &goal);
            return self.step(id, DONE);
        }
        self.losers.retain(|it| *it != id);
        if let Some((phase, ending)) = self.ending.take() {
            self.end_root(phase, ending);
        }
    }

    fn tell_parent(&mut self, id: u32, phase: Phase, ending: Outcome) {
        let parent = self.parents[&id];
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
                self.stop_children(parent, if is_race { "beaten" } else { "sibling" })
            }
            _ => {}
        }
    }

    fn end_root(&mut self, phase: Phase, ending: Outcome) {
        if !self.losers.is_empty() {
            self.ending = Some((phase, ending));
            return;
        }
        self.result = match (phase, ending) {
            (Phase::Compensating | Phase::GivenUp("skip"), _) => self.result,
            (Phase::GivenUp("drop"), _) => "dropped",
            (Phase::Forward, Outcome::Ok(_)) => "ok",
            (Phase::Forward, Outcome::Oops) => "oops",
            (Phase::Forward, _) => "failed",
            _ => "cancelled",
        };
        if let Some((_, goal)) =
            self.compensations.pop().filter(|_| !matches!(self.result, "ok" | "dropped"))
        {
            self.state = Some("compensating");
            self.begin(ROOT, None, Phase::Compensating, &goal);
            return self.step(ROOT, DONE);
        }
        (self.state, self.compensations) = (Some("ended"), Vec::new());
        self.is_stopped = false;
        if std::mem::take(&mut self.has_next)
            || self.result != "dropped" && self.kept.iter().any(|it| it.may_start)
        {
            self.start_if_free(None, false);
        }
    }
}
