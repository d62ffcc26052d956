//! What somebody who exchanges an agent and its rebuild would not expect.

use super::difference::Difference;
use super::letters::{MAX_NAMED, added, names};
use super::loaded_files::LoadedFiles;
use super::predicates::{declared, pairs, shared_by};
use super::unsent;
use crate::ask::outside;
use crate::context::AgentHandle;
use crate::load::hash_of;
use crate::program::definition::Definition;
use crate::program::warning;
use crate::{Agents, stopping};
use synod_api::{ErrorBody, Problem};
use synod_core::kb::Indicator;
use synod_space::Space;

const RESUMED: &str = "it began before the node started, and handlers that failed until then are not counted: drop it and \
                                  rebuild again to be sure";

/// Returns warnings of what an exchange of the two would do now.
pub(super) async fn of_exchange(
    agents: &Agents,
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<Vec<Problem>, ErrorBody> {
    let mut texts = of_predicates(agent, rebuild).await?;
    texts.extend(of_failures(rebuild));
    texts.extend(rebuild.status.doubts().is_resumed.then(|| RESUMED.to_owned()));
    texts.extend(of_dropped_letters(rebuild));
    texts.extend(of_calls(rebuild));
    let (name, unsent) = (&agent.definition.name, unsent::unsent(agents, agent, rebuild).await?);
    texts.extend(unsent.iter().map(|events| unsent::warning_of(name, events)));
    texts.extend(names(added(&agents.letters, agent, rebuild).await?.iter()).map(|named| {
        format!(
            "events become letters with the exchange, although {name} may have handled them, or their letters were \
             retried or dropped; the facts lack what came of them, and a retry sends their terms again: {named}"
        )
    }));
    texts.extend(of_programs(agent, rebuild).await?);
    let file = rebuild.definition.program.display().to_string();
    Ok(texts.into_iter().map(|text| warning(&file, text)).collect())
}

/// Names the forgotten subjects that a rebuild brings back, the predicates that may lack their events, and those in another order.
pub(super) fn of_difference(rebuild: &AgentHandle, difference: &Difference) -> Vec<Problem> {
    let Difference { revived, recounted, reordered, .. } = difference;
    let mut texts = Vec::new();
    if !revived.is_empty() {
        let more =
            (revived.len() > MAX_NAMED).then(|| format!("and {} more", revived.len() - MAX_NAMED));
        let named: Vec<String> = revived.iter().take(MAX_NAMED).cloned().chain(more).collect();
        texts.push(format!(
            "it adds facts about subjects that were forgotten, as events do that were not sealed; unless they have come \
             back since, `synod forget` them again: {}",
            named.join(", ")
        ));
    }
    if !recounted.is_empty() {
        texts.push(format!(
            "it passes over sealed events about subjects that were forgotten, so its facts lack what came of these, which may be why \
             facts of {} differ",
            recounted.join(", ")
        ));
    }
    if difference.is_apart {
        texts.push(
            "one of the two has handled a few events more, which may be why their facts differ"
                .to_owned(),
        );
    }
    if !reordered.is_empty() {
        texts.push(format!("it has the same facts of {}, in another order", reordered.join(", ")));
    }
    let file = rebuild.definition.program.display().to_string();
    texts.into_iter().map(|text| warning(&file, text)).collect()
}

/// Names what else than the program may have made the facts differ.
pub(super) fn of_doubts(rebuild: &AgentHandle, doubts: &[String]) -> Option<Problem> {
    let text = format!("its facts differ, perhaps because {}", doubts.join("; or because "));
    (!doubts.is_empty()).then(|| warning(&rebuild.definition.program.display().to_string(), text))
}

/// Says that terms were held back, if there are more facts: these may stand for commands that were never sent.
pub(super) fn of_held_back(rebuild: &AgentHandle, difference: &Difference) -> Option<Problem> {
    let count = rebuild.status.held_back();
    let text = format!(
        "{count} terms that it would have sent for past events are never sent, also those that belong to facts which it adds"
    );
    let has_more = difference.predicates.iter().any(|of| of.new > of.old);
    let file = rebuild.definition.program.display().to_string();
    (count > 0 && has_more).then(|| warning(&file, text))
}

/// Whether a file has another text than the program that the space knows an agent by.
pub(super) async fn has_changed(space: &Space, definition: &Definition) -> Result<bool, ErrorBody> {
    let agent = definition.name.clone();
    let look = space.read_state(move |state| state.agents().get(&agent).map(|known| known.program));
    let known = look.await.ok_or_else(stopping)?;
    Ok(hash_of(definition).await.ok() != known)
}

/// Names the predicates that are not rebuilt, those that others use meanwhile, and those whose facts leave with the agent's
/// program.
async fn of_predicates(
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<Vec<String>, ErrorBody> {
    let (name, of_rebuild) = (agent.definition.name.clone(), rebuild.definition.name.clone());
    let shared = shared_by(&rebuild.definition);
    let pairs = pairs(&agent.space, &name, shared.clone()).await?;
    let look = agent.space.read_state(move |state| {
        let (old, new) = (declared(state, &name), declared(state, &of_rebuild));
        let others_with = |predicate: &Indicator| -> Vec<&str> {
            let others = state.agents().keys().filter(|other| **other != name && **other != of_rebuild);
            others.filter(|other| declared(state, other).contains(predicate)).map(String::as_str).collect()
        };
        let mut texts = Vec::new();
        let is_shared = |of: &&&Indicator| shared.contains(&of.to_string()) && ***of != outside::predicate();
        for predicate in new.iter().filter(is_shared) {
            let others = others_with(predicate);
            let why = match others.is_empty() {
                true => "another agent declared it when the rebuild began".to_owned(),
                false => format!(
                    "other agents declare it, too, even if they are stopped or only read it: {}; one that is retired \
                     gives it up when an empty program is run under its name",
                    others.join(", ")
                ),
            };
            texts.push(format!("{predicate} is not rebuilt and keeps its facts, which past events see as they are now, since {why}"));
        }
        for (known, stored) in &pairs {
            let later = others_with(known).join(", ");
            if !later.is_empty() {
                texts.push(format!(
                    "the exchange replaces the facts of {known}, which other agents have declared since the rebuild began: \
                     {later}. What they wrote there is undone, and on(changed) is not called, so what they have made of \
                     these facts is out of date"
                ));
            }
            let count = state.kb().predicate(known).map_or(0, |facts| facts.len());
            if count > 0 && old.contains(known) && !new.contains(stored) {
                texts.push(format!(
                    "it does not declare {known}, whose {count} facts the exchange puts aside: `synod rebuild back \
                     {name}` returns them"
                ));
            }
        }
        texts
    });
    look.await.ok_or_else(stopping)
}

fn of_calls(rebuild: &AgentHandle) -> Vec<String> {
    let doubts = rebuild.status.doubts();
    let refused = doubts.refused.iter().map(|agent| {
        format!(
            "its calls of {agent} were refused, since they would change something or {agent} does not answer: its \
             facts lack what came of them; such calls belong into once_outside/2"
        )
    });
    let answered = doubts.called.difference(&doubts.refused).map(|agent| {
        format!("it has called {agent}, which answers by the facts of now, not of the event's time")
    });
    let impure = doubts.impure.iter().map(|predicate| {
        format!("it calls {predicate}, which answers otherwise now than at the event's time")
    });
    refused.chain(answered).chain(impure).collect()
}

fn of_failures(rebuild: &AgentHandle) -> Option<String> {
    let (_, failed, _) = rebuild.status.counts();
    (failed > 0).then(|| {
        format!(
            "{failed} of its handlers failed or threw: its facts lack what these would have written"
        )
    })
}

fn of_dropped_letters(rebuild: &AgentHandle) -> Option<String> {
    let count = rebuild.status.doubts().dropped_letters;
    (count > 0).then(|| {
        format!("{count} of its letters were dropped for newer ones: only another rebuild handles their events")
    })
}

/// Names the programs whose files are not what made their facts.
async fn of_programs(agent: &AgentHandle, rebuild: &AgentHandle) -> Result<Vec<String>, ErrorBody> {
    let (old, new) = (&agent.definition, &rebuild.definition);
    let mut texts = Vec::new();
    let changed = has_changed(&agent.space, old).await?.then(|| old.program.display().to_string());
    if let Some(file) = changed.or(LoadedFiles::of(agent).first_changed().await) {
        texts.push(format!(
            "{file} no longer has the program from before: `synod rebuild back {}` needs that text there",
            old.name
        ));
    }
    if has_changed(&agent.space, new).await? {
        texts.push(
            "it has changed since the rebuild loaded it: the facts are those of the text before"
                .to_owned(),
        );
    } else if let Some(file) = LoadedFiles::of(rebuild).first_changed().await {
        texts.push(format!(
            "{file} has changed since the rebuild loaded it: the facts are those of the text before"
        ));
    }
    Ok(texts)
}
