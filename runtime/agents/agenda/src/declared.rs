//! Keeps the schedules of a space at what the claims of its agents declare.
//!
//! The difference follows from the state alone, so any node can remove it, and several may at once. The holder does that after
//! each claim. The leader looks again every few seconds, for what an interrupted holder or a removed agent has left.

use super::writer::RETRY_INTERVAL;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use synod_agent_core::agenda::declared::{Declared, Planned, Step, difference};
use synod_api::stopping;
use synod_api::{Code, ErrorBody, ScheduleChange, error};
use synod_core::agenda::{BY_DECLARATION, SCHEDULES, author_by};
use synod_core::apply::{Agent, State};
use synod_core::command::{Draft, split_name};
use synod_core::subject::{SealError, Subjects};
use synod_programs::annotations::schedule_in;
use synod_programs::deployment::is_retired;
use synod_space::{Committed, Space, commit_draft, proposal_error, unknown_outcome};
use tokio::time::{Instant, sleep};

/// How often a change is proposed, and after how many attempts it no longer waits for a schedule to stand still.
const MAX_ATTEMPTS: usize = 20;
const GENTLE_ATTEMPTS: usize = 5;
/// How long other nodes get to release an agent whose deployment is removed.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the claim that stands for each agent. Of instances, that is the newest one with a holder, if any has one.
pub fn leading_claims(state: &State) -> BTreeMap<&str, (&str, &Agent)> {
    let mut claims: Vec<_> = state.agents().iter().filter(|it| split_name(it.0).1 == 0).collect();
    claims.sort_by_key(|(_, it)| (it.holder.is_some(), it.epoch));
    let by_agent = claims
        .into_iter()
        .map(|(name, it)| (name.split('@').next().unwrap_or_default(), (name.as_str(), it)));
    by_agent.collect()
}

/// Returns what all agents declare, in the order of their claims.
fn declarations(state: &State) -> Vec<Declared> {
    let mut claims: Vec<_> = leading_claims(state).into_iter().collect();
    claims.sort_by_key(|(_, (_, claim))| claim.epoch);
    let mut all = Vec::new();
    for (agent, (name, claim)) in claims {
        let own = claim.declared.iter().filter_map(|it| schedule_in(&it.predicate));
        let own = own.filter_map(|it| Declared::read(agent, &it));
        let own = own.filter(|_| !is_retired(state, name, claim));
        all.extend(own.map(|it| Declared { is_held: claim.holder.is_some(), ..it }));
    }
    all
}

/// Returns the schedules of all events that were ever declared, and of further ones. A space keeps the annotations of
/// earlier claims as predicates, which saves a search through all its deadlines.
fn planned(state: &State, keys: Option<&Subjects>, further: &[Declared]) -> Vec<Planned> {
    let known = state.kb().predicates().filter_map(|(of, _)| Declared::read("", &schedule_in(of)?));
    let mut numbers = BTreeSet::new();
    for event in known.chain(further.iter().cloned()).filter_map(|it| it.event.encode().ok()) {
        let sealed = keys.and_then(|it| it.seal_event(&event, &mut BTreeSet::new()).ok()?);
        for key in sealed.as_deref().into_iter().chain([&*event]) {
            numbers.extend(state.agenda().numbers_of(SCHEDULES, key));
        }
    }
    let read = |number| {
        let stored = state.planned(number)?;
        Planned::read(
            number,
            &keys.map_or(Some(stored.clone()), |it| it.open(&stored).of(&stored))?,
        )
    };
    numbers.into_iter().filter_map(read).collect()
}

/// Returns what is to be changed after an agent was `claimed`. `instead` takes the place of that agent's declarations.
async fn steps(
    space: &Space,
    claimed: Option<&str>,
    instead: Option<Vec<Declared>>,
) -> Result<Vec<Step>, ErrorBody> {
    let (claimed, lacks_keys) = (claimed.map(str::to_owned), space.subjects().lacks_keys());
    let keys = space.subjects().has_keys().then(|| space.subjects().get());
    let level = space.levels().level();
    let look = space.read_state(move |state| {
        let mut declared = declarations(state);
        if let Some(own) = instead {
            declared.retain(|it| Some(&it.agent) != claimed.as_ref());
            declared.extend(own);
        }
        difference(
            &declared,
            &planned(state, keys.as_deref(), &declared),
            claimed.as_deref(),
            level,
        )
    });
    let steps = look.await.ok_or_else(stopping)?;
    // Without the keys, a sealed schedule would look as if it was missing.
    match lacks_keys && !steps.is_empty() {
        true => Err(error(Code::Busy, SealError::NoKeys.to_string())),
        false => Ok(steps),
    }
}

/// Returns what the claim of an agent with these declarations would change.
pub async fn foresee(
    space: &Space,
    agent: &str,
    schedules: &[Vec<u8>],
) -> Result<Vec<ScheduleChange>, ErrorBody> {
    let own = schedules.iter().filter_map(|it| Declared::read(agent, it)).collect();
    let describe = |step: &Step| {
        let (old, new) = (step.old.as_ref().map(|it| &it.entry), step.new.as_ref());
        let event = new.map(|it| &it.event).or(old.map(|it| &it.key))?.to_string();
        let after = new.map(|it| it.rule.to_string());
        let before =
            if step.keeps_times() { after.clone() } else { old.map(|it| it.rule.to_string()) };
        Some(ScheduleChange { event, before, after })
    };
    Ok(steps(space, Some(agent), Some(own)).await?.iter().filter_map(describe).collect())
}

/// Makes the schedules of a space the declared ones. See [`difference`] for what an agent does that was just `claimed`.
pub async fn settle(space: &Space, claimed: Option<&str>) -> Result<(), ErrorBody> {
    for attempt in 0..MAX_ATTEMPTS {
        let (steps, now) = (steps(space, claimed, None).await?, space.time());
        if steps.is_empty() {
            return Ok(());
        }
        let level = space.levels().level();
        let ops =
            steps.iter().flat_map(|it| it.ops(now, attempt >= GENTLE_ATTEMPTS, level)).collect();
        match commit_draft(space, &[], Draft { version: 0, reads: Vec::new(), ops }).await {
            // The next round shows whether another claim has come meanwhile.
            Committed::At(index) => drop(space.wait_for_index(index).await),
            Committed::Conflict(_) => sleep(RETRY_INTERVAL).await,
            Committed::Refused(why) => return Err(why),
            Committed::NotProposed(why) => return Err(proposal_error(&why)),
            Committed::Unknown(_) => return Err(unknown_outcome()),
        }
    }
    Err(error(
        Code::Busy,
        "handlers or other nodes keep changing the declared schedules: try again",
    ))
}

/// Removes the declared schedules of an agent whose deployment is removed, unless a node goes on running the agent.
pub async fn settle_removed(space: &Space, agent: &str) -> Result<(), ErrorBody> {
    let end = Instant::now() + RELEASE_TIMEOUT;
    while Instant::now() < end && held_declarations(space).await?.iter().any(|it| it.agent == agent)
    {
        sleep(RETRY_INTERVAL).await;
    }
    settle(space, None).await
}

async fn held_declarations(space: &Space) -> Result<Vec<Declared>, ErrorBody> {
    let all = space.read_state(declarations).await.ok_or_else(stopping)?;
    Ok(all.into_iter().filter(|it| it.is_held).collect())
}

/// Refuses to cancel stored entries if one is a declared schedule of a running agent, which would come back at once.
pub(super) async fn check_cancellable(space: &Space, entries: &[Bytes]) -> Result<(), ErrorBody> {
    for stored in entries.iter().filter(|it| author_by(it, BY_DECLARATION).is_some()) {
        let opened = space.subjects().open_term(stored).of(stored);
        let Some(planned) = opened.and_then(|it| Planned::read(0, &it)) else { continue };
        let held = held_declarations(space).await?;
        if let Some(Declared { agent, rule, event, .. }) =
            held.iter().find(|it| it.is_of(&planned.entry.key))
        {
            let text = format!(
                "nothing is cancelled, because the program of {agent} declares `:- schedule({rule}, \
                 {event}).`: deploy or reload the program without that line, or stop the agent first"
            );
            return Err(error(Code::Refused, text));
        }
    }
    Ok(())
}
