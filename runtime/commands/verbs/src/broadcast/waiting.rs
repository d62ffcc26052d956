//! `synod broadcast --wait`.

use clap::Args;
use synod_api::{Broadcasted, EventReply, EventStatus, Wait};
use synod_cli::{Failure, Global, Verdict, say, units};

/// The flags of a sender that waits.
#[derive(Debug, Args)]
pub(super) struct WaitArgs {
    /// Wait for the handler, and print its reply
    ///
    /// Exits with 1 if the handler refuses the event or fails, or if no handler matches.
    #[arg(long)]
    #[arg(help_heading = "Waiting for a reply")]
    wait: bool,
    /// With --wait, wait for this agent only; all agents still handle the event [default: the first that replies]
    #[arg(long, value_name = "NAME")]
    #[arg(help_heading = "Waiting for a reply")]
    agent: Option<String>,
    /// With --wait, exit with 2 after this time; the event stays committed [default: 30s]
    #[arg(long, value_name = "TIME", value_parser = units::milliseconds)]
    #[arg(help_heading = "Waiting for a reply")]
    timeout: Option<u64>,
}

impl WaitArgs {
    pub(super) fn into_wait(self, has_lines: bool) -> Result<Option<Wait>, Failure> {
        let Self { wait, agent, timeout } = self;
        if wait && has_lines {
            return Err(Failure::error(
                "--wait does not go with --lines: `synod broadcast --wait -` waits for each term of stdin",
            ));
        }
        if !wait && (agent.is_some() || timeout.is_some()) {
            return Err(Failure::error("--agent and --timeout say how to wait: add --wait"));
        }
        Ok(wait.then_some(Wait { agent, timeout_ms: timeout }))
    }
}

/// Prints one line about the event at an index, unless its result is open. That is an error.
pub(super) fn print(
    global: &Global,
    index: u64,
    sent: &Broadcasted,
    reply: &EventReply,
) -> Result<Verdict, Failure> {
    let (mut out, text) = (global.out().for_verdict(), &reply.text);
    let (verdict, line) = match reply.status {
        EventStatus::Replied | EventStatus::Handled => (Verdict::Yes, text.clone()),
        EventStatus::Refused => (Verdict::No, format!("refused: {text}")),
        EventStatus::Failed => (Verdict::No, format!("failed: {text}")),
        EventStatus::Unhandled => (Verdict::No, format!("unhandled: {text}")),
        EventStatus::Pending | EventStatus::Unknown => {
            if out.is_json() {
                out.json(sent)?;
            }
            return Err(Failure::error(format!(
                "{text}; the event stays committed at index {index}: sending it again would repeat it"
            )));
        }
    };
    if global.verbosity() > 0 {
        say(format_args!("synod: committed at index {index}"));
    }
    out.either(sent, line).map(|()| verdict)
}
