//! Examples for each verb, shown by `--help` and in manual pages.

use super::registered;
use clap::Command;
use synod_cli::Examples;

const EXAMPLES: Examples = &[
    ("run", &["synod run bank.pl", "synod run --detach --max-time 30s bank.pl"]),
    (
        "deploy",
        &[
            "synod deploy",
            "synod deploy todo.pl --strict",
            "synod deploy shop.pl --with prices.csv",
        ],
    ),
    ("deploy history", &["synod deploy history todo"]),
    ("deploy rollback", &["synod deploy rollback todo", "synod deploy rollback todo 3"]),
    ("deploy remove", &["synod deploy remove todo"]),
    ("dev", &["synod dev", "synod dev shop.pl --reset --user eve"]),
    ("up", &["synod up --detach --node alpha"]),
    (
        "replay",
        &[
            "synod replay --until 40 -q 'account(X, Y)'",
            "synod replay yesterday.cbor --agent bank.pl",
        ],
    ),
    ("rebuild", &["synod rebuild bank new_bank.pl", "synod rebuild bank new_bank.pl --swap"]),
    ("rebuild diff", &["synod rebuild diff bank"]),
    ("rebuild accept", &["synod rebuild accept bank"]),
    ("rebuild back", &["synod rebuild back bank"]),
    ("rebuild drop", &["synod rebuild drop bank"]),
    ("check", &["synod check", "synod check bank.pl --json"]),
    ("test", &["synod test bank.pl", "synod test bank.pl deposit"]),
    ("doctor", &["synod doctor", "synod doctor --fix-network"]),
    ("completions", &["synod completions bash > ~/.local/share/bash-completion/completions/synod"]),
    ("man", &["synod man | man -l -", "synod man ~/.local/share/man/man1"]),
];

/// Returns all examples, with those of registered verbs.
fn examples() -> impl Iterator<Item = &'static (&'static str, &'static [&'static str])> {
    EXAMPLES.iter().chain(synod_verbs::EXAMPLES).chain(registered().flat_map(|verb| verb.examples))
}

/// Adds the examples to the help of each verb.
pub(super) fn with_examples(command: Command) -> Command {
    add_examples(command, "")
}

fn add_examples(command: Command, path: &str) -> Command {
    let names: Vec<String> =
        command.get_subcommands().map(|verb| verb.get_name().to_owned()).collect();
    let command = names.iter().fold(command, |command, name| {
        let path = if path.is_empty() { name.clone() } else { format!("{path} {name}") };
        command.mut_subcommand(name, |verb| add_examples(verb, &path))
    });
    let Some((_, examples)) = examples().find(|(verb, _)| *verb == path) else {
        return command;
    };
    let title = if examples.len() > 1 { "Examples" } else { "Example" };
    let lines: Vec<String> = examples.iter().map(|example| format!("  {example}")).collect();
    let before = command.get_after_help().map(|help| format!("{help}\n\n")).unwrap_or_default();
    command.after_help(format!("{before}{title}:\n{}", lines.join("\n")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::command;

    #[test]
    fn every_verb_has_examples_that_parse() {
        fn verbs(command: &Command, path: &str, found: &mut Vec<String>) {
            for verb in command.get_subcommands().filter(|verb| !verb.is_hide_set()) {
                let path = format!("{path} {}", verb.get_name()).trim().to_owned();
                if verb.has_subcommands() {
                    verbs(verb, &path, found);
                }
                if !verb.has_subcommands() || verb.get_positionals().next().is_some() {
                    found.push(path);
                }
            }
        }
        let mut found = Vec::new();
        verbs(&command(), "", &mut found);
        for verb in &found {
            let known = examples().find(|(known, _)| known == verb);
            let (_, examples) = known.unwrap_or_else(|| panic!("{verb} has no example"));
            assert!(!examples.is_empty(), "{verb}");
        }
        for (verb, examples) in examples() {
            assert!(found.contains(&(*verb).to_owned()), "there is no {verb}");
            for example in *examples {
                assert!(example.starts_with(&format!("synod {verb}")), "{example}");
                // Split as by a shell: quotes make one word, and a pipe ends the command.
                let line = example.split([';', '|', '>']).next().unwrap();
                let mut words = Vec::new();
                for (n, part) in line.split('\'').enumerate() {
                    if n % 2 == 1 {
                        words.push(part.to_owned());
                    } else {
                        words.extend(part.split_whitespace().map(str::to_owned));
                    }
                }
                let parsed = command().try_get_matches_from(&words);
                assert!(parsed.is_ok(), "{example}: {}", parsed.unwrap_err());
            }
        }
    }
}
