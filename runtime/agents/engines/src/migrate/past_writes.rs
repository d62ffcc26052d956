//! Converts the writes that a rebuild carries over from before a migration.

use super::rules::{Item, Rules};
use std::sync::Arc;
use synod_agent_core::history::Step;
use synod_context::{AgentHandle, Context};
use synod_core::migration::Migration;
use synod_programs::Loaded;
use synod_prolog::frame::{PastWrite, Trigger};
use synod_term::Term;

/// Applies the migrations that are due for each step. A step whose writes cannot be converted is counted, and writes nothing.
pub async fn convert(
    context: &Arc<Context>,
    rebuild: &AgentHandle,
    loaded: &Loaded,
    steps: &mut [(Trigger, Step)],
) {
    let mut rules = Rules::new(context, rebuild, loaded);
    for (trigger, step) in steps.iter_mut().filter(|(_, step)| !step.due.is_empty()) {
        let Trigger::PastWrites { writes, .. } = trigger else { continue };
        match converted(&mut rules, &step.due, writes).await {
            Some(new) => *writes = new,
            None => step.give_up(trigger),
        }
    }
}

/// Returns `None` if a rule fails or reads facts. The rebuild does not have the old facts that the rule expects.
async fn converted(
    rules: &mut Rules<'_>,
    due: &[Migration],
    writes: &[PastWrite],
) -> Option<Vec<PastWrite>> {
    let item = |(index, it): (u64, &PastWrite)| {
        Some(Item { fact: Term::decode_spelled(&it.fact).ok()?, index, is_sealed: false })
    };
    let items = (0..).zip(writes).map(item).collect::<Option<_>>()?;
    let mut items = rules.apply(due, |_| false, items).await.ok()?;
    items.sort_by_key(|it| it.index);
    let write = |it: Item| {
        Some(PastWrite {
            what: writes[it.index as usize].what.clone(),
            fact: it.fact.encode().ok()?,
        })
    };
    items.into_iter().map(write).collect()
}
