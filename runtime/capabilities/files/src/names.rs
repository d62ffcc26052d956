//! Which names and paths are accepted. They come from other nodes, become files, and are printed to terminals.

/// The longest name, as most file systems have it.
pub(crate) const MAX_NAME_BYTES: usize = 255;
/// The longest path within a folder.
const MAX_PATH_BYTES: usize = 4095;
/// The most names in a path.
const MAX_DEPTH: usize = 64;

/// Whether a character controls a terminal, changes the direction of text, or is not seen. The joiners that some
/// scripts need are allowed.
fn is_hidden(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{feff}')
        || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}')
}

/// Whether Windows, or a disk that is shared with it, takes a name for a device. With an extension it is a file since
/// Windows 11, and source trees have such names as `aux.c`.
fn is_device(name: &str) -> bool {
    let stem = name.trim_end_matches(['.', ' ']).to_ascii_uppercase();
    let number = stem.strip_prefix("COM").or_else(|| stem.strip_prefix("LPT"));
    matches!(stem.as_str(), "CON" | "PRN" | "AUX" | "NUL")
        || number.is_some_and(|number| matches!(number.as_bytes(), [b'1'..=b'9']))
}

/// Checks the name of one file or folder. The error says what is wrong with it.
pub(crate) fn check_name(name: &str) -> Result<(), &'static str> {
    if name.is_empty() || name.len() > MAX_NAME_BYTES {
        Err("a name must have 1 to 255 bytes")
    } else if name.contains(['/', '\\']) {
        Err("a name must have no slash or backslash")
    } else if name.contains(is_hidden) {
        Err("a name must have no control characters")
    } else if name.chars().all(|c| c == '.' || c == ' ') || is_device(name) {
        Err("this name is reserved")
    } else {
        Ok(())
    }
}

/// Checks a path below a folder.
pub(crate) fn check_path(path: &str) -> Result<(), &'static str> {
    if path.len() > MAX_PATH_BYTES || path.split('/').count() > MAX_DEPTH {
        return Err("a path can have at most 64 names and 4,095 bytes");
    }
    path.split('/').try_for_each(check_name)
}

/// Returns a text of another node in a form that is safe to print.
pub(crate) fn printable(text: &str) -> String {
    text.chars().map(|c| if is_hidden(c) { char::REPLACEMENT_CHARACTER } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::path::{Component, Path};

    #[test]
    fn names_of_any_script_pass_and_dangerous_ones_do_not() {
        for path in ["aux.c", ".profile", "a/b c/отчёт", "报告", "می\u{200c}خواهم", "com10"]
        {
            assert_eq!(check_path(path), Ok(()), "{path}");
        }
        let (long, deep) = ("x".repeat(256), "x/".repeat(64) + "x");
        let ways_out = ["", ".", "..", ".. ", "../../x", "/etc/x", "a//b", "a/", "a\\b"];
        let others = ["a\0", "\x1b[2J", "\u{9b}m", "\u{202e}fdp.exe", "CON", "a/nul. ", "Lpt1"];
        for path in ways_out.into_iter().chain(others).chain([&*long, &*deep]) {
            assert!(check_path(path).is_err(), "{path:?}");
        }
        assert_eq!(printable("a\x1b[2J"), "a\u{fffd}[2J");
    }

    proptest! {
        #[test]
        fn a_path_that_passes_stays_below_its_folder(path in "[./a\\\\ \\x00\\n]{0,8}") {
            if check_path(&path).is_ok() {
                let is_name = |part| matches!(part, Component::Normal(_));
                prop_assert!(Path::new(&path).components().all(is_name));
                prop_assert_eq!(printable(&path), path);
            }
        }
    }
}
