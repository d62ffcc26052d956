//! An agent that has handled its history again takes the place of the one before. That changes the facts, the agenda and the
//! agents at once, so each part is asked before any is changed.

use super::outcome::{Outcome, Refusal, bound};
use super::{State, agenda, guards, records};
use crate::agenda::Trade;
use crate::command::{Exchange, Op};
use crate::kb::{Indicator, Position};
use bytes::Bytes;
use std::collections::BTreeSet;

impl State {
    pub(super) fn exchange(&mut self, exchange: &Exchange) -> Outcome {
        if exchange.is_migration() && exchange.checked.is_some() {
            let migrated = self.migrate(exchange);
            return migrated.map_or_else(|why| self.refused(why), |()| self.committed());
        }
        let (index, time, level) = (self.index(), self.time(), self.level());
        if let Some(outcome) = self.agents.check_swap(exchange, level, index) {
            return outcome;
        }
        let (agent, _) = &exchange.agent;
        let notes = || {
            exchange
                .notes()
                .filter_map(|op| if let Op::Note { note } = op { Some(note) } else { None })
        };
        let trades: Vec<Trade> = notes().flat_map(|note| Trade::all_in(note)).collect();
        let stale = exchange
            .notes()
            .find_map(|op| records::check(&mut self.facts, &self.agents, level, op));
        if let Some(why) = stale.or_else(|| agenda::check_trades(self.kb(), agent, &trades)) {
            return self.refused(why);
        }
        if let Err(why) = self.exchange_facts(exchange) {
            return self.refused(why);
        }
        self.agenda.trade_schedules(&mut self.facts, agent, &trades, level, index);
        for (n, note) in (0..).zip(notes()) {
            let (id, note) = (Position { index, n }, Bytes::copy_from_slice(note));
            records::follow(&mut self.facts, level, time, id, &note);
        }
        self.agents.swap(exchange, index);
        self.committed()
    }

    /// A second copy has read too long ago.
    fn migrate(&mut self, exchange: &Exchange) -> Result<(), Refusal> {
        let (name, epoch) = &exchange.agent;
        if self.agents.get(name).map_or(0, |it| it.epoch) != *epoch {
            return Err(Refusal::StaleEpoch);
        }
        self.exchange_facts(exchange)
    }

    fn exchange_facts(&mut self, exchange: &Exchange) -> Result<(), Refusal> {
        let predicates = &exchange.predicates;
        let all = predicates.iter().flat_map(|(one, other)| [one, other]);
        let is_valid = predicates.iter().all(|(one, other)| one.arity == other.arity)
            && all.clone().all(|it| &*it.name != crate::agenda::PLANNED)
            && all.clone().collect::<BTreeSet<_>>().len() == 2 * predicates.len();
        if !is_valid {
            return Err(Refusal::Malformed);
        }
        let invariants = exchange.checked.as_ref().map(|_| crate::invariant::predicate());
        let written = exchange.checked.iter().flat_map(|it| &it.ops).filter_map(Op::written);
        let written = written.map(|(name, arity)| Indicator::new(name, arity));
        let all: Vec<_> = all.cloned().chain(invariants).chain(written).collect();
        if !self.facts.has_room_for(all.len(), all.into_iter()) {
            return Err(Refusal::Full(bound::PREDICATES));
        }
        let level = self.level();
        if let Some(why) =
            guards::check_exchange(&mut self.facts, &mut self.conflicts, level, exchange)
        {
            return Err(why);
        }
        for (n, op) in (0..).zip(guards::exchanged_invariants(self.kb(), exchange)) {
            self.write(n, &op);
        }
        for (one, other) in predicates {
            self.facts.exchange(one, other);
        }
        // What was read of these predicates is another's now.
        self.conflicts.raise_all(self.index());
        Ok(())
    }
}
