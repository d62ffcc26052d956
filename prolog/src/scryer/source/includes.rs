//! `:- include(File).`: the text of another file takes the place of the directive. The machine's loader only knows whole
//! files, and keeps the clauses of a predicate from one of them.

use super::clauses::clauses;
use crate::source::{code, layout};

/// The text of a file with those that it includes.
#[derive(Debug, Default)]
pub(crate) struct Spliced {
    pub(crate) text: String,
    pub(crate) origins: Origins,
}

/// Which file each part of a text is from.
#[derive(Debug, Default)]
pub(crate) struct Origins(Vec<Origin>);

#[derive(Debug)]
struct Origin {
    /// The line of the whole text at which the part begins, and that of its file. Both count from 1.
    from: u32,
    line: u32,
    file: String,
}

impl Origins {
    /// Returns the file and the line in it of a line of the whole text. None if nothing is included.
    pub(crate) fn of(&self, line: u32) -> Option<(String, u32)> {
        let origin = self.0.iter().rfind(|origin| origin.from <= line)?;
        Some((origin.file.clone(), origin.line + line - origin.from))
    }
}

/// `read` takes a file and a name in it, and returns the path and the text of the file that is meant.
///
/// A directive stays if its file cannot be read, is a module, or includes itself. The check pass deals with these.
pub(crate) fn spliced(
    file: &str,
    text: String,
    read: &mut impl FnMut(&str, &str) -> Option<(String, String)>,
) -> Spliced {
    if !text.contains("include") {
        return Spliced { text, origins: Origins::default() };
    }
    let mut whole = Splicer { spliced: Spliced::default(), lines: 0, open: Vec::new() };
    whole.add(file, &text, read);
    whole.spliced
}

struct Splicer {
    spliced: Spliced,
    /// The lines so far.
    lines: u32,
    /// The files that have not been added to their ends.
    open: Vec<String>,
}

impl Splicer {
    fn add(
        &mut self,
        file: &str,
        text: &str,
        read: &mut impl FnMut(&str, &str) -> Option<(String, String)>,
    ) {
        self.open.push(file.to_owned());
        self.continue_at(file, 1);
        let mut line = 1;
        for clause in clauses(text) {
            line += line_breaks(clause);
            let other = directive(clause, "include").and_then(|name| read(file, &name));
            match other.filter(|(path, text)| !self.open.contains(path) && !is_module(text)) {
                Some((path, text)) => {
                    self.push(layout(clause));
                    self.add(&path, &text, read);
                    self.continue_at(file, line);
                }
                None => self.push(clause),
            }
        }
        self.open.pop();
    }

    fn push(&mut self, text: &str) {
        self.spliced.text.push_str(text);
        self.lines += line_breaks(text);
    }

    /// Each part begins a line, since places are told by lines.
    fn continue_at(&mut self, file: &str, line: u32) {
        if !self.spliced.text.is_empty() && !self.spliced.text.ends_with('\n') {
            self.push("\n");
        }
        self.spliced.origins.0.push(Origin { from: self.lines + 1, line, file: file.to_owned() });
    }
}

fn line_breaks(text: &str) -> u32 {
    text.matches('\n').count().try_into().unwrap_or(u32::MAX)
}

/// Returns the arguments of a clause `:- NAME(…).`, without quotes around them.
fn directive(clause: &str, name: &str) -> Option<String> {
    let mut code = code(clause);
    let rest: String = code.by_ref().take(4).eq([":", "-", name, "("]).then(|| code.collect())?;
    Some(rest.strip_suffix(").")?.trim_matches(['\'', '"']).to_owned())
}

fn is_module(text: &str) -> bool {
    clauses(text).any(|clause| directive(clause, "module").is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_is_known_by_its_file() {
        let mut read = |_: &str, name: &str| {
            let text = match name {
                "b" => "b1.\n:- include('empty').\n:- include(a).\nb4. % no end",
                "a" | "empty" => "",
                "module" => ":- module(m, []).\n",
                _ => return None,
            };
            Some((name.to_owned(), text.to_owned()))
        };
        let stays = ":- include(module).\n:- include(none).\n/*\n:- include(b).\n*/\n";
        let whole = spliced("a", format!("a1.\n:- include(b). % why\r\n{stays}"), &mut read);
        let b = "b1.\n\n:- include(a).\nb4. % no end\n";
        assert_eq!(whole.text, format!("a1.\n{b} % why\r\n{stays}"));
        assert_eq!(origins(&whole, 7), ["a1", "b1", "b2", "b3", "b4", "a2", "a3"]);

        let whole = spliced("a", "a1. :- include(\n  b). a2.".into(), &mut read);
        assert_eq!(whole.text, format!("a1. \n{b} a2."));
        assert_eq!(origins(&whole, 6), ["a1", "b1", "b2", "b3", "b4", "a2"]);
    }

    fn origins(whole: &Spliced, lines: u32) -> Vec<String> {
        let origins = (1..=lines).map(|line| whole.origins.of(line).unwrap());
        origins.map(|(file, line)| format!("{file}{line}")).collect()
    }
}
