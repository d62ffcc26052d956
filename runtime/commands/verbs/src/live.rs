//! `synod query --live`: answers that are kept up to date.

use std::collections::BTreeMap;
use std::iter::repeat_n;
use std::time::Duration;
use synod_api::{Answer, Code, LiveEvent, LiveRequest};
use synod_cli::{CallError, Client, Events, Failure, Global, Verdict, say};
use tokio::time::sleep;

/// The first and the longest pause before a node that went away is asked again.
const MIN_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// Answers that were printed, and how often each was found.
type Known = BTreeMap<String, (Answer, usize)>;

/// Prints the answers of a goal, and then how they change, until it is interrupted. When a node that went away is back, it
/// tells what has changed meanwhile.
pub(crate) async fn follow(
    global: &Global,
    client: &Client,
    request: &LiveRequest,
) -> Result<Verdict, Failure> {
    let events = client.post_events("/v1/live", request).await;
    let mut events: Events<LiveEvent> = events.map_err(|error| error.in_text(&request.goal))?;
    let (mut out, mut request) = (global.out(), request.clone());
    let mut known: Option<Known> = None;
    loop {
        // The first change since the node was asked has all answers.
        let mut is_whole = true;
        while let Ok(Some(event)) = events.next().await {
            match event {
                LiveEvent::Change { index, added, removed, agent } => {
                    // After a break other agents may run, too.
                    request.agent = request.agent.or(agent);
                    let sign = if known.is_some() { "+ " } else { "" };
                    let known = known.get_or_insert_default();
                    let (added, removed) = match std::mem::take(&mut is_whole) {
                        true => since(known, added),
                        false => (added, removed),
                    };
                    removed.iter().for_each(|answer| forget(known, &answer.text));
                    for answer in &added {
                        let new = || (answer.clone(), 0);
                        known.entry(answer.text.clone()).or_insert_with(new).1 += 1;
                    }
                    if out.is_json() {
                        out.json(&LiveEvent::Change { index, added, removed, agent: None })?;
                        continue;
                    }
                    for answer in removed {
                        out.line(format_args!("- {}.", answer.text))?;
                    }
                    for answer in added {
                        out.line(format_args!("{sign}{}.", answer.text))?;
                    }
                }
                LiveEvent::Error(why) => say(format_args!("synod: {}", why.message)),
            }
        }
        events = again(client, &request).await?;
    }
}

/// Asks until the node is back and solves the goal.
async fn again(client: &Client, request: &LiveRequest) -> Result<Events<LiveEvent>, Failure> {
    let mut pause = MIN_PAUSE;
    loop {
        sleep(pause).await;
        match client.post_events("/v1/live", request).await {
            // The token was revoked.
            Err(CallError::ErrorReply(error))
                if matches!(error.code, Code::Unauthorized | Code::Forbidden) =>
            {
                return Err(error.into());
            }
            // Its agent may take a moment to start.
            Err(_) => {
                if pause == MIN_PAUSE {
                    say(format_args!(
                        "synod: the connection to the node was lost; retrying until it is back"
                    ));
                }
                pause = (2 * pause).min(MAX_PAUSE);
            }
            Ok(events) => return Ok(events),
        }
    }
}

/// Returns what has come and what has gone since these answers were known.
fn since(known: &Known, now: Vec<Answer>) -> (Vec<Answer>, Vec<Answer>) {
    let mut left = known.clone();
    let mut added = Vec::new();
    for answer in now {
        match left.contains_key(&answer.text) {
            true => forget(&mut left, &answer.text),
            false => added.push(answer),
        }
    }
    let gone = left.into_values().flat_map(|(answer, count)| repeat_n(answer, count));
    (added, gone.collect())
}

fn forget(known: &mut Known, text: &str) {
    if let Some((_, count)) = known.get_mut(text) {
        *count -= 1;
        if *count == 0 {
            known.remove(text);
        }
    }
}
