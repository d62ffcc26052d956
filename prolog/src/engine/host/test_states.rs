//! The states of a test between which `explore/2` moves. The search is in `lib/test`, and keeps its queue and its counts here,
//! since Scryer frees memory only by backtracking.

use super::{Host, Reply};
use crate::engine::test_actors::{Actors, Thing};
use crate::engine::test_agenda::TestAgenda;
use crate::terms::arguments::{arguments, encoded, index, parts, take};
use crate::terms::errors::{self, Ball};
use crate::workflow::facts_of;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_core::kb::{End, Indicator};
use synod_core::transaction::Savepoint;
use synod_term::{Term, shape};

/// The agent of `synod test`. No other agent may start its time limit anew.
const TESTED_AGENT: &str = "test";
const PROGRESS_PERIOD: Duration = Duration::from_secs(2);

/// All that a step of a test can change in the host.
pub(super) struct State {
    /// A state shares the unchanged predicates with the state before.
    pub(super) facts: BTreeMap<Indicator, Arc<Vec<Bytes>>>,
    agenda: TestAgenda,
    pub(super) effects: Vec<Bytes>,
    answers: BTreeMap<Vec<u8>, Term>,
    pub(super) last_id: Option<u64>,
}

impl State {
    pub(super) fn copy(&self) -> Self {
        let (facts, effects, answers) =
            (self.facts.clone(), self.effects.clone(), self.answers.clone());
        Self { facts, agenda: self.agenda.snapshot(), effects, answers, last_id: self.last_id }
    }
}

/// A running `explore/2`.
pub(super) struct Search {
    savepoint: Savepoint,
    first: Arc<State>,
    /// The state whose steps are being tried.
    pub(super) current: Arc<State>,
    /// The bound of `seen`, and so of `queue`.
    max_states: usize,
    seen: BTreeSet<[u8; 32]>,
    /// Each state has the encoded term that the search keeps about it.
    pub(super) queue: VecDeque<(State, Bytes)>,
    counts: BTreeMap<Bytes, u64>,
    /// The outlines of the effects that conditions have asked for. Other effects do not tell states apart.
    read_effects: BTreeSet<Vec<String>>,
    /// Whether states may have been merged that differ in those effects.
    is_outdated: bool,
    /// What the test has printed before. What the steps print is dropped.
    output: Vec<u8>,
    begun: Instant,
    budget: Duration,
    next_progress: Duration,
    pub(super) actors: Actors,
    /// The writes up to here have been put down to an actor.
    pub(super) noted: Savepoint,
    pub(super) has_read_effects: bool,
    pub(super) final_reads: BTreeSet<Thing>,
    /// The newest end with its facts in other orders, and the groups that have added these facts.
    pub(super) fact_orders: Vec<State>,
    pub(super) final_authors: BTreeSet<usize>,
}

impl Host {
    pub(super) fn test_states(&mut self, request: Term) -> Result<Reply, Ball> {
        let (name, mut args) = parts(request)?;
        let Some(mut search) = self.search.take() else {
            if let ("begin", [max_states, seconds]) = (&*name, &*args) {
                self.begin_search(index(max_states)?, Duration::from_secs(index(seconds)? as u64))?;
            }
            return Ok(Reply::Done);
        };
        let reply = self.continue_search(&mut search, &name, &mut args);
        self.search = (&*name != "end").then_some(search);
        reply
    }

    fn begin_search(&mut self, max_states: usize, budget: Duration) -> Result<(), Ball> {
        if !self.run.is_in_test_body() || self.agent() != TESTED_AGENT {
            return Err(misplaced());
        }
        let first = Arc::new(self.test_state(None)?);
        self.facts.allow_copies(false);
        self.search = Some(Box::new(Search {
            savepoint: self.facts.savepoint(),
            current: Arc::clone(&first),
            first,
            max_states,
            seen: BTreeSet::new(),
            queue: VecDeque::new(),
            counts: BTreeMap::new(),
            read_effects: BTreeSet::new(),
            is_outdated: false,
            output: self.output.drain(),
            begun: Instant::now(),
            budget,
            next_progress: PROGRESS_PERIOD,
            actors: Actors::default(),
            noted: self.facts.savepoint(),
            has_read_effects: false,
            final_reads: BTreeSet::new(),
            fact_orders: Vec::new(),
            final_authors: BTreeSet::new(),
        }));
        Ok(())
    }

    fn continue_search(
        &mut self,
        search: &mut Search,
        name: &str,
        args: &mut [Term],
    ) -> Result<Reply, Ball> {
        let word = |it: &str| Ok(Reply::Term(Term::atom(it)));
        match (name, args) {
            ("begin", _) => return Err(misplaced()),
            // `key` is what the search itself knows of the state.
            ("visit", [key]) => {
                let state = self.test_state(Some(&search.current))?;
                self.take_uses(search);
                let digest = search.digest(&state, key)?;
                if search.seen.contains(&digest) {
                    return word("seen");
                }
                if search.seen.len() >= search.max_states {
                    return word("full");
                }
                search.seen.insert(digest);
                search.queue.push_back((state, Bytes::new()));
                return word("new");
            }
            ("describe", [term]) => {
                if let Some((_, kept)) = search.queue.back_mut() {
                    *kept = encoded(term)?;
                }
            }
            ("next", []) if search.is_late() => return word("late"),
            ("next", []) if search.is_outdated || search.actors.has_joined => {
                search.actors.has_joined = false;
                (search.seen, search.queue, search.counts, search.is_outdated) = Default::default();
                search.current = Arc::clone(&search.first);
                return word("again");
            }
            ("next", []) => {
                let Some((state, kept)) = search.queue.pop_front() else { return word("none") };
                search.current = Arc::new(state);
                search.show_progress();
                return spelled(&kept).map(Reply::Term);
            }
            ("restore", []) => self.restore_test_state(search, &Arc::clone(&search.current))?,
            ("reads", [effect]) => {
                search.has_read_effects = true;
                search.is_outdated |=
                    search.read_effects.insert(outline(&take(effect).normalized()));
            }
            ("count", [what]) => *search.counts.entry(encoded(what)?).or_default() += 1,
            ("counts", []) => {
                let pair = |(what, count): (&Bytes, &u64)| {
                    Ok(Term::structure("-", [spelled(what)?, Term::integer(*count)]))
                };
                let all = search.counts.iter().map(pair).collect::<Result<_, Ball>>()?;
                return Ok(Reply::Term(Term::List(all)));
            }
            ("end", []) => {
                self.restore_test_state(search, &Arc::clone(&search.first))?;
                self.facts.allow_copies(true);
                let written =
                    io::stdout().write_all(&search.output).and_then(|()| io::stdout().flush());
                written.map_err(|why| errors::system(why.to_string()))?;
            }
            (name, args) => return self.use_actors(search, name, args).map(Reply::Term),
        }
        Ok(Reply::Done)
    }

    fn test_state(&mut self, before: Option<&State>) -> Result<State, Ball> {
        // A test starts without facts.
        let written =
            self.facts.replica.predicates().filter(|of| self.facts.view().has_written(of));
        let mut facts = BTreeMap::new();
        for of in written.cloned().collect::<Vec<_>>() {
            let all = self.tested_facts(&of)?;
            let same = before.and_then(|it| it.facts.get(&of)).filter(|it| ***it == all).cloned();
            if !all.is_empty() {
                facts.insert(of, same.unwrap_or_else(|| Arc::new(all)));
            }
        }
        let mut effects = before.map(|it| it.effects.clone()).unwrap_or_default();
        for effect in self.run.recorded.iter().flatten().skip(effects.len()) {
            effects.push(encoded(effect)?);
        }
        let (agenda, answers) = (self.run.test_agenda.snapshot(), self.run.test_answers.clone());
        Ok(State { facts, agenda, effects, answers, last_id: self.ids.made_up })
    }

    fn tested_facts(&mut self, of: &Indicator) -> Result<Vec<Bytes>, Ball> {
        let (mut page, mut all) = (self.facts.find_here(any_fact(of))?, Vec::new());
        loop {
            all.extend(page.facts.into_iter().map(|it| it.fact));
            let Some(more) = page.more else { break };
            page = self.facts.more(more)?;
        }
        // No program sees the timelines of workflows, or the order among their slots.
        if *of.name == *facts_of(self.agent()) {
            let is_timeline = |fact: &Bytes| {
                let slot = shape::argument(fact, 1).and_then(|it| shape::argument(it, 2));
                of.arity == 3 && slot.and_then(shape::predicate) == Some(("timeline", 0))
            };
            all.retain(|it| !is_timeline(it));
            all.sort_by(|a, b| shape::argument(a, 1).cmp(&shape::argument(b, 1)));
        }
        Ok(all)
    }

    /// Also starts the time limit anew, which so applies to each step as it does on a node.
    pub(super) fn restore_test_state(
        &mut self,
        search: &mut Search,
        state: &State,
    ) -> Result<(), Ball> {
        self.watchdog.start_timer();
        self.output.drain();
        self.facts.rollback(search.savepoint);
        let first = &search.first.facts;
        for (of, _) in first.iter().filter(|(of, all)| state.facts.get(of) != Some(all)) {
            self.facts.retract_all(any_fact(of))?;
        }
        for (_, all) in state.facts.iter().filter(|(of, all)| first.get(of) != Some(all)) {
            all.iter().try_for_each(|fact| self.facts.add(End::Last, fact))?;
        }
        self.accept_test_writes();
        self.run.recorded =
            Some(state.effects.iter().map(|it| spelled(it)).collect::<Result<_, _>>()?);
        self.run.recorded_earlier = state.effects.len();
        self.run.test_agenda = state.agenda.snapshot();
        self.run.test_answers.clone_from(&state.answers);
        self.ids.made_up = state.last_id;
        self.take_uses(search);
        Ok(())
    }
}

impl Search {
    fn is_late(&self) -> bool {
        let has_more = self.is_outdated || self.actors.has_joined || !self.queue.is_empty();
        has_more && self.begun.elapsed() > self.budget
    }

    /// `synod test` shows these lines at once, and all other output after the test.
    fn show_progress(&mut self) {
        let elapsed = self.begun.elapsed();
        if elapsed >= self.next_progress {
            self.next_progress = elapsed + PROGRESS_PERIOD.max(elapsed / 5);
            let (seconds, most) = (elapsed.as_secs(), self.budget.as_secs());
            let (states, left) = (self.seen.len(), self.queue.len());
            _ = writeln!(
                io::stderr(),
                "explore: {seconds} of at most {most} s, states {states}, still to try {left}"
            );
        }
    }

    /// Encoded terms say where they end, so only the lists need their lengths.
    fn digest(&self, state: &State, key: &Term) -> Result<[u8; 32], Ball> {
        let mut hasher = blake3::Hasher::new();
        let facts = || state.facts.values().flat_map(|it| it.iter());
        let lengths = [facts().count() as u64, state.answers.len() as u64];
        for number in lengths.into_iter().chain([state.agenda.now()]).chain(state.last_id) {
            hasher.update(&number.to_le_bytes());
        }
        hasher.update(&encoded(key)?);
        facts().for_each(|fact| _ = hasher.update(fact));
        for (key, answer) in &state.answers {
            hasher.update(key).update(&encoded(answer)?);
        }
        for effect in state.effects.iter().filter(|_| !self.read_effects.is_empty()) {
            let own = outline(&spelled(effect)?.normalized());
            if self.read_effects.iter().any(|read| own.iter().zip(read).all(|(a, b)| a == b)) {
                hasher.update(effect);
            }
        }
        Ok(*hasher.finalize().as_bytes())
    }
}

/// Returns the names of an effect and of its first argument, as far as they are known.
fn outline(effect: &Term) -> Vec<String> {
    let both = [effect].into_iter().chain(arguments(effect).first());
    both.map_while(|it| Some(it.predicate()?.0.to_owned())).collect()
}

fn any_fact(of: &Indicator) -> Term {
    match of.arity {
        0 => Term::atom(&*of.name),
        arity => Term::Compound((*of.name).into(), (0..arity).map(Term::Var).collect()),
    }
}

fn spelled(bytes: &[u8]) -> Result<Term, Ball> {
    Term::decode_spelled(bytes).map_err(|why| errors::system(why.to_string()))
}

fn misplaced() -> Ball {
    errors::permission("explore", "orders", Term::atom("outside_test_body"))
}
