//! Why the facts of a rebuild may differ from the agent's for another reason than its program.

use super::letters::{MAX_NAMED, added};
use super::{events, history};
use std::time::Duration;
use synod_api::stopping;
use synod_api::{ErrorBody, FactsDifference};
use synod_context::AgentHandle;
use synod_core::migration::{Migration, all_applied};
use synod_engines::load::beginning;
use synod_engines::load::beginning::BEGINNING;
use synod_supervisor::letters::Letters;
use tokio::time::timeout;

/// How long the agent may take to come as far as its rebuild.
const LEVEL_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the reasons, each of which follows "perhaps because". There are none if no facts differ.
pub(super) async fn doubts(
    letters: &Letters,
    agent: &AgentHandle,
    rebuild: &AgentHandle,
    predicates: &[FactsDifference],
) -> Result<Vec<String>, ErrorBody> {
    if !predicates.iter().any(FactsDifference::differs) {
        return Ok(Vec::new());
    }
    let first = beginning::find(&agent.space, BEGINNING).await?.index;
    let has_letters = !added(letters, agent, rebuild).await?.is_empty();
    let begins_at = rebuild.status.doubts().begins_at.filter(|index| first == 1 && *index > 1);
    let begins_late = match begins_at {
        Some(index) => history::start_of(&agent.space, &agent.definition.name)
            .await?
            .is_some_and(|it| it < index),
        None => false,
    };
    let of_history = [
        begins_at
            .filter(|_| begins_late)
            .map(|index| format!("the rebuild starts at index {index}, later than the agent did")),
        (first > 1).then(|| format!("retention has removed the events before index {first}")),
        listed("the new program has no clause for", unhandled(agent, rebuild)),
        of_migrations(agent, predicates).await?,
        has_letters.then(|| "the rebuild has dead letters that the agent does not have".to_owned()),
        of_dropped(agent, rebuild, predicates, events::first_index(rebuild)).await?,
    ];
    let of_handlers = of_handlers(agent, rebuild).await;
    let withheld = rebuild.status.doubts().unrepeated.withheld();
    Ok(of_history.into_iter().flatten().chain(of_handlers).chain(withheld).collect())
}

/// Returns the reason that rules have converted facts. A rebuild converts the writes that it carries over at once, so earlier
/// runs read the later values, and it never converts what those runs write. A derived migration changes no value.
async fn of_migrations(
    agent: &AgentHandle,
    predicates: &[FactsDifference],
) -> Result<Option<String>, ErrorBody> {
    let applied = agent.space.read_state(|state| all_applied(state.kb())).await;
    let is_relevant = |it: &Migration| {
        let mut own = it.predicates().map(ToString::to_string);
        it.derived.is_none() && own.any(|name| predicates.iter().any(|of| of.predicate == name))
    };
    let names = applied.ok_or_else(stopping)?.into_iter().filter(is_relevant).map(|it| it.name);
    let what = "past runs read and write facts as if these migrations had always been applied:";
    Ok(listed(what, names.take(MAX_NAMED)))
}

/// Returns the reason that it has handled what was given up, among the events from an index on.
pub(super) async fn of_dropped(
    agent: &AgentHandle,
    rebuild: &AgentHandle,
    predicates: &[FactsDifference],
    from: u64,
) -> Result<Option<String>, ErrorBody> {
    let positions = events::undropped(agent, rebuild, predicates, from).await?;
    let what = format!(
        "the rebuild has applied {} events whose dead letters were dropped, first at",
        positions.len()
    );
    Ok(listed(&what, positions.into_iter().take(MAX_NAMED)))
}

/// Returns the reasons that lie in what its handlers have met.
pub(super) async fn of_handlers(agent: &AgentHandle, rebuild: &AgentHandle) -> Vec<String> {
    let unsent = not_received(agent, rebuild).await.into_iter();
    let doubts = rebuild.status.doubts();
    let reasons = [
        doubts.lacks_answers.then(|| {
            "once_outside/2 had no recorded answer for some goals, and threw an error".to_owned()
        }),
        listed(
            "the rebuild has not received all events that it would have broadcast to itself:",
            unsent,
        ),
        listed(
            "on(changed) gets only the recorded changes of the old facts, and the program watches",
            doubts.watched.iter().cloned(),
        ),
        doubts
            .is_edited
            .then(|| "the program was changed and reloaded during the rebuild".to_owned()),
    ];
    reasons.into_iter().flatten().chain(doubts.unrepeated.missing()).collect()
}

/// Returns the kinds of events of which a rebuild has held back more than its agent has broadcast.
async fn not_received(agent: &AgentHandle, rebuild: &AgentHandle) -> Vec<String> {
    let broadcast = rebuild.status.doubts().broadcast.clone();
    let lacking = || -> Vec<String> {
        let received = &rebuild.status.doubts().received;
        let lacking = broadcast.iter().filter(|(kind, count)| received.get(*kind) < Some(count));
        lacking.map(|(kind, _)| kind.clone()).collect()
    };
    if !lacking().is_empty() {
        // It may be ahead of the agent, which is about to broadcast them.
        let level = async {
            for one in [agent, rebuild] {
                one.status.wait_until_handled(agent.space.feed().applied()).await;
            }
        };
        drop(timeout(LEVEL_TIMEOUT, level).await);
    }
    lacking()
}

/// Returns the events that only the agent has clauses for, if both programs name all of theirs.
fn unhandled(agent: &AgentHandle, rebuild: &AgentHandle) -> impl Iterator<Item = String> {
    let (old, new) = agent.status.events().zip(rebuild.status.events()).unwrap_or_default();
    old.into_iter().filter(move |event| !new.contains(event))
}

fn listed(what: &str, names: impl Iterator<Item = String>) -> Option<String> {
    let names: Vec<String> = names.collect();
    (!names.is_empty()).then(|| format!("{what} {}", names.join(", ")))
}
