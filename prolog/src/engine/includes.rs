//! `:- include(File).`: the text of another file takes the place of the directive. The machine's loader only knows whole
//! files, and keeps the clauses of a predicate from one of them.

/// The text of a file with those that it includes.
#[derive(Debug, Default)]
pub(super) struct Spliced {
    pub(super) text: String,
    pub(super) origins: Origins,
}

/// Which file each part of a text is from.
#[derive(Debug, Default)]
pub(super) struct Origins(Vec<Origin>);

#[derive(Debug)]
struct Origin {
    /// The line of the whole text at which the part begins, and that of its file. Both count from 1.
    from: u32,
    line: u32,
    file: String,
}

impl Origins {
    /// Returns the file and the line in it of a line of the whole text. None if nothing is included.
    pub(super) fn of(&self, line: u32) -> Option<(String, u32)> {
        let origin = self.0.iter().rfind(|origin| origin.from <= line)?;
        Some((origin.file.clone(), origin.line + line - origin.from))
    }
}

/// `read` takes a file and a name in it, and returns the path and the text of the file that is meant.
///
/// A directive stays if its file cannot be read, is a module, or includes itself. The check pass deals with these.
pub(super) fn spliced(
    file: &str,
    text: String,
    read: &impl Fn(&str, &str) -> Option<(String, String)>,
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
        read: &impl Fn(&str, &str) -> Option<(String, String)>,
    ) {
        self.open.push(file.to_owned());
        self.continue_at(file, 1);
        let mut is_comment = false;
        for (next, line) in (2..).zip(text.split_inclusive('\n')) {
            let other = included(line).filter(|_| !is_comment).and_then(|name| read(file, name));
            match other.filter(|(path, text)| !self.open.contains(path) && !is_module(text)) {
                Some((path, text)) => {
                    self.add(&path, &text, read);
                    if !text.is_empty() && !self.spliced.text.ends_with('\n') {
                        self.spliced.text.push('\n');
                    }
                    self.continue_at(file, next);
                }
                None => {
                    self.spliced.text.push_str(line);
                    self.lines += 1;
                }
            }
            is_comment =
                (is_comment || line.trim_start().starts_with("/*")) && !line.contains("*/");
        }
        self.open.pop();
    }

    fn continue_at(&mut self, file: &str, line: u32) {
        self.spliced.origins.0.push(Origin { from: self.lines + 1, line, file: file.to_owned() });
    }
}

/// Returns what follows `:- NAME(` in a line.
fn directive<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    line.trim_start().strip_prefix(":-")?.trim_start().strip_prefix(name)?.strip_prefix('(')
}

fn is_module(text: &str) -> bool {
    text.lines().any(|line| directive(line, "module").is_some())
}

/// Returns the name of the file that a line includes, if it does nothing else.
fn included(line: &str) -> Option<&str> {
    let (name, rest) = directive(line, "include")?.split_once(").")?;
    let is_alone = rest.trim().is_empty() || rest.trim_start().starts_with('%');
    is_alone.then(|| name.trim().trim_matches(['\'', '"']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_is_known_by_its_file() {
        let read = |_: &str, name: &str| {
            let text = match name {
                "b" => "b1.\n:- include('empty').\n:- include(a).\nb4. % no end",
                "a" | "empty" => "",
                "module" => ":- module(m, []).\n",
                _ => return None,
            };
            Some((name.to_owned(), text.to_owned()))
        };
        let stays = ":- include(module).\n:- include(none).\n/*\n:- include(b).\n*/\n";
        let whole = spliced("a", format!("a1.\n:- include(b). % why\r\n{stays}"), &read);
        assert_eq!(whole.text, format!("a1.\nb1.\n:- include(a).\nb4. % no end\n{stays}"));
        let origins = (1..=5).map(|line| whole.origins.of(line).unwrap());
        let origins: Vec<_> = origins.map(|(file, line)| format!("{file}{line}")).collect();
        assert_eq!(origins, ["a1", "b1", "b3", "b4", "a3"]);
    }
}
