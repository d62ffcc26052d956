//! `synod broadcast TERM`.

mod lines;
mod proposals;
mod sender;
mod stream;
mod waiting;

use super::last_index::LastIndex;
use super::rows::has_term;
use super::space_arg::SpaceArg;
use super::text_args::TextArgs;
use super::transact::{LabelArg, open_session};
use clap::Args;
use lines::LineArgs;
use serde_json::json;
use std::collections::BTreeMap;
use synod_api::{
    AgentInfo, Binding, BroadcastRequest, Broadcasted, EventStatus, Once, Outcome, Wait,
};
use synod_cli::client::block_on;
use synod_cli::{CallError, Client, Failure, Global, Out, Verb, Verdict, say};
use synod_core::similar::similar;
use synod_term::text::{self, Dialect};
use waiting::WaitArgs;

/// The verb `broadcast`.
pub static BROADCAST: Verb = Verb {
    path: &["broadcast"],
    command: || Broadcast::augment_args(clap::Command::new("broadcast")),
    run: |given, global| block_on(Verb::parse::<Broadcast>(given)?.run(global)),
    examples: &[(
        "broadcast",
        &[
            "synod broadcast 'deposit(alice, 100)'",
            "synod broadcast --lines may.csv --term 'deposit(Name, Amount)'",
        ],
    )],
};

/// Send an event to all agents of a space
///
/// The event is appended to the space's log. All agents of the space handle the events in the same order.
#[derive(Debug, Args)]
pub(crate) struct Broadcast {
    /// Event to send, as a Prolog term; `-` reads one event per line from stdin
    #[arg(required = true, conflicts_with = "lines")]
    term: Option<String>,
    #[command(flatten)]
    lines: LineArgs,
    #[command(flatten)]
    space: SpaceArg,
    #[command(flatten)]
    label: LabelArg,
    #[command(flatten)]
    args: TextArgs,
    #[command(flatten)]
    wait: WaitArgs,
}

impl Broadcast {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let Self { term, lines, space, label, args, wait } = self;
        let wait = wait.into_wait(lines.lines.is_some())?;
        if let Some(file) = lines.lines.clone() {
            return lines.run(&file, global, space, &label).await;
        }
        lines.refuse_without_file()?;
        let term = term.unwrap_or_default();
        let client = global.client()?;
        let info = space.find(&client).await?;
        let mut last_index = LastIndex::load(global, &info);
        let mut once = open_session(&client, &space, &label).await?;
        if term == "-" {
            let (mut count, mut index, mut verdict) = (0, 0, Verdict::Yes);
            for (number, line) in (1..).zip(std::io::BufRead::lines(crate::line_feeds::stdin())) {
                let line =
                    line.map_err(|e| Failure::error(format!("stdin, line {number}: {e}")))?;
                let line = synod_term::plain_text::without_mark(&line);
                if !has_term(line) {
                    continue;
                }
                let bindings = args.clone().into_bindings();
                let sent =
                    send(&client, line, space.space.clone(), once, bindings, wait.clone()).await;
                let place =
                    || format!("stdin, line {number}, after {count} events that are committed");
                let (at, sent) = sent.map_err(|failure| failure.at(&place()))?;
                index = at;
                last_index.update(index);
                if let Some(reply) = &sent.reply
                    && waiting::print(global, index, &sent, reply).map_err(|it| it.at(&place()))?
                        == Verdict::No
                {
                    verdict = Verdict::No;
                }
                count += 1;
                once = Once { seq: once.seq + 1, acked: once.seq, ..once };
            }
            if wait.is_some() {
                return Ok(verdict);
            }
            let line = format!("{count} events committed, up to index {index}");
            return global.answer(&json!({"events": count, "index": index}), line);
        }
        let bindings = args.into_bindings();
        let (index, sent) = send(&client, &term, space.space, once, bindings, wait).await?;
        last_index.update(index);
        let verdict = match &sent.reply {
            Some(reply) => waiting::print(global, index, &sent, reply)?,
            None => print(&mut global.out(), &sent.outcome).map(|()| Verdict::Yes)?,
        };
        if sent.reply.is_none_or(|reply| reply.status == EventStatus::Unhandled)
            && let Some(warning) = doubtful(&client, &info.name, &term).await
        {
            say(format_args!("synod: {warning}"));
        }
        Ok(verdict)
    }
}

/// Returns a warning if no agent of the node has a clause for an event.
async fn doubtful(client: &Client, space: &str, term: &str) -> Option<String> {
    let event = text::read_as_written(term, Dialect::Scryer).ok()?;
    let (name, arity) = event.predicate()?;
    let arity = u32::try_from(arity).ok()?;
    let agents: Vec<AgentInfo> = client.get("/v1/agents").await.ok()?;
    let mut handled = Vec::new();
    let is_alive =
        |agent: &&AgentInfo| matches!(&*agent.state, "running" | "standby" | "paused" | "waiting");
    for agent in agents.iter().filter(|agent| agent.space == space).filter(is_alive) {
        handled.extend(agent.events.as_ref()?.iter().filter_map(|event| {
            let (name, arity) = event.rsplit_once('/')?;
            Some((name.to_owned(), arity.parse().ok()?))
        }));
    }
    if handled.is_empty() {
        let handles = |agent: &&AgentInfo| {
            let functor = format!("{name}/{arity}");
            agent.events.as_ref().is_some_and(|events| events.contains(&functor))
        };
        let other = agents.iter().filter(is_alive).find(handles)?;
        return Some(format!(
            "no agent of this node handles the event in space {space}; {} does in {}: --space {}",
            other.name, other.space, other.space
        ));
    }
    if handled.iter().any(|(known, of)| known == name && *of == arity) {
        return None;
    }
    let meant = match similar(name, arity, &handled).as_slice() {
        [] => String::new(),
        found => format!("; did you mean {}?", found.join(" or ")),
    };
    Some(format!("no agent of this node handles {name}/{arity}{meant}"))
}

/// Broadcasts a term. Returns its index, and the answer.
async fn send(
    client: &Client,
    term: &str,
    space: Option<String>,
    once: Once,
    bindings: BTreeMap<String, Binding>,
    wait: Option<Wait>,
) -> Result<(u64, Broadcasted), Failure> {
    let request =
        BroadcastRequest { term: term.to_owned(), space, once: Some(once), bindings, wait };
    let sent = client.post("/v1/broadcast", &request).await.map_err(|error| match error {
        CallError::ErrorReply(error) => Failure::in_text(error, term),
        error => error.for_proposal(&format!("{}-{}", once.session, once.seq)),
    });
    let sent: Broadcasted = sent.map_err(|failure| failure.in_space(request.space.as_deref()))?;
    match sent.outcome {
        Outcome::Committed { index } => Ok((index, sent)),
        Outcome::Refused { why } => Err(Failure::error(format!("refused: {why}"))),
        Outcome::Unknown { id } => {
            let failure =
                Failure::unknown("the node could not tell whether the event was committed", &id);
            Err(failure.in_space(request.space.as_deref()))
        }
    }
}

pub(crate) fn print(out: &mut Out, outcome: &Outcome) -> Result<(), Failure> {
    if out.is_json() {
        return out.json(outcome);
    }
    match outcome {
        Outcome::Committed { index } => out.line(format_args!("committed at index {index}")),
        Outcome::Refused { why } => out.line(format_args!("refused: {why}")),
        Outcome::Unknown { .. } => out.line("unknown"),
    }
}
