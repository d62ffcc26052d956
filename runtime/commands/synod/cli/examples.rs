//! Puts the examples of the verbs into their `--help` and their manual pages.

use clap::Command;
use synod_cli::Verb;

/// Returns the paths of these verbs and of those below them, each with its examples.
fn examples(
    verbs: &[&'static Verb],
) -> impl Iterator<Item = &'static (&'static str, &'static [&'static str])> {
    verbs.iter().flat_map(|verb| verb.examples)
}

/// Adds the examples to the help of each verb.
pub(super) fn with_examples(command: Command, verbs: &[&'static Verb]) -> Command {
    add_examples(command, "", verbs)
}

fn add_examples(command: Command, path: &str, verbs: &[&'static Verb]) -> Command {
    let names: Vec<String> =
        command.get_subcommands().map(|verb| verb.get_name().to_owned()).collect();
    let command = names.iter().fold(command, |command, name| {
        let path = if path.is_empty() { name.clone() } else { format!("{path} {name}") };
        command.mut_subcommand(name, |verb| add_examples(verb, &path, verbs))
    });
    let Some((_, examples)) = examples(verbs).find(|(verb, _)| *verb == path) else {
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
        let all = crate::cli::verbs::all();
        let mut found = Vec::new();
        verbs(&command(), "", &mut found);
        for verb in &found {
            let known = examples(&all).find(|(known, _)| known == verb);
            let (_, examples) = known.unwrap_or_else(|| panic!("{verb} has no example"));
            assert!(!examples.is_empty(), "{verb}");
        }
        for (verb, examples) in examples(&all) {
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
