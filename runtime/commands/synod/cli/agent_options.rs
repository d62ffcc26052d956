//! The options of an agent on the command line: its limits, its permissions, and what becomes of events that it cannot
//! handle.

use clap::{Args, ValueEnum};
use std::path::{Path, PathBuf};
use synod_api::{AgentOptions, Letters};
use synod_cli::path::absolute;
use synod_cli::{Failure, PackArgs, units};

/// The options of `synod run` that the agent keeps, and those of `synod up` for deployed agents.
#[derive(Clone, Debug, Args)]
pub(super) struct OptionArgs {
    /// Receive the datagrams of a multicast group, such as 239.0.0.2:20005%lo; may be repeated
    ///
    /// For UDP broadcast, use 255.255.255.255:20005.
    #[arg(
        long,
        env = "SYNOD_MULTICAST",
        value_name = "GROUP:PORT[%IF]",
        value_delimiter = ',',
        hide_env = true
    )]
    #[arg(help_heading = "Permissions", hide_short_help = true)]
    multicast: Vec<String>,
    /// Time limit for a handler, or for each answer of a goal; 0 for no limit [default: 10s]
    #[arg(long, env = "SYNOD_MAX_TIME", value_name = "TIME", value_parser = units::milliseconds,
          hide_env = true)]
    #[arg(help_heading = "Limits and errors")]
    max_time: Option<u64>,
    /// Memory limit for the agent's engine; 0 for no limit [default: 1GiB]
    #[arg(long, env = "SYNOD_MAX_MEMORY", value_name = "SIZE", value_parser = units::bytes,
          hide_env = true)]
    #[arg(help_heading = "Limits and errors", hide_short_help = true)]
    max_memory: Option<u64>,
    /// Inference limit for a handler or goal; 0 for no limit [default: 0]
    #[arg(long, env = "SYNOD_MAX_INFERENCES", value_name = "N", value_parser = units::count,
          hide_env = true)]
    #[arg(help_heading = "Limits and errors", hide_short_help = true)]
    max_inferences: Option<u64>,
    /// Which events to keep as dead letters [default: the program's setting, or fatal]
    ///
    /// fatal: events whose handler throws, crashes the engine or exceeds a limit. errors: also events whose handler fails.
    /// See `synod agent letters`.
    #[arg(long, env = "SYNOD_LETTERS", value_name = "WHICH", hide_env = true)]
    #[arg(help_heading = "Limits and errors", hide_short_help = true)]
    letters: Option<Kept>,
    /// Pause the agent after this many consecutive events whose handlers throw or fail; 0 never pauses [default: 100
    /// with --letters errors, otherwise 0]
    #[arg(long, env = "SYNOD_PAUSE_AFTER", value_name = "N", value_parser = units::count, hide_env = true)]
    #[arg(help_heading = "Limits and errors", hide_short_help = true)]
    pause_after: Option<u64>,
    /// Disable the fact cache and the fast evaluator (for debugging)
    #[arg(long, env = "SYNOD_NO_COPIES", hide_env = true, value_parser = units::switch())]
    #[arg(hide_short_help = true)]
    no_copies: bool,
    /// Allow reading files in this folder, besides the program's own folder; may be repeated
    #[arg(
        long,
        env = "SYNOD_ALLOW_READ",
        value_name = "DIR",
        value_delimiter = ':',
        hide_env = true
    )]
    #[arg(help_heading = "Permissions")]
    allow_read: Vec<PathBuf>,
    /// Allow reading and writing files in this folder; may be repeated
    #[arg(
        long,
        env = "SYNOD_ALLOW_WRITE",
        value_name = "DIR",
        value_delimiter = ':',
        hide_env = true
    )]
    #[arg(help_heading = "Permissions", hide_short_help = true)]
    allow_write: Vec<PathBuf>,
    #[command(flatten)]
    packs: PackArgs,
    /// Allow HTTP requests to this host: api.example.com, localhost:8080 or '*.example.com'; may be repeated
    #[arg(
        long,
        env = "SYNOD_ALLOW_HTTP",
        value_name = "HOST",
        value_delimiter = ',',
        hide_env = true
    )]
    #[arg(help_heading = "Permissions")]
    allow_http: Vec<String>,
    /// Define a secret that the program can use in HTTP headers as secret(NAME); may be repeated
    ///
    /// The node reads FILE for each request.
    #[arg(long, env = "SYNOD_SECRET", value_name = "NAME=@FILE", hide_env = true)]
    #[arg(help_heading = "Permissions", hide_short_help = true)]
    secret: Vec<String>,
    /// Allow opening sockets, and HTTP requests to any host
    #[arg(long, env = "SYNOD_ALLOW_NET", hide_env = true, value_parser = units::switch())]
    #[arg(help_heading = "Permissions", hide_short_help = true)]
    allow_net: bool,
    /// Disable the sandbox: the program can do anything that the node's user can
    #[arg(long, env = "SYNOD_NO_SANDBOX", hide_env = true, value_parser = units::switch())]
    #[arg(help_heading = "Permissions", hide_short_help = true)]
    no_sandbox: bool,
}

/// Which events become letters.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Kept {
    Fatal,
    Errors,
}

impl OptionArgs {
    pub(super) fn options(&self, is_replica: bool) -> Result<AgentOptions, Failure> {
        let all = |paths: &[PathBuf]| {
            paths.iter().map(|path| of_agent(path, is_replica)).collect::<Result<Vec<_>, _>>()
        };
        let default = AgentOptions::default();
        let secrets = self.secret.iter().map(|it| secret(it)).collect::<Result<_, _>>()?;
        Ok(AgentOptions {
            engine: None,
            max_time_ms: self.max_time.unwrap_or(default.max_time_ms),
            max_memory: self.max_memory.unwrap_or(default.max_memory),
            max_inferences: self.max_inferences.unwrap_or(default.max_inferences),
            sandbox: !self.no_sandbox,
            allow_read: all(&self.allow_read)?,
            allow_write: all(&self.allow_write)?,
            allow_pack: self.packs.allow_pack.clone(),
            allow_net: self.allow_net,
            allow_http: self.allow_http.clone(),
            secrets: synod_cli::by_name("--secret", secrets),
            multicast: self.multicast.clone(),
            copies: !self.no_copies,
            toplevel: false,
            letters: match self.letters {
                Some(Kept::Errors) => Letters::Errors,
                Some(Kept::Fatal) | None => Letters::Fatal,
            },
            pause_after: self.pause_after,
            rebuild: None,
        })
    }
}

/// Returns the name and the file of a secret. The error does not quote the argument, which may be the secret itself.
fn secret(argument: &str) -> Result<(String, String), Failure> {
    let is_name = |name: &str| !name.is_empty() && !name.contains('=');
    let parts = argument.split_once("=@").filter(|(name, _)| is_name(name));
    // Links stay as they are: a rotation may replace them.
    let read = |(name, file): (&str, &str)| {
        Some((name.to_owned(), std::path::absolute(file).ok()?.to_str()?.to_owned()))
    };
    let hint = "--secret takes NAME=@FILE: put the value into a file, since other users can see a command line";
    parts.and_then(read).ok_or_else(|| Failure::error(hint))
}

/// Returns the absolute path of a file or folder that an agent needs. A replica stays up without it, and says what it lacks.
pub(super) fn of_agent(path: &Path, is_replica: bool) -> Result<String, Failure> {
    match (absolute(path), std::path::absolute(path)) {
        (Err(_), Ok(path)) if is_replica => Ok(path.display().to_string()),
        (found, _) => found,
    }
}
