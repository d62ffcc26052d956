//! The names of a program's files in messages.
//!
//! Engines load deployed programs, published modules and the programs of `synod run --on` from copies in the agent's
//! folder. Users know only the originals, whose paths from the program's folder the copies have below these folders:
//!
//! ```text
//! DATA/agents/AGENT/deployed/HASH/
//! DATA/agents/AGENT/modules/HASH/
//! DATA/agents/AGENT/versions/HASH/   if AGENT is the rebuild of a deployed agent
//! DATA/agents/AGENT/placed/          or placed/AGENT/, if the program has several files
//! ```
//!
//! The folders are recognized by their form, since an engine may spell the path of the data folder differently.

const AGENTS: &str = "/agents";
/// Digits of the shortest hash that names a folder.
const MIN_HASH_DIGITS: usize = 16;
/// What a path can follow in a message, besides white space.
const BEFORE_PATH: &str = "'\"`([,";

/// Returns a path or a message with the name of the original in place of each copy's path.
pub fn as_original(text: &str) -> String {
    let (mut done, mut rest) = (String::new(), text);
    while let Some((before, after)) = split_at_folder(rest) {
        done.push_str(before);
        rest = after;
    }
    done + rest
}

/// Returns the text before and after the first folder of copies.
fn split_at_folder(text: &str) -> Option<(&str, &str)> {
    let copy = |(at, _): (usize, &str)| Some((at, after_folder(&text[at + AGENTS.len()..])?));
    let (at, after) = text.match_indices(AGENTS).find_map(copy)?;
    let mut starts = text[..=at].rmatch_indices('/').map(|(slash, _)| &text[..slash]);
    let is_separator = |c: char| c.is_whitespace() || BEFORE_PATH.contains(c);
    let before = starts.find(|before| before.chars().next_back().is_none_or(is_separator))?;
    Some((before, after))
}

/// Returns what follows the folder of copies in a text that begins with `/AGENT/`.
fn after_folder(text: &str) -> Option<&str> {
    let (agent, rest) = text.strip_prefix('/')?.split_once('/')?;
    let (kind, rest) = rest.split_once('/')?;
    if kind == "placed" {
        return Some(rest.strip_prefix(agent).and_then(|it| it.strip_prefix('/')).unwrap_or(rest));
    }
    let (hash, rest) = rest.split_once('/')?;
    let is_hash = hash.len() >= MIN_HASH_DIGITS && hash.bytes().all(|it| it.is_ascii_hexdigit());
    (matches!(kind, "deployed" | "modules" | "versions") && is_hash).then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_has_the_name_of_its_original() {
        for (text, wanted) in [
            ("/my data/agents/a/deployed/0123456789abcdef/lib/b.pl", "lib/b.pl"),
            ("/agents/agents/a/modules/0123456789abcdef/m.pl", "m.pl"),
            ("/d/agents/a/placed/a.pl", "a.pl"),
            ("/d/agents/a/placed/a/b.pl", "b.pl"),
            (
                "p/1 in /d/agents/a/placed/a.pl:3, file('/d/agents/a/placed/a.pl') and /e/b.pl",
                "p/1 in a.pl:3, file('a.pl') and /e/b.pl",
            ),
        ] {
            assert_eq!(as_original(text), wanted);
        }
    }

    #[test]
    fn other_paths_stay() {
        for text in ["", "/agents", "/home/agents/a/modules/prices/m.pl", "/d/agents/a/log"] {
            assert_eq!(as_original(text), text);
        }
    }
}
