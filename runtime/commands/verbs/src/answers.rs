//! Prints the answers of a goal as they arrive: `X = 100.`, `true.`, `false.`, or one JSON object each.

use super::csv_out::Sheet;
use synod_api::{Code, ErrorBody, GoalEvent, GoalRequest, Reason};
use synod_cli::{CallError, Client, Events, Failure, Global, Out, Verdict, eprint, say};

/// How a goal ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ended {
    /// Whether it has succeeded.
    pub verdict: Verdict,
    /// Whether a limit has been reached, so that there may be more answers.
    pub more: bool,
    /// The index of the space that it has read up to.
    pub index: u64,
    /// Whether the node has said that others may have written more.
    pub is_stale: bool,
}

/// The reason why a goal did not end.
#[derive(Debug)]
pub(crate) enum GoalError {
    /// It cannot be parsed, it threw, its engine ended, or stdout cannot be written.
    Failure(Failure),
    /// The request failed.
    Call(CallError),
}

impl From<Failure> for GoalError {
    fn from(failure: Failure) -> Self {
        Self::Failure(failure)
    }
}

impl From<CallError> for GoalError {
    fn from(error: CallError) -> Self {
        Self::Call(error)
    }
}

impl From<GoalError> for Failure {
    fn from(error: GoalError) -> Self {
        match error {
            GoalError::Failure(failure) => failure,
            GoalError::Call(error) => error.into(),
        }
    }
}

/// Prints the answers of `goal`. Its output is printed to stdout too, with `--json` to stderr.
pub(crate) async fn print(
    out: &mut Out,
    goal: &str,
    events: Result<Events<GoalEvent>, GoalError>,
) -> Result<Ended, GoalError> {
    let mut events = events?;
    while let Some(event) = events.next().await? {
        if let Some(ended) = print_event(out, goal, event)? {
            return Ok(ended);
        }
    }
    Err(went_away().into())
}

/// As [`print()`], for a transaction whose first events may be `read` already. Returns `None` after a refusal.
pub(crate) async fn print_or_refusal(
    out: &mut Out,
    goal: &str,
    read: Vec<GoalEvent>,
    events: Result<Events<GoalEvent>, GoalError>,
) -> Result<Option<Ended>, GoalError> {
    let (mut events, mut read) = (events?, read.into_iter());
    while let Some(event) = if read.len() > 0 { read.next() } else { events.next().await? } {
        if matches!(&event, GoalEvent::Error(error) if print_refusal(out, error)?) {
            return Ok(None);
        }
        if let Some(ended) = print_event(out, goal, event)? {
            return Ok(Some(ended));
        }
    }
    Err(went_away().into())
}

/// Prints an error as the refusal of an event is printed, if it is one of `refuse/1`. Returns whether it is.
pub(crate) fn print_refusal(out: &mut Out, error: &ErrorBody) -> Result<bool, Failure> {
    let ErrorBody { reason: Some(Reason::Refused), data: Some(why), .. } = error else {
        return Ok(false);
    };
    out.either(why, format_args!("refused: {}", why["text"].as_str().unwrap_or_default()))?;
    Ok(true)
}

fn went_away() -> CallError {
    CallError::NoReply("the connection to the node was lost before the last answer".to_owned())
}

/// Prints the answers as a table, once all have come.
pub(crate) async fn print_table(
    global: &Global,
    goal: &str,
    mut events: Events<GoalEvent>,
    mut sheet: Sheet,
) -> Result<Ended, Failure> {
    // As beside JSON, nothing else goes to stdout.
    let mut aside = Out::new(true);
    while let Some(event) = events.next().await? {
        if let GoalEvent::Answer(answer) = &event {
            sheet.add_answer(answer)?;
        } else if let Some(ended) = print_event(&mut aside, goal, event)? {
            return sheet.print(&mut global.out()).map(|()| ended);
        }
    }
    Err(went_away().into())
}

/// As [`print()`], for a goal that writes nothing, so that all errors are alike. With `-v` it notes that a limit has been
/// reached.
pub(crate) async fn print_all(
    global: &Global,
    goal: &str,
    events: Result<Events<GoalEvent>, GoalError>,
) -> Result<Ended, Failure> {
    let ended = print(&mut global.out(), goal, events).await?;
    if ended.more && global.verbosity() > 0 {
        say(format_args!("synod: there may be more answers than --limit lets through"));
    }
    Ok(ended)
}

/// Says what the end of a goal adds to its answers.
pub(crate) fn say_warnings(end: &GoalEvent) {
    let GoalEvent::End { index, stale_ms, agent_behind, has_written, .. } = *end else { return };
    if agent_behind {
        say(format_args!(
            "synod: the agent has not handled all earlier events yet (`synod status` says why): \
             the answer does not include their effects"
        ));
    }
    if let Some(stale) = stale_ms {
        let seconds = stale as f64 / 1000.0;
        say(format_args!(
            "synod: the node has followed no leader for {seconds:.1} s, or lags behind it (`synod \
             status --ready` says why): the answer may be stale, and is as of index {index}"
        ));
    }
    if has_written {
        say(format_args!(
            "synod: the goal has failed, and what its transaction/1 had committed stays: `synod transact` makes the whole goal one transaction"
        ));
    }
}

/// Prints an event of a goal. Returns how the goal ended if this was the last event.
pub(crate) fn print_event(
    out: &mut Out,
    goal: &str,
    event: GoalEvent,
) -> Result<Option<Ended>, Failure> {
    match event {
        GoalEvent::Answer(answer) => out.either(&answer, format_args!("{}.", answer.text))?,
        GoalEvent::Output { text } if out.is_json() => eprint(&text),
        GoalEvent::Output { text } => out.text(&text)?,
        // Sent only if `step` is set in the request.
        GoalEvent::More => {}
        GoalEvent::Error(error) => return Err(Failure::in_text(error, goal)),
        GoalEvent::End { succeeded, more, index, stale_ms, .. } => {
            say_warnings(&event);
            if !succeeded && !out.is_json() {
                out.line("false.")?;
            }
            let verdict = if succeeded { Verdict::Yes } else { Verdict::No };
            return Ok(Some(Ended { verdict, more, index, is_stale: stale_ms.is_some() }));
        }
    }
    Ok(None)
}

/// Sends a goal. If it `may_miss` its agent, that is the answer "no".
pub(crate) async fn ask(
    client: &Client,
    path: &str,
    request: &GoalRequest,
    may_miss: bool,
) -> Result<Events<GoalEvent>, GoalError> {
    client.post_events(path, request).await.map_err(|error| unasked(error, request, may_miss))
}

/// Returns the error for a goal that the node has not taken.
pub(crate) fn unasked(error: CallError, request: &GoalRequest, may_miss: bool) -> GoalError {
    match error {
        CallError::ErrorReply(error) if may_miss && error.code == Code::NotFound => {
            Failure::No(error.message).into()
        }
        CallError::ErrorReply(error) => Failure::in_text(error, &request.goal).into(),
        error => error.into(),
    }
}
