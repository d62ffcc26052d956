//! `synod workflow`: its arguments.

pub(crate) mod lines;
mod requests;

use super::space_arg::SpaceArg;
use clap::{Args, Subcommand};
use requests::Asker;
use synod_api::workflows::{WorkflowCommand, WorkflowStatus};
use synod_cli::client::block_on;
use synod_cli::{Failure, Global, Verb, Verdict};

/// The verb `workflow`.
pub static WORKFLOW: Verb = Verb {
    path: &["workflow"],
    command: || Workflow::augment_subcommands(Verb::with_subcommands("workflow")),
    run: |given, global| block_on(Verb::parse::<Workflow>(given)?.run(global)),
    examples: &[
        (
            "workflow list",
            &["synod workflow list", "synod workflow list --status parked 'trip(_)'"],
        ),
        ("workflow show", &["synod workflow show 'trip(1)'"]),
        ("workflow start", &["synod workflow start 'trip(1)' 'trip(1, Seat)' --wait"]),
        ("workflow result", &["synod workflow result 'trip(1)' --wait"]),
        ("workflow signal", &["synod workflow signal 'trip(1)' 'approved(ada)'"]),
        ("workflow cancel", &["synod workflow cancel 'trip(1)'"]),
        ("workflow resume", &["synod workflow resume 'trip(1)'", "synod workflow resume --all"]),
        ("workflow drop", &["synod workflow drop 'trip(1)'"]),
    ],
};

/// Inspect, start, signal, cancel and resume workflows
///
/// Keys, goals and signals are Prolog terms. A command exits with 1 if the key is unknown, if the command does not apply, or
/// if it leaves the workflow parked.
#[derive(Debug, Subcommand)]
pub(crate) enum Workflow {
    /// List workflows, the parked ones first
    List {
        /// Select only keys that unify with this term, such as 'trip(_)'
        pattern: Option<String>,
        /// Select only workflows with this status; may be repeated
        #[arg(long, value_delimiter = ',', value_parser = WorkflowStatus::ALL.map(WorkflowStatus::name))]
        status: Vec<String>,
        /// Maximum number of workflows to print [default: 100 at a terminal, otherwise all]
        #[arg(long, value_name = "N")]
        limit: Option<u64>,
        #[command(flatten)]
        of: Owner,
    },
    /// Show where a workflow waits, its bindings and its timeline
    Show(Keyed),
    /// Start a workflow, unless one with its key is running
    Start {
        #[command(flatten)]
        it: Keyed,
        /// Goal of a predicate that the program declares with workflow/1
        goal: String,
        #[command(flatten)]
        wait: Wait,
    },
    /// Print the result of a workflow
    ///
    /// Exits with 0 for ok(Goal), and with 1 for error(Why) or if there is no result.
    Result {
        #[command(flatten)]
        it: Keyed,
        #[command(flatten)]
        wait: Wait,
    },
    /// Send a signal to a workflow
    Signal {
        #[command(flatten)]
        it: Keyed,
        /// Term for await_signal/2
        term: String,
    },
    /// Stop a workflow and run its compensations
    Cancel {
        #[command(flatten)]
        it: Keyed,
        /// Do not wait for running activities; what they have done is not compensated
        #[arg(long)]
        now: bool,
    },
    /// Repeat the step at which a workflow is parked
    Resume {
        /// Key of the workflow, such as 'trip(1)'
        #[arg(required_unless_present = "all", conflicts_with = "all")]
        key: Option<String>,
        /// Resume all parked workflows
        #[arg(long)]
        all: bool,
        /// Pass over the parked compensation or end handler instead
        #[arg(long)]
        skip: bool,
        #[command(flatten)]
        of: Owner,
    },
    /// End a workflow with error(dropped), without compensation, or discard the signals of an unused key
    Drop(Keyed),
}

#[derive(Debug, Args)]
pub(crate) struct Owner {
    /// Agent of the workflow, if several could be meant
    #[arg(long, env = "SYNOD_AGENT", value_name = "NAME", hide_env = true)]
    agent: Option<String>,
    #[command(flatten)]
    space: SpaceArg,
}

#[derive(Debug, Args)]
pub(crate) struct Keyed {
    /// Key of the workflow, such as 'trip(1)'
    key: String,
    #[command(flatten)]
    of: Owner,
}

#[derive(Debug, Args)]
pub(crate) struct Wait {
    /// Wait until the workflow has ended or is parked, and print its result
    #[arg(long)]
    wait: bool,
}

impl Workflow {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        use WorkflowCommand::{Abort, Cancel, Drop, Resume, Signal, Skip, Start};
        let ask = |of: Owner| Asker::new(global, of.space, of.agent);
        match self {
            Self::List { pattern, status, limit, of } => {
                let status = status.iter().filter_map(|it| WorkflowStatus::named(it)).collect();
                ask(of).await?.list(pattern, status, limit).await
            }
            Self::Show(it) => ask(it.of).await?.show(it.key).await,
            Self::Start { it, goal, wait } if wait.wait => {
                ask(it.of).await?.start_and_wait(it.key, goal).await
            }
            Self::Start { it, goal, .. } => {
                ask(it.of).await?.command(it.key, Start, Some(goal)).await
            }
            Self::Result { it, wait } => ask(it.of).await?.result(it.key, wait.wait).await,
            Self::Signal { it, term } => {
                ask(it.of).await?.command(it.key, Signal, Some(term)).await
            }
            Self::Cancel { it, now } => {
                ask(it.of).await?.command(it.key, if now { Abort } else { Cancel }, None).await
            }
            Self::Resume { key, all, skip, of } => match (key, if skip { Skip } else { Resume }) {
                (Some(key), command) => ask(of).await?.command(key, command, None).await,
                (None, command) if all => ask(of).await?.command_parked(command).await,
                (None, _) => Err(Failure::error("give the key of a workflow, or --all")),
            },
            Self::Drop(it) => ask(it.of).await?.command(it.key, Drop, None).await,
        }
    }
}
