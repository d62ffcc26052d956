//! The commands of the toplevel, which begin with a colon.

/// The text of `:help`.
pub(super) const HELP: &str = "\
GOAL.               solve it; a goal may go over several lines, up to its full stop
  ; or space        the next answer
  . or return       no further answer
  a                 all answers
  f                 the next five answers
:as_of INDEX        answer on the facts as of an index, until :as_of now
:watch NAME/ARITY   print the changes of a replicated predicate as they come
:unwatch NAME/ARITY no longer
:letters            events put aside, which end its engine or pass a limit
:agents             the agents of the node
:help               this
[user], [FILE]      add clauses or a file, if the toplevel has a program of its own
halt                leave
Tab completes the names of predicates. Ctrl-C stops a goal, Ctrl-D leaves.";

/// The names of the commands, for completion.
pub(super) const NAMES: [&str; 6] =
    [":agents", ":as_of", ":help", ":letters", ":unwatch", ":watch"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Command {
    /// An index, or `None` for the current state.
    AsOf(Option<u64>),
    /// A predicate as `Name/Arity`.
    Watch(String),
    /// A predicate as `Name/Arity`.
    Unwatch(String),
    Letters,
    Agents,
    Help,
}

/// Whether a line is a command. No goal begins with a colon and a letter.
pub(super) fn is_command(line: &str) -> bool {
    let name = line.trim_start().strip_prefix(':');
    name.is_some_and(|name| name.starts_with(|c: char| c.is_ascii_alphabetic()))
}

/// Parses a command. A full stop at its end is ignored.
pub(super) fn parse(line: &str) -> Result<Command, String> {
    let line = line.trim().trim_end_matches('.').trim_end();
    let mut words = line.split_whitespace();
    let (name, argument) = (words.next().unwrap_or_default(), words.next());
    if let Some(more) = words.next() {
        return Err(format!("{name}: unexpected argument `{more}`; see :help"));
    }
    match (name, argument) {
        (":as_of", Some("now")) => Ok(Command::AsOf(None)),
        (":as_of", Some(index)) => match index.parse() {
            Ok(index) => Ok(Command::AsOf(Some(index))),
            Err(_) => Err(format!("`{index}` is not an index: use :as_of 17, or :as_of now")),
        },
        (":as_of", None) => Err("say which index: :as_of 17, or :as_of now".to_owned()),
        (":watch" | ":unwatch", None) => {
            Err(format!("{name} needs a predicate, as in {name} account/2"))
        }
        (":watch" | ":unwatch", Some(predicate)) => {
            let arity = predicate.rsplit_once('/').map(|(_, arity)| arity.parse::<u32>());
            match arity {
                Some(Ok(_)) if name == ":watch" => Ok(Command::Watch(predicate.to_owned())),
                Some(Ok(_)) => Ok(Command::Unwatch(predicate.to_owned())),
                _ => Err(format!("`{predicate}` is not a predicate: use {name} account/2")),
            }
        }
        (":letters", None) => Ok(Command::Letters),
        (":agents", None) => Ok(Command::Agents),
        (":help", None) => Ok(Command::Help),
        (name, Some(_)) if NAMES.contains(&name) => Err(format!("{name} takes no argument")),
        (name, _) => Err(format!("there is no command {name}; see :help")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_parsed_and_others_rejected() {
        assert_eq!(parse(" :as_of 17."), Ok(Command::AsOf(Some(17))));
        assert_eq!(parse(":as_of now"), Ok(Command::AsOf(None)));
        assert_eq!(parse(":watch account/2"), Ok(Command::Watch("account/2".into())));
        assert_eq!(parse(":help"), Ok(Command::Help));
        for wrong in [":as_of", ":as_of x", ":watch account", ":help me", ":fly", ":as_of 1 2"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
        assert!(is_command(":watch a/1") && !is_command(":- true.") && !is_command("a:b."));
        assert!(NAMES.iter().all(|name| HELP.contains(name)));
    }
}
