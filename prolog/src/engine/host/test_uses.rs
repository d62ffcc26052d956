//! The requests by which `explore/2` learns which of its actors are independent.

use super::Host;
use super::test_states::{Search, State};
use crate::engine::facts::Facts;
use crate::engine::test_actors::{CONDITIONS, Thing, Uses, interleavings};
use crate::terms::arguments::{index, unknown};
use crate::terms::errors::Ball;
use crate::workflow::facts_of;
use bytes::Bytes;
use std::collections::BTreeSet;
use std::sync::Arc;
use synod_term::Term;

/// How many orders of the facts at an end the final conditions get to see: all for one fact of each of four groups.
const MAX_FACT_ORDERS: usize = 24;

impl Host {
    pub(super) fn note_clock_read(&mut self) {
        if self.search.is_some() {
            self.run.test_agenda.uses.reads.insert(Thing::Clock);
        }
    }

    pub(super) fn use_actors(
        &mut self,
        search: &mut Search,
        name: &str,
        args: &[Term],
    ) -> Result<Term, Ball> {
        match (name, args) {
            ("group", [actor]) => return Ok(Term::integer(search.actors.group(index(actor)?))),
            ("join", [one, other]) => search.actors.join(index(one)?, index(other)?),
            ("used_by", [actor]) => self.note_step(search, index(actor)?),
            ("used_always", []) => {
                let reads = self.take_uses(search).reads;
                search.actors.note(CONDITIONS, Uses { reads, ..Uses::default() });
            }
            // Every order of independent actors ends with the same facts, and only with recurring entries in the agenda.
            ("used_finally", []) => {
                let reads = self.take_uses(search).reads;
                let is_effects = |it: &&Thing| **it == Thing::Effects;
                let is_clock =
                    |it: &&Thing| **it == Thing::Clock && !reads.contains(&Thing::Agenda);
                let others =
                    reads.iter().filter(|it| is_effects(it) || is_clock(it)).cloned().collect();
                search.actors.note(CONDITIONS, Uses { reads: others, ..Uses::default() });
                search.final_reads.extend(reads);
            }
            // Replies `Count-Most`, where Most is `all` unless there are further orders.
            ("fact_orders", []) => {
                let is_whole = self.find_fact_orders(search);
                let most =
                    if is_whole { Term::atom("all") } else { Term::integer(MAX_FACT_ORDERS) };
                return Ok(Term::structure("-", [Term::integer(search.fact_orders.len()), most]));
            }
            ("next_fact_order", []) => {
                if let Some(state) = search.fact_orders.pop() {
                    self.restore_test_state(search, &state)?;
                }
            }
            ("join_authors", []) => {
                let authors = std::mem::take(&mut search.final_authors);
                authors
                    .iter()
                    .zip(authors.iter().skip(1))
                    .for_each(|(a, b)| search.actors.join(*a, *b));
            }
            _ => return Err(unknown(name)),
        }
        Ok(Term::EMPTY)
    }

    pub(super) fn take_uses(&mut self, search: &mut Search) -> Uses {
        let mut uses = std::mem::take(&mut self.run.test_agenda.uses);
        uses.reads.append(&mut self.facts.take_reads());
        uses.reads.extend(std::mem::take(&mut search.has_read_effects).then_some(Thing::Effects));
        search.noted = self.facts.savepoint();
        uses
    }

    fn note_step(&mut self, search: &mut Search, actor: usize) {
        let (changed, mut uses) = (self.facts.changed_since(search.noted), self.take_uses(search));
        for (fact, written) in changed {
            search.actors.note_author(actor, fact);
            uses.writes.extend(written);
        }
        if self.run.recorded.as_ref().is_some_and(|it| it.len() > search.current.effects.len()) {
            uses.writes.insert(Thing::Effects);
        }
        if self.ids.made_up != search.current.last_id {
            uses.change(Thing::Ids);
        }
        search.actors.note(actor, uses);
    }

    /// Independent actors may add their facts to one predicate in any order, which a final condition can see. Returns whether it
    /// has found all such orders for the newest state.
    fn find_fact_orders(&self, search: &mut Search) -> bool {
        (search.fact_orders, search.final_authors) = Default::default();
        let Some((end, _)) = search.queue.back() else { return true };
        let (mut states, mut is_whole): (Vec<State>, _) = (vec![end.copy()], true);
        for (of, all) in end.facts.iter().filter(|(of, _)| *of.name != *facts_of(self.agent())) {
            let is_read = |fact: &Bytes| {
                Facts::written_by(fact).iter().any(|it| search.final_reads.contains(it))
            };
            let own = |(n, fact): (usize, &Bytes)| {
                Some((
                    n,
                    (search.actors.group_of_fact(fact).filter(|_| is_read(fact))?, fact.clone()),
                ))
            };
            let (places, facts): (Vec<_>, Vec<_>) = all.iter().enumerate().filter_map(own).unzip();
            let authors: BTreeSet<_> = facts.iter().map(|it| it.0).collect();
            if authors.len() < 2 {
                continue;
            }
            search.final_authors.extend(authors);
            let (orders, has_all) = interleavings(&facts, MAX_FACT_ORDERS);
            is_whole &= has_all && states.len() * orders.len() <= MAX_FACT_ORDERS;
            let with = |state: &State, order: &Vec<Bytes>| {
                let (mut state, mut all) = (state.copy(), Vec::clone(all));
                places.iter().zip(order).for_each(|(n, fact)| all[*n] = fact.clone());
                state.facts.insert(of.clone(), Arc::new(all));
                state
            };
            let each =
                states.iter().flat_map(|state| orders.iter().map(|order| with(state, order)));
            states = each.take(MAX_FACT_ORDERS).collect();
        }
        states.retain(|it| it.facts != end.facts);
        search.fact_orders = states;
        is_whole
    }
}
