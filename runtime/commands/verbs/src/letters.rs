//! `synod agent letters`: an agent's dead letters.

use clap::Args;
use synod_api::{LetterInfo, LettersRequest, RetriedLetter};
use synod_cli::{CallError, Client, Failure, Global, Out, Verdict, encode};

/// List, retry or drop an agent's dead letters
///
/// A dead letter is an event that the agent could not handle, such as one whose handler threw an error. The list shows
/// the reason for each. Fix the program, reload it with `synod agent reload`, and then use --retry to call the handler
/// again.
///
/// The transaction that commits the handler's writes also deletes the letter, so the event takes effect once. If the
/// handler fails, throws or crashes its engine again, the letter stays queued. Exits with 1 if any retried letter
/// stays.
#[derive(Debug, Args)]
pub(crate) struct Letters {
    /// Name of the agent
    name: String,
    /// Retry the letters at these positions, as shown in the list, or all letters with --all
    #[arg(long, value_name = "POSITION", num_args = 0.., conflicts_with = "drop")]
    retry: Option<Vec<String>>,
    /// Drop the letters at these positions, as shown in the list, or all letters with --all
    #[arg(long, value_name = "POSITION", num_args = 0..)]
    drop: Option<Vec<String>>,
    /// Apply --retry or --drop to all letters
    #[arg(long)]
    all: bool,
    /// Apply --retry or --drop to the letters whose event or trigger unifies with this term, as in 'payment(_, eur)'
    #[arg(long, value_name = "PATTERN", conflicts_with = "all")]
    matching: Option<String>,
}

impl Letters {
    /// Returns the arguments that print all letters of an agent.
    pub(crate) fn of(name: &str) -> Self {
        Self { name: name.to_owned(), retry: None, drop: None, all: false, matching: None }
    }

    pub(crate) async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let Self { name, retry, drop, all, matching } = self;
        let path = format!("/v1/agents/{}/letters", encode(&name));
        let mut out = global.out().for_verdict();
        match (retry, drop) {
            (Some(positions), _) => {
                let request = letters_request("--retry", &name, positions, all, matching)?;
                let retried = client.post(&format!("{path}/retry"), &request).await;
                print_retried(&mut out, retried.map_err(CallError::or_no)?)
            }
            (None, Some(positions)) => {
                let request = letters_request("--drop", &name, positions, all, matching)?;
                let dropped = client.post(&format!("{path}/drop"), &request).await;
                print(&mut out, dropped.map_err(CallError::or_no)?, |_| "dropped".to_owned())
            }
            (None, None) if all => Err(Failure::error(format!(
                "--all needs --retry or --drop, as in: synod agent letters {name} --retry --all"
            ))),
            (None, None) if matching.is_some() => Err(Failure::error(format!(
                "--matching needs --retry or --drop, as in: synod agent letters {name} --drop --matching 'junk(_)'"
            ))),
            (None, None) => {
                let letters = client.get(&path).await.map_err(CallError::or_no)?;
                print(&mut out, letters, |letter| match (&letter.report, &letter.place) {
                    (Some(report), _) => report.clone(),
                    (None, Some(place)) => format!("{} at {place}", letter.reason),
                    (None, None) => letter.reason.clone(),
                })
            }
        }
    }
}

fn letters_request(
    flag: &str,
    name: &str,
    positions: Vec<String>,
    all: bool,
    matching: Option<String>,
) -> Result<LettersRequest, Failure> {
    if (all || matching.is_some()) != positions.is_empty() {
        let text = format!(
            "{flag} takes positions, as synod agent letters {name} prints them, or --all, or --matching"
        );
        return Err(Failure::error(text));
    }
    Ok(LettersRequest { positions, matching, all })
}

fn print(
    out: &mut Out,
    letters: Vec<LetterInfo>,
    note: fn(&LetterInfo) -> String,
) -> Result<Verdict, Failure> {
    for letter in &letters {
        out.either(letter, format!("{}  {}  {}", letter.position, letter.event, note(letter)))?;
    }
    Ok(Verdict::Yes)
}

fn print_retried(out: &mut Out, retried: Vec<RetriedLetter>) -> Result<Verdict, Failure> {
    for letter in &retried {
        let RetriedLetter { position, event, outcome, why } = letter;
        match why {
            None => out.either(letter, format_args!("{position}  {event}  {outcome}"))?,
            Some(why) => {
                out.either(letter, format_args!("{position}  {event}  {outcome}: {why}"))?
            }
        }
    }
    let all_handled = retried.iter().all(|letter| letter.why.is_none());
    Ok(if all_handled { Verdict::Yes } else { Verdict::No })
}
