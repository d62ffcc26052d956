//! Goals that call other systems, and are solved only once. Their answers are facts of the space, written at once and not
//! with the handler's transaction, which may run again.

use std::time::Duration;
use synod_context::Context;
use synod_core::command::{OnCommit, Op};
use synod_core::kb::End;
use synod_core::subject::Tie;
use synod_core::transaction::Draft;
use synod_engine_client::engine::Engine;
use synod_engine_client::engine::outside_lock::OutsideLock;
use synod_programs::errors::{no_outside, not_newest, resource_error_term, system_error};
use synod_programs::outside_answers::{FUNCTOR, answer_in_ties, find_in, tied_to};
use synod_space::{Committed, Space, commit_or_find};
use synod_term::Term;
use tokio::time::{Instant, sleep};

/// How long an answer may wait for a quorum. The other system has done its part, so this is worth some patience.
const KEEP_TIMEOUT: Duration = Duration::from_secs(600);
/// How long beyond the engine's time limit a goal may wait for a quorum. An error would cost the event, but an engine
/// that dies does not.
const PATIENCE: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Returns `done(Goal)` if the answer of an agent's goal is known, or `none`.
pub(crate) async fn known(
    context: &Context,
    space: &Space,
    agent: &str,
    key: &[u8],
) -> Result<Term, Term> {
    let rebuild_of =
        context.agent(agent).and_then(|known| known.definition.options.rebuild.clone());
    let Some(of) = rebuild_of else {
        // Without a quorum the answer could not be kept. And another node may have solved the goal just now.
        let name = agent.split('@').next().unwrap_or(agent);
        let limit = context.agent(name).map_or(0, |agent| agent.definition.options.max_time_ms);
        let (since, limit) = (Instant::now(), Duration::from_millis(limit) + PATIENCE);
        while space.read_index().await.is_none() {
            if since.elapsed() > limit || context.is_stopping() {
                return Err(not_newest(space));
            }
            sleep(RETRY_INTERVAL).await;
        }
        let found = find(space, agent, key).await?;
        return Ok(found.map_or(Term::atom("none"), |goal| Term::structure("done", [goal])));
    };
    // The agent has stored the answer before the commit that the rebuild repeats.
    let found = find(space, &of.agent, key).await?;
    found.map(|goal| Term::structure("done", [goal])).ok_or_else(|| no_outside(key))
}

/// Waits until nobody else solves the goal of a key. Returns `done(Goal)` if somebody has, or `none`, after which the engine
/// may solve it. The engine's time limit ends the wait, also that of two goals for each other's key.
pub(crate) async fn begin(
    context: &Context,
    space: &Space,
    agent: &str,
    (key, is_private): (&[u8], bool),
    engine: &mut Engine,
) -> Result<Term, Term> {
    // The reservation has a hash of this, which anybody could compute.
    let digest = is_private.then(|| space.subjects().get().keys.digest(key)).flatten();
    let locked = digest.as_ref().map_or(key, |it| &it[..]);
    let given_up = async {
        while !engine.has_ended() && !context.is_stopping() {
            sleep(RETRY_INTERVAL).await;
        }
        // An error would cost the event.
        engine.kill();
    };
    let lock = tokio::select! {
        lock = context.outside_locks.take(space, agent, locked, &engine.outside) => lock,
        () = given_up => return Err(not_newest(space)),
    };
    if let Some(goal) = find(space, agent, key).await? {
        return Ok(Term::structure("done", [goal]));
    }
    engine.outside.push(lock);
    Ok(Term::atom("none"))
}

/// Notes that a rebuild has got no answer of `once_outside/2`. Its handler may catch the error, and write something else than the agent has.
pub(crate) fn note_unanswered(context: &Context, agent: &str) {
    if let Some(rebuild) = context.agent(agent).filter(|it| it.definition.options.rebuild.is_some())
    {
        rebuild.status.doubts().lacks_answers = true;
    }
}

/// Keeps the answer of an agent's goal.
pub(crate) async fn keep(
    context: &Context,
    space: &Space,
    agent: &str,
    key: &[u8],
    goal: &[u8],
    lock: Option<OutsideLock>,
) -> Result<Term, Term> {
    let decoded =
        |bytes: &[u8]| Term::decode_spelled(bytes).map_err(|e| system_error(e.to_string()));
    let fact = Term::structure(FUNCTOR, [decoded(key)?, Term::atom(agent), decoded(goal)?]);
    add_facts(context, space, &[fact], lock).await
}

/// Returns the facts that have an agent's answer forgotten with each of some subjects, unless it is so already.
pub(crate) async fn missing_ties(
    space: &Space,
    answer: (&str, &[u8]),
    sealed_by: &[u64],
    subjects: &[Vec<u8>],
    is_only_if_untied: bool,
) -> Result<Vec<Term>, Term> {
    let keys = &space.subjects().get().keys;
    let answer = answer_in_ties(keys, answer);
    let tied = space.read_state_mut(move |state| tied_to(state, answer)).await;
    let tied = tied.unwrap_or_else(|| Err(not_newest(space)))?;
    if !sealed_by.contains(&keys.id_of_answer(answer).0) || is_only_if_untied && !tied.is_empty() {
        return Ok(Vec::new());
    }
    let open = subjects.iter().filter(|it| !sealed_by.contains(&keys.id_of(it).0));
    let open = open.map(|it| keys.first_id_of(it)).filter(|it| !tied.contains(it));
    Ok(open.map(|subject| Tie { answer, subject }.fact()).collect())
}

/// Commits facts by themselves. A second copy of one must do no harm.
pub(crate) async fn add_facts(
    context: &Context,
    space: &Space,
    facts: &[Term],
    lock: Option<OutsideLock>,
) -> Result<Term, Term> {
    let assert = |it: &Term| it.encode().map(|it| Op::Assert { end: End::Last, fact: it.into() });
    let ops: Result<Vec<Op>, _> = facts.iter().map(assert).collect();
    let ops = ops.map_err(|e| resource_error_term(&e.to_string()))?;
    if ops.is_empty() {
        return Ok(Term::atom("true"));
    }
    let since = Instant::now();
    loop {
        let draft = Draft { version: space.feed().applied(), reads: Vec::new(), ops: ops.clone() };
        let ends = lock.as_ref().and_then(OutsideLock::reservation);
        let on_commit = OnCommit { ends, ..OnCommit::NONE };
        match commit_or_find(space, &[], draft, on_commit).await.unwrap_or_else(Committed::At) {
            Committed::At(_) => return Ok(Term::atom("true")),
            Committed::Refused(why) => return Err(resource_error_term(&why.message)),
            Committed::Conflict(_) | Committed::NotProposed(_) | Committed::Unknown(_) => {}
        }
        if since.elapsed() > KEEP_TIMEOUT || context.is_stopping() {
            return Err(not_newest(space));
        }
        sleep(RETRY_INTERVAL).await;
    }
}

async fn find(space: &Space, agent: &str, key: &[u8]) -> Result<Option<Term>, Term> {
    let (agent, key, subjects) = (agent.to_owned(), key.to_vec(), space.subjects().get());
    let look = space.read_state_mut(move |state| find_in(state, &subjects.keys, &agent, &key));
    look.await.unwrap_or_else(|| Err(not_newest(space)))
}
