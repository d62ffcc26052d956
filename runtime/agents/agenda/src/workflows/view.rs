//! Puts together what is shown of one workflow, from one state.

use super::stored::{Reader, Run, item_of, parts, runs_of};
use super::words::{self, short, whole};
use std::sync::Arc;
use synod_api::report::{self, NO_SOURCES};
use synod_api::stopping;
use synod_api::workflows::{
    WorkflowBranch, WorkflowInfo, WorkflowLetter, WorkflowResult, WorkflowStatus, WorkflowStep,
};
use synod_api::{ErrorBody, json, rfc3339};
use synod_core::agenda::SCHEDULES;
use synod_core::kb::Position;
use synod_prolog::activity::Progress;
use synod_prolog::workflow::branch::{is_packed, unpack};
use synod_prolog::workflow::parts::is_compressed;
use synod_space::Space;
use synod_term::Term;

/// The most items of each list about a workflow: among others, and by itself.
pub(super) const BRIEF: usize = 8;
pub(super) const FULL: usize = 200;
/// For each branch that may be shown, so many are looked for. The goals of a join that have ended leave gaps.
const PROBES_PER_BRANCH: usize = 16;

/// Returns a workflow with at most `max` items in each list.
pub(super) async fn read(
    space: &Space,
    agent: &str,
    key: &Term,
    max: usize,
) -> Result<Option<WorkflowInfo>, ErrorBody> {
    space.subjects().check_readable([&runs_of(agent)]).map_err(|why| why.body())?;
    let (subjects, agent, key) = (Arc::clone(space.subjects()), agent.to_owned(), key.clone());
    let look = space.read_state_mut(move |state| {
        state.kb().predicate(&runs_of(&agent))?;
        let index = state.index();
        let mut reader = Reader::new(state, subjects.get(), &agent);
        let run = reader.run(&key)?;
        let letters = reader.letters(&run);
        Some((View { reader, run: &run, max }.fill(outline(&agent, &run, index)), letters))
    });
    let letter = |(at, reason): (Position, String)| {
        let reason = space.subjects().open_text(&reason).unwrap_or_default();
        let (why, place) = synod_agent_core::reason_and_place(&reason);
        WorkflowLetter {
            position: at.to_string(),
            reason: why.to_owned(),
            report: report::at(why, place, NO_SOURCES),
        }
    };
    Ok(look.await.ok_or_else(stopping)?.map(|(info, letters)| WorkflowInfo {
        dead_letters: letters.into_iter().take(max).map(letter).collect(),
        ..info
    }))
}

/// Returns the first signals that are kept for a key without a workflow.
pub(super) async fn early_signals(space: &Space, agent: &str, key: &Term) -> Vec<String> {
    let (subjects, agent, key) = (Arc::clone(space.subjects()), agent.to_owned(), key.clone());
    let look = space.read_state_mut(move |state| {
        Reader::new(state, subjects.get(), &agent).signals(&key, BRIEF)
    });
    look.await.unwrap_or_default().iter().map(short).collect()
}

/// Returns what the one fact of a workflow tells.
pub(super) fn outline(agent: &str, run: &Run, index: u64) -> WorkflowInfo {
    let (compensates_for, result) = match parts(&run.state) {
        ("compensating", [why]) => (Some(short(why)), None),
        ("ended", [time, result]) => {
            let value = result.parts().next().map(json::of).unwrap_or_default();
            let (ok, time) = (parts(result).0 == "ok", time_of(time, 1e6));
            (
                None,
                Some(WorkflowResult {
                    ok,
                    text: whole(result),
                    value,
                    time,
                    untaken_signals: Vec::new(),
                    report: result
                        .parts()
                        .next()
                        .filter(|_| !ok)
                        .and_then(|it| report::of(&short(it), NO_SOURCES)),
                }),
            )
        }
        _ => (None, None),
    };
    WorkflowInfo {
        agent: agent.to_owned(),
        key: whole(&run.key),
        status: run.status,
        goal: short(&run.goal),
        compensates_for,
        result,
        branches: Vec::new(),
        compensations: Vec::new(),
        signals: Vec::new(),
        mail: Vec::new(),
        dead_letters: Vec::new(),
        unchanged: None,
        timeline: Vec::new(),
        is_cut: false,
        index,
    }
}

fn time_of(number: &Term, micros_per_unit: f64) -> String {
    let units = match number {
        Term::Integer(n) => *n as f64,
        Term::Float(f) => *f,
        _ => 0.0,
    };
    rfc3339::format((units * micros_per_unit).round() as u64)
}

struct View<'a> {
    reader: Reader<'a>,
    run: &'a Run,
    max: usize,
}

impl View<'_> {
    fn fill(mut self, mut info: WorkflowInfo) -> WorkflowInfo {
        let mail: Vec<Term> = self.values("mail").iter().map(item_of).collect();
        info.mail = mail.iter().map(short).collect();
        info.branches = self.branches();
        info.signals = self.reader.signals(&self.run.key, self.max).iter().map(short).collect();
        if let Some(result) = &mut info.result {
            let unread = mail.iter().filter(|it| parts(it).0 == "signal").flat_map(Term::parts);
            result.untaken_signals =
                info.signals.iter().cloned().chain(unread.map(short)).collect();
        }
        info.compensations = self
            .values("compensation")
            .iter()
            .filter_map(|it| it.parts().nth(1))
            .map(short)
            .collect();
        // Until the start is read, the timeline is that of the run before.
        if !info.mail.iter().any(|it| it == "start") {
            let steps = self.reader.slot(self.run, Term::atom("timeline"), FULL);
            self.reader.is_cut |= steps.len() > self.max;
            let kinds = steps.iter().rev().filter_map(|it| it.parts().nth(2));
            let mut since_resume = kinds.take_while(|it| parts(it).0 != "resume");
            let unchanged = since_resume.find(|it| parts(it).0 == "unchanged").map(words::wait);
            info.unchanged = unchanged.filter(|_| info.status == WorkflowStatus::Parked);
            info.timeline =
                steps[steps.len().saturating_sub(self.max)..].iter().filter_map(step).collect();
        }
        WorkflowInfo { is_cut: self.reader.is_cut, ..info }
    }

    fn values(&mut self, slot: &str) -> Vec<Term> {
        self.reader.slot(self.run, Term::atom(slot), self.max)
    }

    fn of_branch(&mut self, slot: &str, id: &Term) -> Option<Term> {
        self.reader.slot(self.run, Term::structure(slot, [id.clone()]), 1).pop()
    }

    fn branches(&mut self) -> Vec<WorkflowBranch> {
        let mut parked: Vec<Term> =
            self.values("parked").iter().filter_map(|it| it.parts().next().cloned()).collect();
        // The losers of a race are below no branch any more.
        let (mut found, mut open) = (Vec::new(), self.values("loser"));
        open.reverse();
        open.push(Term::Integer(0));
        for _ in 0..self.max * PROBES_PER_BRANCH {
            let Some(id) = open.pop_if(|_| found.len() < self.max) else { break };
            open.retain(|it| *it != id);
            parked.retain(|it| *it != id);
            found.extend(self.branch(&id, &mut open));
        }
        self.reader.is_cut |= !open.is_empty();
        // The branches that need the operator are shown however many others there are.
        found.extend(parked.iter().filter_map(|id| self.branch(id, &mut open)));
        found
    }

    /// Describes a branch, and adds the ids of those below it to `open`.
    fn branch(&mut self, id: &Term, open: &mut Vec<Term>) -> Option<WorkflowBranch> {
        let mut stored = self.of_branch("branch", id)?;
        if is_packed(&stored) {
            // A very large branch would keep the space's commands waiting.
            let all = Some(self.reader.parts(self.run, id))
                .filter(|all| !all.values().any(is_compressed));
            let whole = all.and_then(|all| unpack(&stored, &all));
            self.reader.is_cut |= whole.is_none();
            stored = whole.unwrap_or(stored);
        }
        let [n, phase, wait, place, next] = parts(&stored).1 else { return None };
        let mut clauses = words::clauses(next.parts().nth(2).unwrap_or(next));
        let mut branch = WorkflowBranch {
            depth: std::iter::successors(id.parts().next(), |it| it.parts().next()).count() as u32,
            // The other phases are those of a join whose branches are being abandoned.
            phase: match parts(phase).0 {
                known @ ("forward" | "compensating" | "ending") => known.to_owned(),
                _ => "stopping".to_owned(),
            },
            waits_for: words::wait(wait),
            place: words::place(place),
            clauses: clauses.by_ref().take(self.max).collect(),
            ..WorkflowBranch::default()
        };
        self.reader.is_cut |= clauses.next().is_some();
        let schedule = |name: &str| Term::structure(name, [id.clone(), n.clone()]);
        match parts(wait) {
            ("parked", [ending, last]) => {
                (branch.parked, branch.waits_for) = (Some(words::fault(ending)), words::wait(last))
            }
            ("time", _) => self.add_planned(&mut branch, SCHEDULES, schedule("due")),
            ("signal" | "until", [_, timeout]) if parts(timeout).0 != "none" => {
                self.add_planned(&mut branch, SCHEDULES, schedule("timeout"))
            }
            ("activity", [_, _, name]) if let [functor, digest] = parts(name).1 => {
                let what = Term::structure(parts(functor).0, [id, n, digest].map(Term::clone));
                self.add_planned(&mut branch, self.reader.agent, what);
            }
            ("join", _) => {
                let join = self.of_branch("join", id)?;
                let [kind, Term::Integer(count), left, setback, ..] = parts(&join).1 else {
                    return None;
                };
                branch.decided = match (parts(kind).0, parts(setback).0) {
                    (_, "none") | ("first", "failed") => None,
                    (_, "failed") if branch.phase == "stopping" => None,
                    (_, "won") => Some("a success".to_owned()),
                    _ => Some(words::fault(setback)),
                };
                branch.waits_for = format!("{kind} of {count} goals ({left} left)");
                let numbers = 1..=(*count).min((self.max * PROBES_PER_BRANCH) as i64);
                open.extend(
                    numbers
                        .rev()
                        .map(|it| Term::structure("b", [id.clone(), n.clone(), Term::Integer(it)])),
                );
            }
            _ => {}
        }
        let fault = branch.parked.as_ref().or(branch.last_error.as_ref());
        branch.report = fault.and_then(|it| report::of(it, NO_SOURCES));
        Some(branch)
    }

    fn add_planned(&self, branch: &mut WorkflowBranch, owner: &str, what: Term) {
        let entry = self.reader.planned(self.run, owner, what);
        branch.is_over = entry.is_none();
        branch.due = entry.as_ref().filter(|it| it.due > 0).map(|it| rfc3339::format(it.due));
        if let Some(progress) = entry.and_then(|it| Progress::read(&it.progress)) {
            branch.attempts = Some(progress.failed);
            branch.last_error = Some(progress.error).filter(|it| !it.is_empty());
        }
    }
}

fn step(entry: &Term) -> Option<WorkflowStep> {
    let [time, place, what, outcome] = parts(entry).1 else { return None };
    let outcome = match (parts(what).0, parts(outcome)) {
        (_, ("not_begun", [])) => Some("left out".to_owned()),
        ("signal" | "until", ("failed", [])) => Some("timeout".to_owned()),
        ("join", ("ok", _)) => None,
        ("parked" | "compensate", _) => Some(words::fault(outcome)),
        (_, ("ok", [value])) => Some(short(value)).filter(|it| it != "true"),
        _ => Some(short(outcome)),
    };
    Some(WorkflowStep {
        time: time_of(time, 1.0),
        place: words::place(place),
        what: words::wait(what),
        outcome,
    })
}
