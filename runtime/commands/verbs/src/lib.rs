//! The verbs of the command line that contain no node: most are clients of a running one. Each has a file.

mod agent;
pub mod answers;
mod broadcast;
mod call;
mod call_args;
mod create;
mod csv_out;
mod diff;
pub mod down;
mod examples;
mod facts;
mod import;
mod invariants;
mod last_index;
mod letters;
mod line_feeds;
pub mod lines;
mod live;
pub mod log;
mod log_level;
mod members;
mod module;
mod outcome;
mod peer;
mod peer_files;
mod peer_listen;
mod peer_log;
mod pending;
mod publish;
mod query;
mod quorum;
mod recover;
mod repl;
mod rows;
mod schema;
mod space_arg;
mod spaces;
mod spool;
mod status;
mod status_tunnels;
mod swi_terms;
mod templates;
mod text_args;
mod transact;
mod user_args;
mod why;
mod workflow;

use clap::{ArgMatches, Command, Subcommand};
pub use examples::EXAMPLES;
pub use space_arg::SpaceArg;
use synod_cli::client::block_on;
use synod_cli::{Failure, Global, Verdict};

#[derive(Debug, Subcommand)]
enum Verb {
    /// Stop the node
    Down,
    Status(status::Status),
    LogLevel(log_level::LogLevel),
    Query(query::Query),
    Why(why::Why),
    Facts(facts::Facts),
    Pending(pending::Pending),
    #[command(subcommand)]
    Workflow(workflow::Workflow),
    Repl(repl::Repl),
    Transact(transact::Transact),
    Broadcast(broadcast::Broadcast),
    Import(import::Import),
    Outcome(outcome::Outcome),
    Call(call::Call),
    Publish(publish::Publish),
    Subscribe(publish::Subscribe),
    #[command(subcommand)]
    Peer(peer::Peer),
    #[command(subcommand)]
    Agent(agent::Agent),
    #[command(subcommand)]
    Space(spaces::Space),
    #[command(subcommand)]
    Log(log::Log),
    Diff(diff::Diff),
    #[command(subcommand)]
    Module(module::Module),
    Example(templates::Example),
    New(templates::New),
}

/// Adds the parsers of the verbs to that of the command line.
pub fn with_verbs(command: Command) -> Command {
    Verb::augment_subcommands(command)
}

/// Runs the verb that was called. `None` if it is none of these.
pub fn run(matches: &ArgMatches, global: &Global) -> Option<Result<Verdict, Failure>> {
    let name = matches.subcommand_name()?;
    Verb::has_subcommand(name).then(|| {
        let verb = synod_cli::Verb::parse::<Verb>(matches)?;
        block_on(verb.run(global))
    })
}

impl Verb {
    async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        match self {
            Self::Down => down::run(global).await,
            Self::Status(status) => status.run(global).await,
            Self::LogLevel(level) => level.run(global).await,
            Self::Query(query) => query.run(global).await,
            Self::Why(why) => why.run(global).await,
            Self::Facts(facts) => facts.run(global).await,
            Self::Pending(pending) => pending.run(global).await,
            Self::Workflow(workflow) => workflow.run(global).await,
            Self::Repl(repl) => repl.run(global).await,
            Self::Transact(transact) => transact.run(global).await,
            Self::Broadcast(broadcast) => broadcast.run(global).await,
            Self::Import(import) => import.run(global).await,
            Self::Outcome(outcome) => outcome.run(global).await,
            Self::Call(call) => call.run(global).await,
            Self::Publish(publish) => publish.run(global).await,
            Self::Subscribe(subscribe) => subscribe.run(global).await,
            Self::Peer(peer) => peer.run(global).await,
            Self::Agent(agent) => agent.run(global).await,
            Self::Space(space) => space.run(global).await,
            Self::Log(log) => log.run(global).await,
            Self::Diff(diff) => diff.run(global).await,
            Self::Module(module) => module.run(global).await,
            Self::Example(example) => example.run(global),
            Self::New(new) => new.run(global),
        }
    }
}
