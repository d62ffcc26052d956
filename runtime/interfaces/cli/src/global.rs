//! The options that every verb takes, and the result of a verb.

use crate::{Client, Failure, Out, units};
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, FromArgMatches};
use serde::Serialize;
use std::fmt::Display;
use std::path::PathBuf;

/// The options that every verb takes.
#[derive(Clone, Debug, Args)]
pub struct Global {
    /// Data folder of the node [default: $XDG_DATA_HOME/synod or ~/.local/share/synod]
    #[arg(long, global = true, env = "SYNOD_DATA", value_name = "DIR", hide_env = true)]
    #[arg(help_heading = "Global options")]
    data: Option<PathBuf>,
    /// Print JSON, one object per line
    #[arg(long, global = true, env = "SYNOD_JSON", hide_env = true, value_parser = units::switch())]
    #[arg(help_heading = "Global options")]
    json: bool,
    /// Print more detail on stderr; -vv prints even more
    #[arg(short, long, global = true, env = "SYNOD_VERBOSE", hide_env = true,
          action = clap::ArgAction::Count)]
    #[arg(help_heading = "Global options")]
    verbose: u8,
    /// Send the command to the node at this URL, which must run with --web; with URL,URL use the first that responds
    #[arg(long = "node", id = "url", env = "SYNOD_URL", value_name = "URL", hide_env = true)]
    url: Option<String>,
    /// Token for --node; prefer SYNOD_TOKEN, which other users cannot see
    #[arg(
        long,
        env = "SYNOD_TOKEN",
        value_name = "TOKEN",
        hide_env = true,
        hide_env_values = true
    )]
    token: Option<String>,
    /// CA certificates (PEM) for verifying --node [default: the system's]
    #[arg(long, env = "SYNOD_CA", value_name = "FILE", hide_env = true)]
    ca: Option<PathBuf>,
    #[arg(skip)]
    is_node_typed: bool,
}

/// The result of a verb that ended without an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Exit status 0.
    Yes,
    /// Exit status 1: a goal failed, or nothing was found.
    No,
}

impl Global {
    /// Reads the options. A data folder that is named wins over a node elsewhere that a variable names.
    pub fn of(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let global = Self::from_arg_matches(matches)?;
        let is_data_named = matches.value_source("data") == Some(ValueSource::CommandLine);
        let is_url_named = matches.value_source("url") == Some(ValueSource::CommandLine);
        let global = Self { is_node_typed: is_data_named || is_url_named, ..global };
        match is_data_named && !is_url_named {
            true => Ok(Self { url: None, ..global }),
            false => Ok(global),
        }
    }

    /// Returns the client of the node that is asked.
    pub fn client(&self) -> Result<Client, Failure> {
        match self.url() {
            Some(url) => Client::remote(url, self.token.as_deref(), self.ca.as_deref()),
            None => Ok(Client::new(&self.data()?)),
        }
    }

    /// Whether the node is asked over the network.
    pub fn is_remote(&self) -> bool {
        self.url().is_some()
    }

    /// Whether any of several nodes may answer.
    pub fn has_several_nodes(&self) -> bool {
        self.url().is_some_and(|it| it.contains(','))
    }

    /// A variable that is empty names no node.
    fn url(&self) -> Option<&str> {
        self.url.as_deref().filter(|url| !url.is_empty())
    }

    /// Returns the data folder as an absolute path, whether it exists or not.
    pub fn data(&self) -> Result<PathBuf, Failure> {
        if self.is_remote() {
            let text = "this verb works on a data folder of this host, and not on the node of --node or SYNOD_URL: \
                        `unset SYNOD_URL` if that is set";
            return Err(Failure::error(text));
        }
        let data = match &self.data {
            Some(data) => data.clone(),
            None => default_data()?,
        };
        std::path::absolute(&data)
            .map_err(|error| Failure::error(format!("{}: {error}", data.display())))
    }

    /// Whether the data folder was given by flag or environment variable.
    pub fn has_data_option(&self) -> bool {
        self.data.is_some()
    }

    /// Whether the command line itself has `--data` or `--node`. Their environment variables do not count.
    pub fn is_node_typed(&self) -> bool {
        self.is_node_typed
    }

    /// Returns stdout in the requested format.
    pub fn out(&self) -> Out {
        Out::new(self.json)
    }

    /// Ends a verb with its answer: a value with `--json`, and otherwise a line.
    pub fn answer(&self, value: &impl Serialize, line: impl Display) -> Result<Verdict, Failure> {
        self.out().either(value, line).map(|()| Verdict::Yes)
    }

    /// The number of `-v` flags.
    pub fn verbosity(&self) -> u8 {
        self.verbose
    }
}

/// `$XDG_DATA_HOME/synod`, by default `~/.local/share/synod` (XDG Base Directory Specification 0.8).
fn default_data() -> Result<PathBuf, Failure> {
    let folder = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    folder("XDG_DATA_HOME")
        .or_else(|| folder("HOME").map(|home| home.join(".local/share")))
        .map(|data| data.join("synod"))
        .ok_or_else(|| {
            Failure::error(
                "HOME is not set to an absolute path: give the data folder with --data DIR",
            )
        })
}
