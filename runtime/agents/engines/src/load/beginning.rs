//! Where in the log a new agent begins.

use synod_api::clock::unix_micros;
use synod_api::{Code, ErrorBody, Problem, REBUILD_SUFFIX, RunRequest, error};
use synod_core::apply::Outcome;
use synod_core::command::{Command, Origin, Record, Rewind, Transaction};
use synod_core::kb::{Indicator, Position};
use synod_programs::definition::Definition;
use synod_programs::{LoadError, Loaded, warning};
use synod_space::{Ended, Space};
use synod_store::past::{At, PastError};

/// The word for the first command that the log still has.
pub const BEGINNING: &str = "beginning";

/// Finds the first position that an agent is to handle, from `beginning`, an index or a time.
pub async fn find(space: &Space, from: &str) -> Result<Position, ErrorBody> {
    let bad = |why: String| error(Code::BadRequest, format!("from: {why}"));
    let index = match from {
        BEGINNING => 1,
        _ => match from.parse::<At>().map_err(bad)? {
            At::Index(index) => index.max(1),
            At::Time(time) if time > unix_micros() => {
                return Err(bad(format!(
                    "{from} is in the future (times are UTC): give an earlier time or index, or \
                     `now`"
                )));
            }
            at @ At::Time(_) => {
                let past = space.past().await.map_err(|e| e.body())?;
                let found = tokio::task::spawn_blocking(move || past.place_at(at)).await;
                let found = found.map_err(|_| synod_api::stopping())?;
                // What was done at that very time counts as before it.
                found.map_err(|e| e.body())?.index + 1
            }
        },
    };
    let last = space.feed().applied();
    if index > last + 1 {
        return Err(PastError::Ahead { asked: index, last }.body());
    }
    let first = match space.history(index - 1).await {
        Ok(_) => index,
        Err(PastError::Gone { first }) if from == BEGINNING => first,
        Err(e) => return Err(e.body()),
    };
    Ok(Position { index: first, n: 0 })
}

/// Returns a warning if an agent was to begin with the first event, and retention has removed that.
pub fn warning_of_cut(run: &RunRequest, begins_at: Option<Position>) -> Option<Problem> {
    let index = begins_at?.index;
    let text = format!(
        "the agent starts at index {index}, because retention has removed the earlier events"
    );
    let is_cut = index > 1 && run.from.as_deref() == Some(BEGINNING);
    is_cut.then(|| warning(&run.program, text))
}

/// Refuses a program that would handle the past into another agent's facts, which have what came of it already.
pub async fn check_own_facts(space: &Space, agent: &str, loaded: &Loaded) -> Result<(), LoadError> {
    let mut written = written_facts(loaded);
    let instances = format!("{agent}@");
    let look = space.read_state(move |state| {
        written.retain(|of| state.kb().predicate(of).is_some_and(|facts| !facts.is_empty()));
        let mut others = state.agents().iter().filter(|(name, _)| !name.starts_with(&instances));
        others.find_map(|(name, other)| {
            let shared = other.declared.iter().find(|it| written.contains(&it.predicate))?;
            Some((name.clone(), shared.predicate.clone()))
        })
    });
    let Some((other, predicate)) = look.await.flatten() else { return Ok(()) };
    Err(LoadError::NotClaimed(format!(
        "the program writes {predicate}, which already has facts and is declared by {other}, so \
         past events could count twice: rename the predicate, or recompute its facts with `synod \
         rebuild {other} FILE`"
    )))
}

/// Returns a warning if a new agent has the program of another one that runs, and so writes all that one does again.
pub async fn warning_of_twin(
    space: &Space,
    definition: &Definition,
    loaded: &Loaded,
) -> Option<Problem> {
    let predicate = written_facts(loaded).into_iter().next()?;
    let (own, program) = (definition.name.clone(), loaded.program);
    let look = space.read_state(move |state| {
        let is_own = |name: &str| name.split('@').next() == Some(&own);
        let is_new =
            !own.ends_with(REBUILD_SUFFIX) && !state.agents().keys().any(|name| is_own(name));
        let mut others = state.agents().iter().filter(|(name, _)| !name.ends_with(REBUILD_SUFFIX));
        let twin = others.find(|(_, other)| other.program == program && other.holder.is_some());
        twin.filter(|_| is_new).map(|(name, _)| name.clone())
    });
    let other = look.await??;
    let text = format!(
        "the agent {other} has the same program, so both agents handle each event and write \
         {predicate}. To replace that agent, stop both, and run this program with --agent {other}"
    );
    Some(warning(&definition.program.display().to_string(), text))
}

/// The replicated predicates that a program writes.
pub fn written_facts(loaded: &Loaded) -> Vec<Indicator> {
    let declared = loaded.declared.iter().map(|it| it.predicate.clone());
    declared.filter(|of| loaded.written.contains(&format!("{}/{}", of.name, of.arity))).collect()
}

/// Moves the cursor of an agent that was claimed just now. The command precedes those that the agent numbers from 1.
pub async fn rewind(
    space: &Space,
    agent: &str,
    epoch: u64,
    (from, to): (Position, Position),
) -> Result<(), LoadError> {
    let (name, seq) = (agent.to_owned(), 0);
    // A rebuild has the cursor of the one before it, which may have ended earlier than this one begins.
    let command = if to > from {
        let record = Record::default();
        let origin = Origin::Agent { name, epoch, seq, from, to, record, letter: None };
        Command::Transact(Transaction::new(origin, 0, Vec::new(), Vec::new()))
    } else {
        Command::Rewind(Rewind { agent: name, epoch, seq, from, to })
    };
    match space.commit(&command).await {
        Some(Ended::Applied(Outcome::Committed(_))) => Ok(()),
        Some(Ended::Applied(Outcome::Refused(_, why))) => {
            Err(LoadError::NotClaimed(why.to_string()))
        }
        Some(Ended::NotProposed(why)) => Err(LoadError::NotClaimed(why.to_string())),
        None => Err(LoadError::NotClaimed("the space did not answer in time".to_owned())),
    }
}

/// Returns the index of an agent's cursor, or 0 if the agent is new.
pub async fn cursor_index(node: &str, agent: &str, space: &Space) -> u64 {
    let names = [format!("{agent}@{node}"), agent.to_owned()];
    let look = space.read_state(move |state| {
        names.iter().find_map(|name| state.cursor_of(name)).map(|cursor| cursor.index)
    });
    look.await.flatten().unwrap_or(0)
}
