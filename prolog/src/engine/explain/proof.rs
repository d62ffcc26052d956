//! Why a goal holds, fails or throws. The proof grows level by level, so that a limit cuts its details.

use super::parts::{Claim, Parts, trees};
use super::tables::{Need, Tables};
use super::tree::{Call, Exit, Kind, Tree};
use crate::frame::{Port, Step, StepKind};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

const MAX_DEPTH: u32 = 100;
/// The most answers that are shown below `findall/3` and its like.
const MAX_ANSWERS: usize = 50;

/// How the run has ended: at a point, with a failure, or with the exception of a call.
#[derive(Clone, Copy)]
pub(crate) enum Root {
    Held(usize),
    Failed,
    Threw(usize),
}

#[derive(Default)]
pub(crate) struct Proof {
    pub(crate) steps: Vec<Step>,
    pub(crate) incomplete: Option<String>,
    pub(crate) needs: Vec<Need>,
    /// What other agents have yet to explain.
    pub(crate) claims: Vec<Claim>,
}

#[derive(Clone, Copy)]
enum Item<'a> {
    Held(&'a Exit),
    /// A call that has failed or thrown.
    Ended(usize),
    /// The clause in which this call has.
    Clause(usize),
    /// A step of another agent, followed by the steps below it.
    Foreign(&'a [Step]),
}

struct Builder<'a> {
    tree: &'a Tree,
    tables: &'a Tables,
    parts: &'a Parts,
    lowest: BTreeMap<usize, usize>,
    /// The calls that the exception has ended, each with the next inner one.
    throwing: BTreeMap<usize, Option<usize>>,
    shown: BTreeSet<(usize, bool)>,
    proof: Proof,
}

pub(crate) fn proof(
    tree: &Tree,
    tables: &Tables,
    parts: &Parts,
    root: Root,
    max_steps: usize,
) -> Proof {
    let (throwing, shown, proof) = Default::default();
    let mut builder =
        Builder { tree, tables, parts, lowest: tables.lowest(tree), throwing, shown, proof };
    let roots = match root {
        Root::Held(point) => builder.held(point),
        Root::Failed => tree.attempts[0].furthest.map(|it| builder.up_to(it)).unwrap_or_default(),
        Root::Threw(call) => {
            let mut inner = None;
            builder.throwing = tree.ancestors(call).map(|it| (it, inner.replace(it))).collect();
            builder.up_to(inner.unwrap_or(call))
        }
    };
    // The path of a step is its number among its siblings after those of its ancestors, so the map is in the order of reading.
    let mut steps: BTreeMap<Vec<u32>, Step> = BTreeMap::new();
    let mut waiting = VecDeque::from([(Vec::new(), roots)]);
    while let Some((parent, items)) = waiting.pop_front() {
        let depth = parent.len() as u32;
        for (n, item) in (0..).zip(items) {
            if steps.len() >= max_steps || depth > MAX_DEPTH {
                steps.entry(parent).and_modify(|it| it.is_cut = true);
                builder.proof.incomplete = Some(match depth > MAX_DEPTH {
                    true => format!("the proof is deeper than {MAX_DEPTH} levels"),
                    false => format!("the proof has more than {max_steps} steps"),
                });
                break;
            }
            let ((step, below), path) = (builder.unfold(item), [&parent[..], &[n]].concat());
            steps.insert(path.clone(), Step { depth, ..step });
            waiting.push_back((path, below));
        }
    }
    let mut proof = builder.proof;
    proof.steps = steps.into_values().collect();
    if proof.steps.iter().any(|it| it.is_cut) {
        proof
            .incomplete
            .get_or_insert_with(|| "some goals were solved without following their steps".into());
    }
    proof
}

impl<'a> Builder<'a> {
    /// Returns the goals that hold at a point. Those of conditions and branches stand among the others.
    fn held(&self, point: usize) -> Vec<Item<'a>> {
        let exits: Vec<_> = self.tree.exits(point).collect();
        let items = |exit: &'a Exit| match (self.tree.calls[exit.call].kind, exit.body) {
            (Kind::If | Kind::Or, Some(body)) => self.held(body),
            // In a clause, `a=a` would say nothing.
            _ if &*self.tree.calls[exit.call].predicate == "=/2"
                && self.tree.attempt_at(point).line > 0 =>
            {
                Vec::new()
            }
            _ => vec![Item::Held(exit)],
        };
        exits.into_iter().rev().flat_map(items).collect()
    }

    /// Returns what has held before a call that has failed or thrown, and that call.
    fn up_to(&self, id: usize) -> Vec<Item<'a>> {
        let call = &self.tree.calls[id];
        let last = if call.kind == Kind::If { self.causes(id) } else { vec![Item::Ended(id)] };
        [self.held(call.at), last].concat()
    }

    /// Returns why a call has failed or thrown.
    fn causes(&self, id: usize) -> Vec<Item<'a>> {
        let (tree, call) = (self.tree, &self.tree.calls[id]);
        let inner: Vec<usize> = match self.throwing.get(&id) {
            Some(inner) => inner.iter().copied().collect(),
            None => tree
                .failed_attempts(call)
                .iter()
                .filter_map(|it| tree.attempts[*it].furthest)
                .collect(),
        };
        match call.kind {
            Kind::Rule | Kind::Failing => inner.into_iter().map(Item::Clause).collect(),
            _ => inner.into_iter().flat_map(|it| self.up_to(it)).collect(),
        }
    }

    fn answers(&mut self, call: &Call, step: &mut Step) -> Vec<Item<'a>> {
        if call.answers.len() > MAX_ANSWERS {
            step.is_cut = true;
            self.proof.incomplete =
                Some(format!("at most {MAX_ANSWERS} answers of a goal are shown"));
        }
        call.answers.iter().take(MAX_ANSWERS).flat_map(|it| self.held(*it)).collect()
    }

    /// Returns what explains a tabled goal, unless another step does or it is not known yet.
    fn of_table(&mut self, goal: Option<usize>, step: &mut Step) -> Option<usize> {
        let holds = step.port == Port::Exit;
        let known = if holds { &self.lowest } else { &self.tables.failures };
        let found = known.get(&goal?).copied();
        step.is_cut = found.is_none();
        if found.is_none() {
            self.proof.needs.push((goal?, holds, step.predicate.as_str().into()));
        } else if !self.shown.insert((goal?, holds)) {
            step.kind = StepKind::Repeated;
            return None;
        }
        found
    }

    /// Returns the step of a call to other agents, with their parts. `answer` is none if the call has failed or thrown.
    fn of_others(
        &mut self,
        call: usize,
        answer: Option<usize>,
        mut step: Step,
    ) -> (Step, Vec<Item<'a>>) {
        let mut below = Vec::new();
        for claim in self.parts.claims(call, answer) {
            let part = self.parts.proof_of(&claim);
            step.is_cut |= part.is_none_or(|it| it.steps.is_empty());
            let Some(part) = part else {
                self.proof.claims.push(claim);
                continue;
            };
            self.proof.incomplete =
                self.proof.incomplete.take().or_else(|| part.incomplete.clone());
            below.extend(trees(&part.steps).map(Item::Foreign));
        }
        match below[..] {
            // Both lines would have the same goal.
            [only] if self.parts.is_single(call) => self.unfold(only),
            _ => (step, below),
        }
    }

    fn unfold(&mut self, item: Item<'a>) -> (Step, Vec<Item<'a>>) {
        let tree = self.tree;
        let port = |id| if self.throwing.contains_key(&id) { Port::Throw } else { Port::Fail };
        match item {
            Item::Foreign(steps) => {
                (steps[0].clone(), trees(&steps[1..]).map(Item::Foreign).collect())
            }
            Item::Held(exit) if tree.calls[exit.call].kind == Kind::Remote => {
                self.of_others(exit.call, Some(exit.answer), tree.exit_step(exit))
            }
            Item::Ended(id) if tree.calls[id].kind == Kind::Remote => {
                self.of_others(id, None, tree.step(id, port(id)))
            }
            Item::Clause(last) => {
                let attempt = tree.attempt_at(tree.calls[last].at);
                (
                    tree.clause_step(attempt.call.unwrap_or(last), attempt, port(last)),
                    self.up_to(last),
                )
            }
            Item::Held(exit) => {
                let (call, mut step) = (&tree.calls[exit.call], tree.exit_step(exit));
                let mut below = match (call.kind, exit.body) {
                    (_, Some(body)) => self.held(body),
                    (Kind::Tabled, _) => {
                        self.of_table(exit.tabled, &mut step).map_or_else(Vec::new, |body| {
                            let clause = tree.attempt_at(body);
                            (step.file, step.line) = (clause.file.to_string(), clause.line);
                            self.held(body)
                        })
                    }
                    _ if call.answers.is_empty() => self.causes(exit.call),
                    _ => self.answers(call, &mut step),
                };
                // That a test is false needs no second line.
                if matches!(below[..], [Item::Ended(it)] if tree.calls[it].kind == Kind::Builtin) {
                    below.clear();
                }
                (step, below)
            }
            Item::Ended(id) => {
                let (call, mut step) = (&tree.calls[id], tree.step(id, port(id)));
                let below = match self.causes(id) {
                    causes if step.port == Port::Throw => causes,
                    _ if call.kind == Kind::Tabled => self
                        .of_table(call.tabled, &mut step)
                        .map(|it| self.causes(it))
                        .unwrap_or_default(),
                    causes if causes.is_empty() => self.answers(call, &mut step),
                    // The answer of `forall/2`'s condition for which its action fails.
                    causes => {
                        [self.held(call.answers.last().copied().unwrap_or(0)), causes].concat()
                    }
                };
                (step, below)
            }
        }
    }
}
