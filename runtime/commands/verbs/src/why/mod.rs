//! `synod why GOAL` and `synod agent trace NAME POSITION`.

pub mod lines;

use super::answers::say_warnings;
use super::call_args::CallArgs;
use super::last_index::LastIndex;
use super::space_arg::SpaceArg;
use super::text_args::TextArgs;
use super::user_args::UserArgs;
use clap::Args;
use synod_api::{
    CallFilter, Code, Conclusion, Explanation, GoalEvent, ProofStep, TraceRequest, WhyRequest,
};
use synod_cli::client::block_on;
use synod_cli::{CallError, Client, Failure, Global, Verb, Verdict, encode, say, units};
use synod_store::past::At;

/// The verb `why`.
pub static WHY: Verb = Verb {
    path: &["why"],
    command: || Why::augment_args(clap::Command::new("why")),
    run: |given, global| block_on(Verb::parse::<Why>(given)?.run(global)),
    examples: &[(
        "why",
        &["synod why 'may(ann, read, doc7)'", "synod why --as-of yesterday 'may(bob, read, doc7)'"],
    )],
};

/// Explain why a goal succeeds or fails
///
/// If the goal succeeds, prints the proof of its first answer: the rules, and who wrote each fact when. If the goal
/// fails, prints how far each clause got, and exits with 1. Exits with 2 if the goal throws. The goal's writes are
/// discarded.
#[derive(Debug, Args)]
pub(crate) struct Why {
    /// Prolog goal, as you would type it at the toplevel
    goal: String,
    /// Agent whose program solves the goal [default: the only agent]
    #[arg(long, env = "SYNOD_AGENT", value_name = "NAME", hide_env = true)]
    agent: Option<String>,
    #[command(flatten)]
    space: SpaceArg,
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    calls: CallArgs,
    #[command(flatten)]
    args: TextArgs,
    #[command(flatten)]
    user: UserArgs,
}

/// Trace a goal, or a past event, call or dead letter, and print its calls and writes
///
/// Runs the agent's current program on the facts that the run saw, with what the log has recorded of it, and says if its
/// writes differ from the log. A goal runs on the present facts. The trace changes nothing and makes no outside calls. Exits with 0 if the run succeeds, with
/// 1 if it fails, throws or refuses, and with 2 if it cannot be run to the end.
#[derive(Debug, Args)]
pub(crate) struct Trace {
    /// Name of the agent
    #[arg(value_parser = units::agent)]
    name: String,
    /// Position of the event, the letter or a write of the call, such as 12.0 or 12-0, or its log index, such as 12; or a goal
    position: String,
    /// Show only the calls and exits of these predicates, each NAME/ARITY or NAME; may be repeated
    #[arg(long, value_name = "PREDICATE", value_delimiter = ',')]
    only: Vec<String>,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, Args)]
struct Options {
    /// Use the facts as of this log index or time, such as 2025-01-31T09:30:00Z, 2h ago or now
    #[arg(long, value_name = "INDEX|TIME")]
    as_of: Option<At>,
    /// Maximum number of steps, up to 10000 [default: 500]
    #[arg(long, value_name = "N")]
    max_steps: Option<u32>,
}

impl Why {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let (space, info) = self.space.for_goal(&client, self.agent.as_deref()).await?;
        let mut last_index = LastIndex::load(global, &info);
        let as_of = space.as_of(&client, self.options.as_of).await?;
        let request = WhyRequest {
            goal: self.goal,
            agent: self.agent,
            space: space.space,
            min_index: 0,
            seen_index: if as_of.is_some() { 0 } else { last_index.get() },
            as_of,
            max_steps: self.options.max_steps,
            bindings: self.args.into_bindings(),
            act_as: self.user.into_request(),
            visitor: None,
        };
        let may_miss = request.agent.is_some() && as_of.is_none();
        let mut told: Explanation =
            client.post("/v1/why", &request).await.map_err(|error| match error {
                CallError::ErrorReply(it) if may_miss && it.code == Code::NotFound => {
                    Failure::No(it.message)
                }
                CallError::ErrorReply(it) => Failure::in_text(it, &request.goal),
                error => error.into(),
            })?;
        last_index.update_by_read(told.index, told.stale_ms.is_some());
        narrow(&mut told, &self.calls.filter());
        let end = match told.result {
            Conclusion::Succeeded => Some("true."),
            Conclusion::Failed => Some("false."),
            _ => None,
        };
        print(global, told, lines::of_proof, end)
    }
}

impl Trace {
    pub(crate) async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let Self { name, position, only, options: Options { as_of, max_steps } } = self;
        let (space, _) = SpaceArg { space: None }.for_goal(client, Some(&name)).await?;
        let is_goal = position.contains(['(', ' ']) || position.starts_with(char::is_alphabetic);
        let (position, goal) =
            if is_goal { (String::new(), Some(position)) } else { (position, None) };
        let as_of = space.as_of(client, as_of).await?;
        let request = TraceRequest { position, goal, only, as_of, max_steps };
        let told: Explanation =
            client.post(&format!("/v1/agents/{}/trace", encode(&name)), &request).await?;
        let reason = told.reason.as_deref().unwrap_or_default();
        let run = match told.steps.first() {
            _ if is_goal => "goal",
            Some(it) if it.depth == 0 && !it.goal.starts_with("on(") => "call",
            _ => "handler",
        };
        let end = match told.result {
            Conclusion::Succeeded => Some(format!("The {run} succeeds.")),
            Conclusion::Failed => Some(format!("The {run} fails, so its writes do not count.")),
            Conclusion::Threw => {
                Some(format!("The {run} throws {reason}, so its writes do not count."))
            }
            Conclusion::Refused => {
                Some(format!("The {run} refuses with {reason}, so its writes do not count."))
            }
            Conclusion::Stopped => None,
        };
        print(global, told, lines::of_trace, end.as_deref())
    }
}

/// Leaves the facts that matching calls have written, and the steps that lead to these.
fn narrow(told: &mut Explanation, filter: &CallFilter) {
    if filter.is_empty() {
        return;
    }
    // From the end, the next step of a lesser depth is the one above a step.
    let mut depth = 0;
    told.steps.reverse();
    told.steps.retain(|step| {
        let call = step.written.as_ref().and_then(|it| it.call.as_ref());
        let stays = step.depth < depth || call.is_some_and(|call| filter.admits(call));
        if stays {
            depth = step.depth;
        }
        stays
    });
    told.steps.reverse();
    if told.steps.is_empty() {
        told.notes.push("no such call has written a fact of this proof".to_owned());
    }
}

/// Prints the steps, the notes and the last line. Without one, the reason is an error.
fn print(
    global: &Global,
    told: Explanation,
    lines: fn(&[ProofStep]) -> Vec<String>,
    end: Option<&str>,
) -> Result<Verdict, Failure> {
    let mut out = global.out().for_verdict();
    if out.is_json() {
        out.json(&told)?;
    } else {
        let notes = told.notes.iter().map(|note| format!("% {note}"));
        let mut all = lines(&told.steps).into_iter().chain(notes).chain(end.map(str::to_owned));
        all.try_for_each(|line| out.line(line))?;
    }
    let Explanation { result, reason, report, index, stale_ms, agent_behind, .. } = told;
    let (succeeded, more, has_written) = (result == Conclusion::Succeeded, false, false);
    say_warnings(&GoalEvent::End { succeeded, more, index, stale_ms, agent_behind, has_written });
    if let Some(report) = report.as_ref().filter(|_| end.is_some() && !out.is_json()) {
        say(format_args!("synod: {report}"));
    }
    match end {
        Some(_) => Ok(if succeeded { Verdict::Yes } else { Verdict::No }),
        None if result == Conclusion::Stopped => {
            Err(Failure::error(format!("the trace stops here: {}", reason.unwrap_or_default())))
        }
        None => Err(Failure::error(report.or(reason).unwrap_or_default())),
    }
}
