//! `synod transact GOAL`, and sessions for verbs that write.

use super::answers::{self, GoalError};
use super::last_index::LastIndex;
use super::space_arg::SpaceArg;
use super::text_args::TextArgs;
use super::user_args::UserArgs;
use clap::Args;
use synod_api::{
    AbortRequest, Code, GoalEvent, GoalRequest, Once, Outcome, SessionOpened, SessionRequest,
};
use synod_cli::client::block_on;
use synod_cli::{CallError, Client, Failure, Global, Verb, Verdict, say};

/// The number of the only proposal in the session of a verb.
pub(crate) const FIRST_SEQ: u64 = 1;

/// The flag `--sender`.
#[derive(Clone, Debug, Args)]
pub(crate) struct LabelArg {
    /// Name to send as, which handlers and the log show as the sender
    #[arg(long = "sender", value_name = "NAME", default_value = "cli")]
    pub(crate) label: String,
}

/// Opens a session, so that a proposal happens once and its outcome can be asked for.
pub(crate) async fn open_session(
    client: &Client,
    space: &SpaceArg,
    label: &LabelArg,
) -> Result<Once, Failure> {
    let request = SessionRequest { label: label.label.clone(), space: space.space.clone() };
    let opened = client.post("/v1/session", &request).await;
    let SessionOpened { session, proof } = opened.map_err(|error| match error {
        CallError::NoReply(why) => {
            Failure::error(format!("{why}; nothing was written: send it again"))
        }
        // The outcome of opening the session is unknown; nothing has been proposed in it.
        CallError::ErrorReply(error) if error.code == Code::Unknown => Failure::error(
            "the space did not accept the transaction in time, and nothing was written: `synod \
             status` shows why",
        ),
        error => error.into(),
    })?;
    Ok(Once { session, seq: FIRST_SEQ, acked: 0, proof })
}

/// Keeps all copies of a transaction from committing. Returns false if one has.
async fn abort(client: &Client, space: &SpaceArg, once: Once) -> Result<bool, Failure> {
    match client.post("/v1/abort", &AbortRequest { once, space: space.space.clone() }).await {
        Ok(Outcome::Refused { .. }) => Ok(true),
        Ok(Outcome::Committed { .. }) => Ok(false),
        Ok(Outcome::Unknown { .. }) | Err(_) => {
            let why =
                "the transaction was sent to several nodes, and a copy of it may still commit";
            Err(Failure::unknown(why, &format!("{}-{}", once.session, once.seq)))
        }
    }
}

/// The verb `transact`.
pub static TRANSACT: Verb = Verb {
    path: &["transact"],
    command: || Transact::augment_args(clap::Command::new("transact")),
    run: |given, global| block_on(Verb::parse::<Transact>(given)?.run(global)),
    examples: &[("transact", &["synod transact 'transfer(alice, bob, 30)'"])],
};

/// Run a goal once, as an atomic transaction
///
/// Commits all of the goal's writes or none, and prints the answer as `synod query` does. If the goal fails or calls
/// refuse/1, nothing is written and the command exits with 1.
#[derive(Debug, Args)]
pub(crate) struct Transact {
    /// Prolog goal, as you would type it at the toplevel
    goal: String,
    /// Agent whose program solves the goal [default: the only agent]
    #[arg(long, env = "SYNOD_AGENT", value_name = "NAME", hide_env = true)]
    agent: Option<String>,
    #[command(flatten)]
    space: SpaceArg,
    #[command(flatten)]
    sender: LabelArg,
    #[command(flatten)]
    args: TextArgs,
    #[command(flatten)]
    user: UserArgs,
}

impl Transact {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let (space, info) = self.space.for_goal(&client, self.agent.as_deref()).await?;
        let mut last_index = LastIndex::load(global, &info);
        let once = open_session(&client, &space, &self.sender).await?;
        let request = GoalRequest {
            goal: self.goal,
            agent: self.agent,
            space: space.space.clone(),
            // It follows the handlers of events that were broadcast on other nodes, too.
            seen_index: last_index.get().max(info.index),
            once: Some(once),
            bindings: self.args.into_bindings(),
            act_as: self.user.into_request(),
            ..GoalRequest::default()
        };
        let mut events = client.post_events("/v1/transact", &request).await;
        let mut read = Vec::new();
        if client.has_resent() {
            while let Ok(stream) = &mut events
                && let Ok(Some(event)) = stream.next().await
            {
                read.push(event);
            }
            let has_succeeded = matches!(read.last(), Some(GoalEvent::End { succeeded: true, .. }));
            if !has_succeeded && !abort(&client, &space, once).await? {
                // The node has the answer of the copy that has committed.
                (read, events) = (Vec::new(), client.post_events("/v1/transact", &request).await);
            }
        }
        let mut out = global.out().for_verdict();
        // A refusal is the whole reply, unless the goal has printed something before.
        if matches!(&events, Err(CallError::ErrorReply(error)) if answers::print_refusal(&mut out, error)?)
        {
            return Ok(Verdict::No);
        }
        let events = events.map_err(|it| answers::unasked(it, &request, request.agent.is_some()));
        let ended = answers::print_or_refusal(&mut out, &request.goal, read, events).await;
        let ended = ended.map_err(|error| match error {
            GoalError::Failure(failure) => failure,
            GoalError::Call(error) => error.for_proposal(&format!("{}-{}", once.session, once.seq)),
        });
        let ended = ended.map_err(|failure| failure.in_space(space.space.as_deref()))?;
        let Some(ended) = ended else { return Ok(Verdict::No) };
        if global.verbosity() > 0 && ended.verdict == Verdict::Yes {
            say(format_args!("synod: committed at index {}", ended.index));
        }
        if ended.verdict == Verdict::No {
            super::no_answer::explain(global, &client, &request).await;
        }
        last_index.update(ended.index);
        Ok(ended.verdict)
    }
}
