//! The overview of `synod help`, and the difference between a verb's `-h` and its `--help`.
//!
//! The text about a verb or a flag is always its own doc comment. This file only arranges those texts.

use super::verbs::HEADINGS;
use clap::{Arg, Command};

const FOOTER: &str = "
Exit status:
  0  Success
  1  A negative answer: a goal or test failed, or nothing was found
  2  An error

Settings can also be given in the environment, such as SYNOD_DATA for --data.
Run `synod help COMMAND` for the options and examples of a command.
Run `synod help language` for the reference of Synod's Prolog library.
";

/// The width of the overview.
const COLUMNS: usize = 80;
/// The widths of the columns with the names of verbs and of flags.
const VERB_COLUMNS: usize = 11;
const FLAG_COLUMNS: usize = 17;

/// Adds the overview to the complete command line, and completes the help of its verbs.
pub(super) fn with_help(command: Command) -> Command {
    let overview = overview(&command);
    command.override_help(overview).mut_subcommands(|verb| with_long_help(verb, "synod help"))
}

fn overview(command: &Command) -> String {
    let mut text = format!("{}\n\nUsage: synod [OPTIONS] COMMAND [ARGS]...\n", about(command));
    for (heading, entries) in HEADINGS {
        // Verbs that a build lacks are skipped.
        let verbs = entries.iter().filter_map(|entry| command.find_subcommand(entry.name()));
        let rows: String =
            verbs.map(|verb| row(verb.get_name(), VERB_COLUMNS, &about(verb))).collect();
        if !rows.is_empty() {
            text.push_str(&format!("\n{heading}:\n{rows}"));
        }
    }
    text.push_str("\nGlobal options:\n");
    text.extend(command.get_arguments().filter(|flag| flag.is_global_set()).map(flag_row));
    // clap adds these two only when it parses.
    text.push_str(&row("-h, --help", FLAG_COLUMNS, "Print help"));
    text.push_str(&row("-V, --version", FLAG_COLUMNS, "Print the version (without a command)"));
    text.push_str("\nOptions for a remote node (put them before the command):\n");
    text.extend(command.get_arguments().filter(|flag| !flag.is_global_set()).map(flag_row));
    text.push_str(FOOTER);
    text
}

fn about(command: &Command) -> String {
    command.get_about().map(ToString::to_string).unwrap_or_default()
}

fn flag_row(flag: &Arg) -> String {
    let short = flag.get_short().map(|short| format!("-{short},")).unwrap_or_default();
    let mut name = format!("{short:3} --{}", flag.get_long().unwrap_or_default());
    if flag.get_action().takes_values() {
        for value in flag.get_value_names().unwrap_or_default() {
            name.push(' ');
            name.push_str(value.as_str());
        }
    }
    row(&name, FLAG_COLUMNS, &flag.get_help().map(ToString::to_string).unwrap_or_default())
}

/// Returns a name in a column of this width, and beside it a text, wrapped at [`COLUMNS`].
fn row(name: &str, width: usize, text: &str) -> String {
    let mut lines = String::new();
    let mut line = format!("  {name:width$} ");
    for word in text.split_whitespace() {
        if line.chars().count() + 1 + word.chars().count() > COLUMNS {
            lines.push_str(&line);
            lines.push('\n');
            line = " ".repeat(width + 3);
        }
        line.push(' ');
        line.push_str(word);
    }
    format!("{lines}{line}\n")
}

/// Ends the `-h` of a verb that hides flags with the command that shows them. `above` is that command for its parent.
fn with_long_help(verb: Command, above: &str) -> Command {
    let help = format!("{above} {}", verb.get_name());
    let verb = verb.mut_subcommands(|below| with_long_help(below, &help));
    if !verb.get_arguments().any(Arg::is_hide_short_help_set) {
        return verb;
    }
    let examples = verb.get_after_help().map(ToString::to_string).unwrap_or_default();
    let pointer = format!("These are the common options. For all, use --help or `{help}`.");
    verb.mut_args(with_manual_text)
        .after_help(format!("{examples}\n\n{pointer}"))
        .after_long_help(examples)
}

/// `clap_mangen` describes a flag that `-h` hides only if the flag has a long help.
fn with_manual_text(flag: Arg) -> Arg {
    match flag.get_long_help().or(flag.get_help()).cloned() {
        Some(text) if flag.is_hide_short_help_set() => flag.long_help(text),
        _ => flag,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::command;

    fn visible_verbs(command: &Command) -> impl Iterator<Item = &Command> {
        command.get_subcommands().filter(|verb| !verb.is_hide_set())
    }

    fn visible_args(verb: &Command) -> impl Iterator<Item = &Arg> {
        verb.get_arguments().filter(|arg| !arg.is_hide_set())
    }

    /// Returns the visible verbs at all levels.
    fn all_verbs(command: &Command) -> Vec<&Command> {
        let mut all = Vec::new();
        for verb in visible_verbs(command) {
            all.push(verb);
            all.extend(all_verbs(verb));
        }
        all
    }

    #[test]
    fn every_verb_has_one_line_under_one_heading() {
        let command = command();
        let overview = overview(&command);
        for verb in visible_verbs(&command) {
            let name = verb.get_name();
            let entries = HEADINGS.iter().flat_map(|(_, entries)| *entries);
            let headings = entries.filter(|entry| entry.name() == name).count();
            assert_eq!(headings, 1, "{name} must be under one of HEADINGS");
            let line = format!("  {name:VERB_COLUMNS$}  {}", about(verb));
            assert!(overview.lines().any(|it| it == line), "too long for one line: {line}");
        }
    }

    #[test]
    fn the_overview_names_every_flag_within_80_columns() {
        let command = command();
        let overview = overview(&command);
        assert!(overview.lines().all(|line| line.chars().count() <= 80), "{overview}");
        for flag in command.get_arguments() {
            let long = flag.get_long().unwrap();
            assert!(overview.contains(&format!(" --{long} ")), "{long}");
        }
        assert!(overview.contains("\n      --data DIR     Data folder"), "{overview}");
        assert!(overview.contains("\n  -v, --verbose      Print"), "{overview}");
    }

    #[test]
    fn the_overview_omits_verbs_and_headings_that_a_build_lacks() {
        let command = Command::new("synod").subcommand(Command::new("up").about("Start a node"));
        let overview = overview(&command);
        assert!(overview.contains("\nRun agents:\n  up           Start a node\n\nGlobal"));
        assert!(!overview.contains("tunnel") && !overview.contains("Connect"), "{overview}");
    }

    #[test]
    fn every_verb_and_argument_is_described() {
        let command = command();
        for verb in all_verbs(&command) {
            assert!(verb.get_about().is_some(), "{}", verb.get_name());
            for arg in visible_args(verb) {
                assert!(arg.get_help().is_some(), "{} {}", verb.get_name(), arg.get_id());
            }
        }
    }

    #[test]
    fn no_short_help_has_much_more_than_a_dozen_flags() {
        let command = command();
        for verb in all_verbs(&command) {
            let flags = visible_args(verb).filter(|arg| !arg.is_positional());
            let shown = flags.filter(|flag| !flag.is_hide_short_help_set()).count();
            assert!(shown <= 14, "-h of {} shows {shown} flags", verb.get_name());
        }
    }
}
