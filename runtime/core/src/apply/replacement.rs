//! The writes that the exchange of an import stands for. Watches and rebuilds need them, and the command has only names.

use super::{Applied, Change, Effect, State};
use crate::command::{Command, Exchange};
use crate::kb::{Fact, Indicator};
use bytes::Bytes;
use synod_term::shape;

impl State {
    /// As [`Self::apply`], but the exchange of an import has a change, too. No replica can follow that change, since the
    /// facts that stay have other clause orders afterwards.
    pub fn apply_with_replacements(&mut self, stamp: u64, command: &Bytes) -> Applied {
        let mut applied = self.apply(stamp, command);
        if applied.is_break
            && !self.skips_changes
            && let Ok(Command::Exchange(exchange)) = Command::decode(command)
            && exchange.is_import()
        {
            let all = exchange.predicates.iter().flat_map(|(of, stage)| self.writes(of, stage));
            let (effects, by) = ((0..).zip(all).collect(), Exchange::IMPORTER.to_owned());
            let Applied { index, time, .. } = applied;
            applied.change = Some(Change { index, time, by, is_by_agent: false, effects });
        }
        applied
    }

    /// Returns the retractions and assertions that lead from the facts on a stage to those of a predicate, in their order.
    fn writes(&self, of: &Indicator, stage: &Indicator) -> Vec<Effect> {
        let facts = |of| self.kb.predicate(of).into_iter().flat_map(|it| it.facts_after(None));
        let (mut new, mut effects) = (facts(of).peekable(), Vec::new());
        for (order, Fact { bytes, .. }) in facts(stage) {
            let fact = shape::renamed(&bytes, &of.name).map_or(bytes, Bytes::from);
            if new.next_if(|(_, it)| it.bytes == fact).is_none() {
                effects.push(Effect::Retracted { predicate: of.clone(), order, fact });
            }
        }
        effects.extend(new.map(|(order, it)| Effect::Asserted {
            predicate: of.clone(),
            order,
            fact: it.bytes,
        }));
        effects
    }
}
