//! The states of a test between which `explore/2` moves. The search is in `lib/test`, and keeps its queue and its counts here,
//! since Scryer frees memory only by backtracking.

mod uses;

use super::ids::Ids;
use super::{Reply, role};
use crate::engine::facts::Facts;
use crate::engine::output::{self, Output};
use crate::engine::request::ExploreRequest as R;
use crate::engine::run::RunState;
use crate::engine::test_actors::{Actors, Thing};
use crate::engine::test_agenda::TestAgenda;
use crate::engine::watchdog::Watchdog;
use crate::frame::Start;
use crate::terms::arguments::{arguments, encoded, index, take};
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
struct State {
    /// A state shares the unchanged predicates with the state before.
    facts: BTreeMap<Indicator, Arc<Vec<Bytes>>>,
    agenda: TestAgenda,
    effects: Vec<Bytes>,
    answers: BTreeMap<Vec<u8>, Term>,
    last_id: Option<u64>,
}

impl State {
    fn copy(&self) -> Self {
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
    current: Arc<State>,
    /// The bound of `seen`, and so of `queue`.
    max_states: usize,
    seen: BTreeSet<[u8; 32]>,
    /// Each state has the encoded term that the search keeps about it.
    queue: VecDeque<(State, Bytes)>,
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
    actors: Actors,
    /// The writes up to here have been put down to an actor.
    noted: Savepoint,
    has_read_effects: bool,
    final_reads: BTreeSet<Thing>,
    /// The newest end with its facts in other orders, and the groups that have added these facts.
    fact_orders: Vec<State>,
    final_authors: BTreeSet<usize>,
}

/// The parts of the host that a step of a test can change.
pub(super) struct Tested<'a> {
    pub(super) start: &'a Start,
    pub(super) facts: &'a mut Facts,
    pub(super) run: &'a mut RunState,
    pub(super) ids: &'a mut Ids,
    pub(super) output: &'a mut Output,
    pub(super) watchdog: &'a Watchdog,
}

/// Carries out a request of the search, which begins or ends the one in `running`.
pub(super) fn request(
    running: &mut Option<Box<Search>>,
    test: &mut Tested<'_>,
    request: R<'_>,
) -> Result<Reply, Ball> {
    let Some(mut search) = running.take() else {
        if let R::Begin(max_states, seconds) = request {
            let (max_states, budget) =
                (index(max_states)?, Duration::from_secs(index(seconds)? as u64));
            *running = Some(Box::new(Search::begin(test, max_states, budget)?));
        }
        return Ok(Reply::Done);
    };
    let goes_on = !matches!(request, R::End);
    let reply = search.continue_search(test, request);
    *running = goes_on.then_some(search);
    reply
}

impl Tested<'_> {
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
        Ok(State { facts, agenda, effects, answers, last_id: self.ids.made_up() })
    }

    fn tested_facts(&mut self, of: &Indicator) -> Result<Vec<Bytes>, Ball> {
        let (mut page, mut all) = (self.facts.find_here(any_fact(of))?, Vec::new());
        loop {
            all.extend(page.facts.into_iter().map(|it| it.fact));
            let Some(more) = page.more else { break };
            page = self.facts.more(more)?;
        }
        // No program sees the timelines of workflows, or the order among their slots.
        if *of.name == *facts_of(role::agent(self.start)) {
            let is_timeline = |fact: &Bytes| {
                let slot = shape::argument(fact, 1).and_then(|it| shape::argument(it, 2));
                of.arity == 3 && slot.and_then(shape::predicate) == Some(("timeline", 0))
            };
            all.retain(|it| !is_timeline(it));
            all.sort_by(|a, b| shape::argument(a, 1).cmp(&shape::argument(b, 1)));
        }
        Ok(all)
    }
}

impl Search {
    fn begin(test: &mut Tested<'_>, max_states: usize, budget: Duration) -> Result<Self, Ball> {
        if !test.run.is_in_test_body() || role::agent(test.start) != TESTED_AGENT {
            return Err(misplaced());
        }
        let first = Arc::new(test.test_state(None)?);
        test.facts.allow_copies(false);
        Ok(Self {
            savepoint: test.facts.savepoint(),
            current: Arc::clone(&first),
            first,
            max_states,
            seen: BTreeSet::new(),
            queue: VecDeque::new(),
            counts: BTreeMap::new(),
            read_effects: BTreeSet::new(),
            is_outdated: false,
            output: test.output.drain(),
            begun: Instant::now(),
            budget,
            next_progress: PROGRESS_PERIOD,
            actors: Actors::default(),
            noted: test.facts.savepoint(),
            has_read_effects: false,
            final_reads: BTreeSet::new(),
            fact_orders: Vec::new(),
            final_authors: BTreeSet::new(),
        })
    }

    fn continue_search(&mut self, test: &mut Tested<'_>, request: R<'_>) -> Result<Reply, Ball> {
        let word = |it: &str| Ok(Reply::Term(Term::atom(it)));
        match request {
            R::Begin(..) => return Err(misplaced()),
            // `key` is what the search itself knows of the state.
            R::Visit(key) => {
                let state = test.test_state(Some(&self.current))?;
                self.take_uses(test);
                let digest = self.digest(&state, key)?;
                if self.seen.contains(&digest) {
                    return word("seen");
                }
                if self.seen.len() >= self.max_states {
                    return word("full");
                }
                self.seen.insert(digest);
                self.queue.push_back((state, Bytes::new()));
                return word("new");
            }
            R::Describe(term) => {
                if let Some((_, kept)) = self.queue.back_mut() {
                    *kept = encoded(term)?;
                }
            }
            R::Next if self.is_late() => return word("late"),
            R::Next if self.is_outdated || self.actors.has_joined => {
                self.actors.has_joined = false;
                (self.seen, self.queue, self.counts, self.is_outdated) = Default::default();
                self.current = Arc::clone(&self.first);
                return word("again");
            }
            R::Next => {
                let Some((state, kept)) = self.queue.pop_front() else { return word("none") };
                self.current = Arc::new(state);
                self.show_progress();
                return spelled(&kept).map(Reply::Term);
            }
            R::Restore => self.restore_test_state(test, &Arc::clone(&self.current))?,
            // The time limit applies to each step, as it does on a node.
            R::Step => test.watchdog.start_timer(),
            R::Reads(effect) => {
                self.has_read_effects = true;
                self.is_outdated |= self.read_effects.insert(outline(&take(effect).normalized()));
            }
            R::Count(what) => *self.counts.entry(encoded(what)?).or_default() += 1,
            R::Counts => {
                let pair = |(what, count): (&Bytes, &u64)| {
                    Ok(Term::structure("-", [spelled(what)?, Term::integer(*count)]))
                };
                let all = self.counts.iter().map(pair).collect::<Result<_, Ball>>()?;
                return Ok(Reply::Term(Term::List(all)));
            }
            R::End => {
                self.restore_test_state(test, &Arc::clone(&self.first))?;
                test.facts.allow_copies(true);
                output::put(&self.output).map_err(|why| errors::system(why.to_string()))?;
            }
            request => return self.use_actors(test, request).map(Reply::Term),
        }
        Ok(Reply::Done)
    }

    /// Also starts the time limit anew: what is done in one state does not count against the next.
    fn restore_test_state(&mut self, test: &mut Tested<'_>, state: &State) -> Result<(), Ball> {
        test.watchdog.start_timer();
        test.output.drain();
        test.facts.rollback(self.savepoint);
        let first = &self.first.facts;
        for (of, _) in first.iter().filter(|(of, all)| state.facts.get(of) != Some(all)) {
            test.facts.retract_all(any_fact(of))?;
        }
        for (_, all) in state.facts.iter().filter(|(of, all)| first.get(of) != Some(all)) {
            all.iter().try_for_each(|fact| test.facts.add(End::Last, fact))?;
        }
        test.run.accept_test_writes(test.facts);
        test.run.recorded =
            Some(state.effects.iter().map(|it| spelled(it)).collect::<Result<_, _>>()?);
        test.run.recorded_earlier = state.effects.len();
        test.run.test_agenda = state.agenda.snapshot();
        test.run.test_answers.clone_from(&state.answers);
        test.ids.restore_made_up(state.last_id);
        self.take_uses(test);
        Ok(())
    }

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
