//! The command line. `verbs` lists the verbs, and says which of them have their files here. See `synod_cli` for the rules
//! of output and exit status.

mod address_args;
mod agent_options;
mod cluster_args;
mod config_file;
mod detach;
mod dev;
mod doctor;
mod elsewhere;
mod examples;
mod following;
mod foreground;
mod help;
mod logging;
mod manual;
mod monitor;
mod otlp;
mod resending;
mod run;
mod run_as_node;
mod settings;
mod space_setup;
mod test;
mod test_report;
mod toplevel;
mod up;
mod user;
mod verbs;
mod watch;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory, Parser};
use std::process::ExitCode;
use synod_cli::{Failure, Global, Verb, Verdict};

/// Prolog programs as distributed agents that agree
#[derive(Debug, Parser)]
#[command(name = "synod", version, subcommand_required = true, arg_required_else_help = true)]
struct Cli {
    #[command(flatten)]
    global: Global,
}

/// The descriptor of an engine's socket to its node.
const ENGINE_SOCKET: std::os::fd::RawFd = 0;

/// Returns the parser of the command line, with its help and examples for each verb.
pub(crate) fn command() -> clap::Command {
    let verbs = verbs::all();
    let command = verbs.iter().fold(Cli::command(), |command, verb| match verb.path {
        [above, _] => command.mut_subcommand(above, |above| above.subcommand((verb.command)())),
        _ => command.subcommand((verb.command)()),
    });
    help::with_help(examples::with_examples(command, &verbs))
}

/// Returns the verb that was called, and its own arguments.
fn called(matches: &clap::ArgMatches) -> Option<(&'static Verb, &clap::ArgMatches)> {
    let calls = verbs::all().into_iter().filter_map(|verb| {
        let mut path = verb.path.iter();
        let own = path.try_fold(matches, |matches, name| matches.subcommand_matches(name))?;
        Some((verb, own))
    });
    calls.max_by_key(|(verb, _)| verb.path.len())
}

/// Parses the arguments, runs the verb and returns the exit status.
pub fn main() -> ExitCode {
    if std::env::args_os().skip(1).eq(["engine"]) {
        return engine();
    }
    if std::env::args().skip(1).eq(["help", "language"]) {
        return exit(manual::language());
    }
    let args = match config_file::completed(command, std::env::args_os().collect()) {
        Ok(args) => args,
        Err(failure) => return failure.report(),
    };
    let matches = match command().try_get_matches_from(args) {
        Ok(matches) => matches,
        Err(error) => return usage_error(&error),
    };
    let global = match Global::of(&matches) {
        Ok(global) => global,
        Err(error) => return usage_error(&error),
    };
    match called(&matches) {
        Some((verb, own)) => exit((verb.run)(own, &global)),
        // The parser lets no command line through that lacks a verb.
        None => usage_error(&clap::Error::new(ErrorKind::MissingSubcommand)),
    }
}

/// Runs an agent's engine, which a node has started. It has no use for the parser, and exit statuses of its own.
fn engine() -> ExitCode {
    // Otherwise the process is named `exe`, after `/proc/self/exe`.
    let _ = rustix::thread::set_name(c"synod");
    // If memory runs out, the kernel is to end an engine, which is replaced, and not the node.
    drop(std::fs::write("/proc/self/oom_score_adj", "1000"));
    synod_prolog::main(ENGINE_SOCKET)
}

fn exit(ended: Result<Verdict, Failure>) -> ExitCode {
    match ended {
        Ok(Verdict::Yes) => ExitCode::SUCCESS,
        Ok(Verdict::No) => ExitCode::from(1),
        Err(failure) => failure.report(),
    }
}

/// Prints help to stdout, and a usage error as one line to stderr.
fn usage_error(error: &clap::Error) -> ExitCode {
    if matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) {
        drop(error.print());
        return ExitCode::SUCCESS;
    }
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        drop(error.print());
        return ExitCode::from(2);
    }
    Failure::error(one_line(&error.to_string(), suggested(error))).report()
}

/// What other programs call a verb.
const OTHER_WORDS: [(&str, &str); 6] = [
    ("agents", "agent"),
    ("stop", "down"),
    ("start", "up"),
    ("ps", "status"),
    ("ask", "query"),
    ("send", "broadcast"),
];

/// Returns the verb or flag that is most similar to an unknown one. clap lists that last.
fn suggested(error: &clap::Error) -> Option<String> {
    if let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand)
        && let Some((_, verb)) = OTHER_WORDS.iter().find(|(other, _)| other == word)
    {
        return Some((*verb).to_owned());
    }
    let kinds = [ContextKind::SuggestedSubcommand, ContextKind::SuggestedArg];
    let suggested = kinds.into_iter().find_map(|kind| match error.get(kind)? {
        ContextValue::String(name) => Some(name.clone()),
        ContextValue::Strings(names) => names.last().cloned(),
        _ => None,
    });
    suggested.or_else(|| {
        // For the argument of `help`, clap suggests nothing. For a verb it does.
        let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else {
            return None;
        };
        let error = command().try_get_matches_from(["synod", word]).err()?;
        match error.get(ContextKind::SuggestedSubcommand)? {
            ContextValue::Strings(names) => names.last().cloned(),
            _ => None,
        }
    })
}

/// The standard library's errors about numbers, and what is printed instead.
const NUMBER_ERRORS: [(&str, &str); 3] = [
    ("invalid digit found in string", "give a whole number, as in 5"),
    ("cannot parse integer from empty string", "give a whole number, as in 5"),
    ("number too large to fit in target type", "the number is too large"),
];

/// Returns clap's message without its prefix, hints and line breaks.
fn one_line(message: &str, suggested: Option<String>) -> String {
    let message = message.strip_prefix("error: ").unwrap_or(message);
    let lines = message.lines().take_while(|line| !line.is_empty());
    let text = lines.map(str::trim).collect::<Vec<_>>().join(" ");
    let text = NUMBER_ERRORS.iter().fold(text, |text, (from, to)| text.replace(from, to));
    match suggested {
        Some(name) => format!("{text}; did you mean {name}? synod help lists what there is"),
        None => format!("{text}; see synod help"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::capabilities::CAPABILITIES;

    #[test]
    fn the_arguments_are_consistent() {
        command().debug_assert();
    }

    #[test]
    fn only_settings_have_environment_variables() {
        fn variables(command: &clap::Command) -> Vec<String> {
            let own =
                command.get_arguments().filter_map(|it| Some(it.get_env()?.to_str()?.to_owned()));
            own.chain(command.get_subcommands().flat_map(variables)).collect()
        }
        let command = command();
        let up = command.find_subcommand("up").unwrap();
        let mut settings = variables(up);
        settings.extend(
            command.get_arguments().filter_map(|it| Some(it.get_env()?.to_str()?.to_owned())),
        );
        settings.extend(
            ["SYNOD_AGENT", "SYNOD_ENGINE", "SYNOD_SPACE", "SYNOD_TUNNEL_KEY"].map(str::to_owned),
        );
        let mut others = variables(&command);
        others.retain(|it| !settings.contains(it) && !it.starts_with("SYNOD_GATEWAY_"));
        assert_eq!(others, [""; 0]);
    }

    #[test]
    fn a_usage_error_is_one_line() {
        let error = command().try_get_matches_from(["synod", "query"]).unwrap_err();
        assert_eq!(
            one_line(&error.to_string(), suggested(&error)),
            "the following required arguments were not provided: <GOAL>; see synod help"
        );
    }

    #[test]
    fn a_usage_error_says_what_is_expected() {
        let message = |args: &[&str]| {
            let error = command().try_get_matches_from(args).unwrap_err();
            one_line(&error.to_string(), suggested(&error))
        };
        let number = message(&["synod", "space", "ticket", "--uses", "x"]);
        assert!(number.contains("give a whole number, as in 5"), "{number}");
        let unit = message(&["synod", "space", "ticket", "--valid", "5"]);
        assert!(unit.contains("the unit is missing: write it as in 30m, 24h or 7d"), "{unit}");
        let verb = message(&["synod", "help", "stauts"]);
        assert!(verb.contains("did you mean status?"), "{verb}");
        let verb = message(&["synod", "help", "tunel"]);
        assert!(verb.contains("did you mean tunnel?") || CAPABILITIES.is_empty(), "{verb}");
        for group in ["space", "bench"] {
            let shown = command().try_get_matches_from(["synod", group]).unwrap_err();
            assert_eq!(
                shown.kind(),
                ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand,
                "{group}"
            );
        }
        let verb = message(&["synod", "frobnicate"]);
        assert!(verb.ends_with("see synod help"), "{verb}");
    }
}
