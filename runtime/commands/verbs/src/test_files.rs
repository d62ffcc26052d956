//! Where the tests of a program are, and how both are loaded together.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// The name of the agent whose program is tested.
pub const AGENT: &str = "test";

/// Returns the path of the file with a program's tests.
pub fn tests_beside(file: &Path) -> PathBuf {
    let name = file.file_stem().unwrap_or_default().to_string_lossy();
    file.with_file_name(format!("{name}_test.pl"))
}

/// Returns the program that a file `NAME_test.pl` has the tests of.
pub fn tested_by(file: &Path) -> Option<PathBuf> {
    let name = file.file_stem()?.to_str()?.strip_suffix("_test")?;
    Some(file.with_file_name(format!("{name}.pl"))).filter(|program| program.is_file())
}

/// Returns the text of a program that loads both. It handles no triggers itself, because it has no clause of on/1.
pub fn program_text(file: &Path) -> String {
    let mut text =
        String::from(":- use_module(library(synod)).\n:- use_module(library(synod_test)).\n");
    let tests = tests_beside(file);
    for path in [file, &tests].into_iter().filter(|path| path.is_file()) {
        let path = path.to_string_lossy().replace('\\', "\\\\").replace('\'', "\\'");
        let _ = writeln!(text, ":- ensure_loaded('{path}').");
    }
    text
}
