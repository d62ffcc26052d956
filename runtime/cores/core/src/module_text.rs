//! A module of several files as one text, which is published and replaced as a whole: the main file, and the others behind
//! it as comments.

/// The line behind the main file.
const FILES: &str = "%%% The files that this module loads:";
/// What the name of a file follows.
const FILE: &str = "%%% ";
/// What begins each line of a file.
const LINE: &str = "%|";

/// Returns the text of a module with these further files, each with its name.
pub fn join(main: &str, files: &[(String, String)]) -> String {
    let mut text = main.to_owned();
    if files.is_empty() {
        return text;
    }
    text.push('\n');
    text.push_str(FILES);
    text.push('\n');
    for (name, file) in files {
        text.push_str(&format!("{FILE}{name}\n"));
        for line in file.split('\n') {
            text.push_str(&format!("{LINE}{line}\n"));
        }
    }
    text
}

/// Returns the main file of a module, and the others with their names. A name is that of a file in the module's folder.
pub fn split(text: &str) -> (&str, Vec<(&str, String)>) {
    let marker = format!("\n{FILES}\n");
    let Some(at) = text.rfind(&marker) else { return (text, Vec::new()) };
    let mut files: Vec<(&str, String)> = Vec::new();
    let behind = &text[at + marker.len()..];
    for line in behind.strip_suffix('\n').unwrap_or(behind).split('\n') {
        if let Some(line) = line.strip_prefix(LINE) {
            let Some((_, file)) = files.last_mut() else { return (text, Vec::new()) };
            file.push_str(line);
            file.push('\n');
        } else {
            match line.strip_prefix(FILE) {
                Some(name) if is_path(name) => files.push((name, String::new())),
                _ => return (text, Vec::new()),
            }
        }
    }
    for (_, file) in &mut files {
        // That of the last line was not in the file.
        file.pop();
    }
    (&text[..at], files)
}

/// Whether a name is that of a file which can be in a module's folder.
pub fn is_file_name(name: &str) -> bool {
    let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.');
    !name.is_empty() && !name.starts_with('.') && name.chars().all(is_plain)
}

/// Whether a path leads to such a file, in that folder or below. It may have spaces.
pub fn is_path(path: &str) -> bool {
    path.split('/').all(|name| is_file_name(&name.replace(' ', "_")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn files_come_back_as_they_were() {
        let file = |name: &str, text: &str| (name.to_owned(), text.to_owned());
        let files = [file("b.pl", "b(1).\n\n% x"), file("c.pl", ""), file("d.pl", "%|d\r\n")];
        let text = join(":- use_module(b).\n", &files);
        let (main, found) = split(&text);
        assert_eq!(main, ":- use_module(b).\n");
        assert!(found.iter().map(|(name, text)| file(name, text)).eq(files));
        assert_eq!(join("a.", &[]), "a.");
    }

    #[test]
    fn other_texts_have_one_file() {
        for text in ["a.\n", "", "a.\n%%% The files that this module loads:\n%%% ../b\n%|x\n"] {
            assert_eq!(split(text), (text, Vec::new()));
        }
    }

    proptest! {
        #[test]
        fn any_files_come_back(
            main: String,
            files in proptest::collection::vec(("[a-z_]{1,9}[.]pl", any::<String>()), 0..4),
        ) {
            let text = join(&main, &files);
            let (found_main, found) = split(&text);
            if !files.is_empty() {
                prop_assert_eq!(found_main, main);
                let found: Vec<_> = found.into_iter().map(|(name, file)| (name.to_owned(), file)).collect();
                prop_assert_eq!(found, files);
            }
        }
    }
}
