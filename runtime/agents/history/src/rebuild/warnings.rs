//! What somebody who exchanges an agent and its rebuild would not expect.

use super::difference::Difference;
use super::letters::{MAX_NAMED, added, names};
use super::loaded_files::LoadedFiles;
use super::predicates::{declared, pairs, shared_by};
use super::{deployed, latecomers, unsent};
use synod_api::stopping;
use synod_api::{Code, ErrorBody, Problem, error};
use synod_context::AgentHandle;
use synod_core::kb::Indicator;
use synod_engines::load::hash_of;
use synod_engines::reading::declarations::changed_by;
use synod_programs::definition::Definition;
use synod_programs::outside_answers;
use synod_programs::{NO_EXPORTS, warning};
use synod_space::Space;
use synod_supervisor::Agents;

const RESUMED: &str = "the node was restarted during the rebuild, so earlier handler failures are not counted: drop \
     the rebuild and start it again to be sure";

/// Whether the rebuild's program lacks all exports of the agent, so that anything could be called.
pub(super) fn opens(agent: &AgentHandle, rebuild: &AgentHandle) -> bool {
    rebuild.status.exports().is_empty() && !agent.status.exports().is_empty()
}

/// Returns warnings of what an exchange of the two would do now.
pub(super) async fn of_exchange(
    agents: &Agents,
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<Vec<Problem>, ErrorBody> {
    let mut texts = of_predicates(agent, rebuild).await?;
    texts.extend(latecomers::find(agent, rebuild).await?.iter().map(ToString::to_string));
    texts.extend(changed_by(rebuild).await?.iter().flat_map(|it| it.0.renames()));
    texts.extend(of_failures(rebuild));
    texts.extend(rebuild.status.doubts().unrepeated.skipped());
    texts.extend(rebuild.status.doubts().is_resumed.then(|| RESUMED.to_owned()));
    texts.extend(of_calls(rebuild));
    texts.extend(of_permissions(rebuild));
    texts.extend(opens(agent, rebuild).then(|| NO_EXPORTS.to_owned()));
    let (name, unsent) = (&agent.definition.name, unsent::unsent(agents, agent, rebuild).await?);
    texts.extend(unsent.iter().map(|events| unsent::warning_of(name, events)));
    texts.extend(names(added(&agents.letters, agent, rebuild).await?.iter()).map(|named| {
        format!(
            "the swap turns these events into dead letters, although {name} may have handled \
             them, or their dead letters were retried or dropped. The rebuilt facts lack their \
             results, and a retry sends their terms again: {named}"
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
            "the rebuild adds facts about subjects that were forgotten, which unencrypted events \
             can cause. Unless these subjects have come back since, run `synod forget` for them \
             again: {}",
            named.join(", ")
        ));
    }
    if !recounted.is_empty() {
        texts.push(format!(
            "the rebuild skips encrypted events about subjects that were forgotten, which may be \
             why facts of {} differ",
            recounted.join(", ")
        ));
    }
    if difference.is_apart {
        texts.push(
            "the agent and the rebuild have not handled exactly the same events yet, which may be \
             why their facts differ"
                .to_owned(),
        );
    }
    if !reordered.is_empty() {
        texts.push(format!(
            "the rebuild has the same facts of {}, in another order",
            reordered.join(", ")
        ));
    }
    let file = rebuild.definition.program.display().to_string();
    texts.into_iter().map(|text| warning(&file, text)).collect()
}

/// Names what else than the program may have made the facts differ.
pub(super) fn of_doubts(rebuild: &AgentHandle, doubts: &[String]) -> Option<Problem> {
    let text =
        format!("the rebuilt facts differ, perhaps because {}", doubts.join("; or because "));
    (!doubts.is_empty()).then(|| warning(&rebuild.definition.program.display().to_string(), text))
}

/// Says that terms were held back, if there are more facts: these may stand for commands that were never sent.
pub(super) fn of_held_back(rebuild: &AgentHandle, difference: &Difference) -> Option<Problem> {
    let count = rebuild.status.held_back();
    let text = format!(
        "{count} terms that the new program would have sent for past events are never sent, \
         including those for facts that the rebuild adds"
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

/// Names the predicates that are not rebuilt, and those whose facts leave with the agent's program.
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
            let others =
                state.agents().keys().filter(|other| **other != name && **other != of_rebuild);
            others
                .filter(|other| declared(state, other).contains(predicate))
                .map(String::as_str)
                .collect()
        };
        let mut texts = Vec::new();
        let is_shared = |of: &&&Indicator| {
            shared.contains(&of.to_string()) && ***of != outside_answers::predicate()
        };
        for predicate in new.iter().filter(is_shared) {
            let others = others_with(predicate);
            let why = match others.is_empty() {
                true => "another agent declared it when the rebuild began".to_owned(),
                false => format!(
                    "other agents also declare it (stopped and read-only agents count): {}. To \
                     release the predicate from a retired agent, run an empty program under that \
                     agent's name",
                    others.join(", ")
                ),
            };
            texts.push(format!(
                "{predicate} is not rebuilt and keeps its facts, so past events see its current \
                 facts, because {why}"
            ));
        }
        for (known, stored) in &pairs {
            let count = state.kb().predicate(known).map_or(0, |facts| facts.len());
            if count > 0 && old.contains(known) && !new.contains(stored) {
                texts.push(format!(
                    "the new program does not declare {known}, so the swap sets its {count} facts \
                     aside: `synod rebuild back {name}` restores them"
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
            "the rebuild's calls to {agent} were refused, because they would change something or \
             {agent} does not answer. The rebuilt facts lack their results: wrap such calls in \
             once_outside/2"
        )
    });
    let answered = doubts.called.difference(&doubts.refused).map(|agent| {
        format!(
            "the rebuild has called {agent}, which answers from its current facts, not from those \
             at the time of the event"
        )
    });
    refused.chain(answered).collect()
}

fn of_permissions(rebuild: &AgentHandle) -> Option<String> {
    let it = &rebuild.definition.options;
    let has_files = !it.allow_read.is_empty() || !it.allow_write.is_empty();
    let text = "the program may use files or sockets, which are not recorded: past runs use them \
                again, as they are now";
    (has_files || it.allow_net || !it.sandbox).then(|| text.to_owned())
}

fn of_failures(rebuild: &AgentHandle) -> Option<String> {
    let (_, failed, _) = rebuild.status.counts();
    (failed > 0).then(|| {
        format!(
            "{failed} of the rebuild's handlers failed or threw, so the rebuilt facts lack their \
             writes (see `synod agent logs {}`)",
            rebuild.definition.name
        )
    })
}

/// Names the programs whose files are not what made their facts.
async fn of_programs(agent: &AgentHandle, rebuild: &AgentHandle) -> Result<Vec<String>, ErrorBody> {
    let (old, new) = (&agent.definition, &rebuild.definition);
    let mut texts = Vec::new();
    // The space has the text of a deployed program.
    let is_deployed = deployed::current(agent).await?.is_some();
    let changed = has_changed(&agent.space, old).await?.then(|| old.program.display().to_string());
    let changed = changed.or(LoadedFiles::of(agent).first_changed().await);
    if let Some(file) = changed.filter(|_| !is_deployed) {
        texts.push(format!(
            "{file} no longer contains the previous program: restore the file before you run \
             `synod rebuild back {}`",
            old.name
        ));
    }
    if has_changed(&agent.space, new).await? {
        texts.push(
            "the file has changed since the rebuild loaded it: the rebuilt facts come from the \
             earlier version"
                .to_owned(),
        );
    } else if let Some(file) = LoadedFiles::of(rebuild).first_changed().await {
        texts.push(format!(
            "{file} has changed since the rebuild loaded it: the rebuilt facts come from the \
             earlier version"
        ));
    }
    Ok(texts)
}

/// Refuses a swap that nobody has reviewed, if the rebuild has skipped something.
pub(super) fn check_nothing_skipped(agent: &str, rebuild: &AgentHandle) -> Result<(), ErrorBody> {
    let skipped = rebuild.status.doubts().unrepeated.skipped();
    let text = format!(
        "nothing has changed, because {}. See `synod rebuild diff {agent}`. To swap anyway, run \
         `synod rebuild accept {agent} --yes`",
        skipped.join("; and ")
    );
    if skipped.is_empty() { Ok(()) } else { Err(error(Code::Refused, text)) }
}
