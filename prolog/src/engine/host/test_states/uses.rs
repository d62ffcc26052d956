//! The requests by which `explore/2` learns which of its actors are independent.

use super::{Search, State, Tested};
use crate::engine::facts::Facts;
use crate::engine::host::role;
use crate::engine::request::ExploreRequest as R;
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

impl Search {
    pub(super) fn use_actors(
        &mut self,
        test: &mut Tested<'_>,
        request: R<'_>,
    ) -> Result<Term, Ball> {
        match request {
            R::Group(actor) => return Ok(Term::integer(self.actors.group(index(actor)?))),
            R::Join(one, other) => self.actors.join(index(one)?, index(other)?),
            R::UsedBy(actor) => self.note_step(test, index(actor)?),
            R::UsedAlways => {
                let reads = self.take_uses(test).reads;
                self.actors.note(CONDITIONS, Uses { reads, ..Uses::default() });
            }
            // Every order of independent actors ends with the same facts, and only with recurring entries in the agenda.
            R::UsedFinally => {
                let reads = self.take_uses(test).reads;
                let is_effects = |it: &&Thing| **it == Thing::Effects;
                let is_clock =
                    |it: &&Thing| **it == Thing::Clock && !reads.contains(&Thing::Agenda);
                let others =
                    reads.iter().filter(|it| is_effects(it) || is_clock(it)).cloned().collect();
                self.actors.note(CONDITIONS, Uses { reads: others, ..Uses::default() });
                self.final_reads.extend(reads);
            }
            // Replies `Count-Most`, where Most is `all` unless there are further orders.
            R::FactOrders => {
                let is_whole = self.find_fact_orders(test);
                let most =
                    if is_whole { Term::atom("all") } else { Term::integer(MAX_FACT_ORDERS) };
                return Ok(Term::structure("-", [Term::integer(self.fact_orders.len()), most]));
            }
            R::NextFactOrder => {
                if let Some(state) = self.fact_orders.pop() {
                    self.restore_test_state(test, &state)?;
                }
            }
            R::JoinAuthors => {
                let authors = std::mem::take(&mut self.final_authors);
                authors
                    .iter()
                    .zip(authors.iter().skip(1))
                    .for_each(|(a, b)| self.actors.join(*a, *b));
            }
            _ => return Err(unknown(request.name())),
        }
        Ok(Term::EMPTY)
    }

    pub(super) fn take_uses(&mut self, test: &mut Tested<'_>) -> Uses {
        let mut uses = std::mem::take(&mut test.run.test_agenda.uses);
        uses.reads.append(&mut test.facts.take_reads());
        uses.reads.extend(std::mem::take(&mut self.has_read_effects).then_some(Thing::Effects));
        self.noted = test.facts.savepoint();
        uses
    }

    fn note_step(&mut self, test: &mut Tested<'_>, actor: usize) {
        let (changed, mut uses) = (test.facts.changed_since(self.noted), self.take_uses(test));
        for (fact, written) in changed {
            self.actors.note_author(actor, fact);
            uses.writes.extend(written);
        }
        if test.run.recorded.as_ref().is_some_and(|it| it.len() > self.current.effects.len()) {
            uses.writes.insert(Thing::Effects);
        }
        if test.ids.made_up() != self.current.last_id {
            uses.change(Thing::Ids);
        }
        self.actors.note(actor, uses);
    }

    /// Independent actors may add their facts to one predicate in any order, which a final condition can see. Returns whether it
    /// has found all such orders for the newest state.
    fn find_fact_orders(&mut self, test: &Tested<'_>) -> bool {
        (self.fact_orders, self.final_authors) = Default::default();
        let Some((end, _)) = self.queue.back() else { return true };
        let (mut states, mut is_whole): (Vec<State>, _) = (vec![end.copy()], true);
        for (of, all) in
            end.facts.iter().filter(|(of, _)| *of.name != *facts_of(role::agent(test.start)))
        {
            let is_read = |fact: &Bytes| {
                Facts::written_by(fact).iter().any(|it| self.final_reads.contains(it))
            };
            let own = |(n, fact): (usize, &Bytes)| {
                Some((
                    n,
                    (self.actors.group_of_fact(fact).filter(|_| is_read(fact))?, fact.clone()),
                ))
            };
            let (places, facts): (Vec<_>, Vec<_>) = all.iter().enumerate().filter_map(own).unzip();
            let authors: BTreeSet<_> = facts.iter().map(|it| it.0).collect();
            if authors.len() < 2 {
                continue;
            }
            self.final_authors.extend(authors);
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
        self.fact_orders = states;
        is_whole
    }
}
