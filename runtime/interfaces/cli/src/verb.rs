//! A verb of the command line.
//!
//! Verbs come from many crates, and the program `synod` has to parse, describe and run them alike. So each is a [`Verb`]
//! beside its arguments and its code, which the program or a capability lists. The parser must have the last name of the
//! path. Use a static where another crate lists the verb, since the code behind a constant would be compiled there.

use crate::{Failure, Global, Verdict};
use clap::{ArgMatches, Command, FromArgMatches};

/// A verb such as `synod tunnel`, or one below another, such as `synod bench tunnel`.
#[derive(Clone, Copy, Debug)]
pub struct Verb {
    /// Its name, after that of the verb above it.
    pub path: &'static [&'static str],
    /// Returns its parser, whose `about` is its line in `synod help`.
    pub command: fn() -> Command,
    /// Runs it with the parsed arguments.
    pub run: fn(&ArgMatches, &Global) -> Result<Verdict, Failure>,
    /// Examples of it, or of each verb below it.
    pub examples: Examples,
}

/// Verbs, each with examples of its use.
pub type Examples = &'static [(&'static str, &'static [&'static str])];

impl Verb {
    /// A command that has others below it, and shows its help without one.
    pub fn with_subcommands(name: &'static str) -> Command {
        Command::new(name).subcommand_required(true).arg_required_else_help(true)
    }

    /// Converts the arguments that [`Verb::run`] receives.
    pub fn parse<T: FromArgMatches>(matches: &ArgMatches) -> Result<T, Failure> {
        T::from_arg_matches(matches).map_err(|error| Failure::error(error.to_string()))
    }
}
