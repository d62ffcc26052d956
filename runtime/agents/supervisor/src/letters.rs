//! Dead letters: lists, retries and drops the events that an agent could not handle.
//!
//! A letter stays in the space's state while it is retried, until the command with its handler's writes removes it.
//! So it is handled once, whatever fails meanwhile. If the handler does not succeed, or the engine dies again, the
//! letter stays.

use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;
use synod_agenda::workflows::letters::check_droppable;
use synod_agent_core::Request;
use synod_api::json::text_of as term_text;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, LetterInfo, LettersRequest, RetriedLetter, error};
use synod_context::agent::request::{Reply, request};
use synod_context::agent::status::State;
use synod_context::{AgentHandle, Context};
use synod_core::apply::DeadLetter;
use synod_core::command::{Command, MAX_LETTERS};
use synod_core::kb::{Pattern, Position};
use synod_core::subject::Opened;
use synod_space::{Space, commit_command};
use synod_term::Term;
use synod_term::spelling::normal;
use synod_term::text::{Dialect, read_as_written};

/// An agent's name in the space, and its letters.
type Known = (String, BTreeMap<Position, DeadLetter>);

/// The letters of this node's agents.
#[derive(Clone)]
pub struct Letters {
    pub(crate) context: Arc<Context>,
}

impl Letters {
    /// Returns the letters of an agent.
    pub async fn list(&self, name: &str) -> Result<Vec<LetterInfo>, ErrorBody> {
        let (_, letters) = self.letters_of(&self.context.find_in_open_space(name)?).await?;
        Ok(letters.iter().map(letter_info).collect())
    }

    /// Hands letters to the agent's handler again. Returns the result of each.
    pub fn retry<'a>(
        &'a self,
        name: &'a str,
        which: &'a LettersRequest,
    ) -> BoxFuture<'a, Result<Vec<RetriedLetter>, ErrorBody>> {
        Box::pin(async move {
            self.context.wait_for_start(name).await?;
            let agent = self.context.find_in_open_space(name)?;
            let (_, letters) = self.letters_of(&agent).await?;
            let chosen = choose(name, letters, which)?;
            let not_running = || {
                let text = match agent.status.state() {
                    State::Paused => format!(
                        "the agent {name} is paused. Fix the program, then run `synod agent reload \
                     {name}`"
                    ),
                    State::Standby => format!(
                        "the agent {name} {}: retry its letters there",
                        agent.status.run_state().why.unwrap_or_default()
                    ),
                    _ => format!(
                        "the agent {name} is not running: start it with `synod run`, then retry"
                    ),
                };
                error(Code::Stopped, text)
            };
            if !agent.status.is_running() {
                return Err(not_running());
            }
            let retry = Request::Retry(chosen.keys().copied().collect());
            let mut outcomes = BTreeMap::new();
            for reply in request(&agent.requests, retry).await.ok_or_else(not_running)? {
                if let Reply::Retried(position, outcome) = reply {
                    outcomes.insert(position, outcome);
                }
            }
            let mut all = Vec::new();
            for (position, letter) in chosen {
                let unhandled = || Err("the agent stopped before it handled the event".to_owned());
                let why = outcomes.remove(&position).unwrap_or_else(unhandled).err();
                all.push(RetriedLetter {
                    position: position.to_string(),
                    event: event_text(&letter.event),
                    outcome: if why.is_none() { "handled" } else { "kept" }.to_owned(),
                    why,
                });
            }
            Ok(all)
        })
    }

    /// Removes letters from the space's state, and returns them.
    pub fn remove<'a>(
        &'a self,
        name: &'a str,
        which: &'a LettersRequest,
    ) -> BoxFuture<'a, Result<Vec<LetterInfo>, ErrorBody>> {
        Box::pin(async move {
            let agent = self.context.find_in_open_space(name)?;
            let (known, letters) = self.letters_of(&agent).await?;
            let chosen = choose(name, letters, which)?;
            if chosen.is_empty() {
                return Ok(Vec::new());
            }
            for (position, letter) in &chosen {
                check_droppable(&agent.space, name, *position, &letter.event).await?;
            }
            let positions: Vec<Position> = chosen.keys().copied().collect();
            for some in positions.chunks(MAX_LETTERS) {
                let command =
                    Command::DropLetters { agent: known.clone(), positions: some.to_vec() };
                commit_command(&agent.space, &command).await?;
            }
            Ok(chosen.iter().map(letter_info).collect())
        })
    }

    async fn letters_of(&self, agent: &AgentHandle) -> Result<Known, ErrorBody> {
        let name = agent.definition.name.clone();
        let names = [format!("{name}@{}", self.context.node), name.clone()];
        let look = agent.space.read_state(move |state| {
            let known = names.iter().find_map(|name| state.agents().get_key_value(name));
            known.map(|(name, agent)| (name.clone(), agent.letters.clone()))
        });
        let (name, letters) = look.await.ok_or_else(stopping)?.unwrap_or((name, BTreeMap::new()));
        Ok((name, opened(&agent.space, letters)))
    }
}

/// Returns letters as they were written, without those about subjects that are forgotten.
pub fn opened(
    space: &Space,
    letters: BTreeMap<Position, DeadLetter>,
) -> BTreeMap<Position, DeadLetter> {
    let subjects = space.subjects();
    let open = |(position, mut letter): (Position, DeadLetter)| {
        match subjects.open_term(&letter.event) {
            Opened::Same => {}
            Opened::As(event) => letter.event = event,
            Opened::Forgotten => return None,
        }
        // Of a batch, the other subjects' part is left.
        letter.reason =
            subjects.open_text(&letter.reason).unwrap_or_else(|| "forgotten".to_owned());
        Some((position, letter))
    };
    letters.into_iter().filter_map(open).collect()
}

/// Selects the letters that a request names. The error names those that do not exist.
fn choose(
    name: &str,
    mut letters: BTreeMap<Position, DeadLetter>,
    which: &LettersRequest,
) -> Result<BTreeMap<Position, DeadLetter>, ErrorBody> {
    match (which.all, which.positions.is_empty(), &which.matching) {
        (true, true, None) => return Ok(letters),
        (false, true, Some(pattern)) => return matching(letters, pattern),
        (false, false, None) => {}
        _ => {
            let text = "select the dead letters in one way: by positions, as `synod agent letters` \
                 shows them, by a pattern, or all";
            return Err(error(Code::BadRequest, text));
        }
    }
    let (mut chosen, mut unknown) = (BTreeMap::new(), Vec::new());
    for text in &which.positions {
        let position: Position =
            text.parse().map_err(|e| error(Code::BadRequest, format!("{text:?}: {e}")))?;
        match letters.remove_entry(&position) {
            Some((position, letter)) => drop(chosen.insert(position, letter)),
            None if chosen.contains_key(&position) => {}
            None => unknown.push(text.as_str()),
        }
    }
    if unknown.is_empty() {
        return Ok(chosen);
    }
    let text = format!(
        "{name} has no letter at {}: `synod agent letters {name}` lists its dead letters",
        unknown.join(", ")
    );
    Err(error(Code::NotFound, text))
}

/// Selects the letters whose triggers, or the terms of whose events, unify with a pattern.
fn matching(
    mut letters: BTreeMap<Position, DeadLetter>,
    pattern: &str,
) -> Result<BTreeMap<Position, DeadLetter>, ErrorBody> {
    let read = read_as_written(pattern, Dialect::Scryer);
    let read = read
        .map_err(|e| error(Code::Syntax, format!("the pattern {pattern:?}: {e}")))?
        .normalized();
    let free = |n| Term::Var(u32::MAX - n);
    let as_event = Term::structure("event", [free(0), free(1), read.clone()]);
    // Encoding numbers the variables anew.
    let encoded =
        [read, as_event].into_iter().filter_map(|it| Term::decode(&it.encode().ok()?).ok());
    let patterns: Vec<Pattern> = encoded.map(Pattern::exact).collect();
    letters.retain(|_, letter| patterns.iter().any(|it| it.matches(&normal(&letter.event))));
    Ok(letters)
}

fn letter_info((position, letter): (&Position, &DeadLetter)) -> LetterInfo {
    let (reason, place) = synod_agent_core::reason_and_place(&letter.reason);
    LetterInfo {
        position: position.to_string(),
        event: event_text(&letter.event),
        trigger: term_text(&letter.event),
        reason: reason.to_owned(),
        place: place.map(str::to_owned),
        index: letter.index,
        report: None,
    }
}

/// Returns a trigger as text: of an event, only the term.
fn event_text(trigger: &[u8]) -> String {
    match Term::decode_spelled(trigger).ok().as_ref().map(|term| (term.functor(), term)) {
        Some((Some(("event", 3)), Term::Compound(_, arguments))) => {
            arguments[2].encode().map_or_else(|_| term_text(trigger), |bytes| term_text(&bytes))
        }
        _ => term_text(trigger),
    }
}
