//! The files that a program loads, found in its text without running it.

use super::program_text;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use synod_api::{Code, ErrorBody, error};
use synod_core::module_text;

/// Further files are ignored.
const MAX_FILES: usize = 256;
/// The part of each file that is searched.
const MAX_BYTES: usize = 1 << 20;
/// Directives that load a file.
const LOADERS: [&str; 4] = ["use_module(", "ensure_loaded(", "consult(", "include("];

/// Returns the program and all files that are loaded by path, directly or not. Calls in comments count too. Paths that
/// the program computes are not found.
pub fn find(program: &Path) -> BTreeSet<PathBuf> {
    let mut found = BTreeSet::from([program.to_owned()]);
    let mut left = vec![program.to_owned()];
    while let Some(file) = left.pop() {
        let Ok(text) = std::fs::read(&file) else { continue };
        let bytes = &text[..text.len().min(MAX_BYTES)];
        let text =
            synod_prolog::decoded_source(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes));
        let folder = file.parent().unwrap_or(Path::new("."));
        for name in loaded(&text) {
            let candidates = [folder.join(&name), folder.join(format!("{name}.pl"))];
            let path = candidates.into_iter().find(|path| path.is_file());
            if let Some(path) = path.filter(|_| found.len() < MAX_FILES)
                && found.insert(path.clone())
            {
                left.push(path);
            }
        }
    }
    found
}

/// Returns the files of [`find`], and the paths at which a new file would be loaded too.
pub fn wanted(program: &Path) -> BTreeSet<PathBuf> {
    let mut all = find(program);
    for file in all.clone() {
        let (Ok(text), Some(folder)) = (program_text(&file), file.parent()) else { continue };
        let names = loaded(&text).into_iter().chain(module_names(&text)).take(MAX_FILES);
        let paths = names.flat_map(|name| [folder.join(&name), folder.join(format!("{name}.pl"))]);
        all.extend(paths.filter(|path| !path.exists()));
    }
    all
}

/// Returns the modules of the space that programs use and that are in a folder as `NAME.pl`, each after those that it
/// uses itself.
pub fn modules_in(folder: &Path, programs: &[&Path]) -> Vec<(String, PathBuf)> {
    let (mut seen, mut found) = (BTreeSet::new(), Vec::new());
    programs.iter().for_each(|program| add_modules(folder, program, &mut seen, &mut found));
    found
}

fn add_modules(
    folder: &Path,
    program: &Path,
    seen: &mut BTreeSet<String>,
    found: &mut Vec<(String, PathBuf)>,
) {
    let texts = find(program).into_iter().filter_map(|file| program_text(&file).ok());
    for name in texts.flat_map(|text| module_names(&text)) {
        let path = folder.join(format!("{name}.pl"));
        if path.is_file() && seen.len() < MAX_FILES && seen.insert(name.clone()) {
            add_modules(folder, &path, seen, found);
            found.push((name, path));
        }
    }
}

/// Returns the names in `net(Name)` in the loading directives of a text, without their versions.
fn module_names(text: &str) -> Vec<String> {
    let names = arguments(text).filter_map(|argument| path(argument.strip_prefix("net(")?));
    names.map(|name| name.split('@').next().unwrap_or_default().to_owned()).collect()
}

/// Returns the text of a program with the files that it loads from its own folder, as one text for another node.
pub fn bundle(program: &Path) -> Result<String, ErrorBody> {
    let read = |path: &Path| program_text(path).map_err(|e| e.body());
    let mut files = Vec::new();
    for path in find(program) {
        if path == program {
            continue;
        }
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
        let name = name.filter(|name| module_text::is_file_name(name));
        let Some(name) = name.filter(|_| path.parent() == program.parent()) else {
            let why = "only files in the program's own folder can be sent to another node";
            return Err(error(Code::BadRequest, format!("{}: {why}", path.display())));
        };
        files.push((name, read(&path)?));
    }
    Ok(module_text::join(&read(program)?, &files))
}

/// Returns the texts of a program, of the files that it loads and of further ones, by their paths from its folder.
pub fn files(program: &Path, further: &[PathBuf]) -> Result<BTreeMap<String, String>, ErrorBody> {
    // Links to files are not resolved: the program loads them by these names.
    let folder = |file: &Path| std::path::absolute(file).ok()?.parent()?.canonicalize().ok();
    let name = |file: &Path| {
        Some(
            folder(file)?
                .strip_prefix(folder(program)?)
                .ok()?
                .join(file.file_name()?)
                .to_str()?
                .to_owned(),
        )
    };
    let entry = |file: &PathBuf| {
        let text = program_text(file).map_err(|e| e.body())?;
        let outside = || {
            format!(
                "{}: only files in the program's folder or its subfolders can be deployed",
                file.display()
            )
        };
        Ok((name(file).ok_or_else(|| error(Code::BadRequest, outside()))?, text))
    };
    find(program).iter().chain(further).map(entry).collect()
}

/// Returns the paths in the loading directives of a text: atoms and strings, not `library(Name)`.
fn loaded(text: &str) -> Vec<String> {
    arguments(text).filter_map(path).collect()
}

/// Returns the rest of a text from the argument of each loading directive on.
fn arguments(text: &str) -> impl Iterator<Item = &str> {
    LOADERS.iter().flat_map(|loader| {
        text.match_indices(loader).map(|(at, call)| text[at + call.len()..].trim_start())
    })
}

fn path(argument: &str) -> Option<String> {
    let quote = argument.chars().next().filter(|c| matches!(c, '\'' | '"'));
    if let Some(quote) = quote {
        return argument[1..].split_once(quote).map(|(path, _)| path.to_owned());
    }
    let is_path = |c: char| c.is_alphanumeric() || matches!(c, '_' | '/' | '.');
    let end = argument.find(|c| !is_path(c))?;
    let (path, rest) = argument.split_at(end);
    let is_call = rest.starts_with('(');
    (!path.is_empty() && !is_call).then(|| path.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_found_by_what_loads_them_and_libraries_are_not() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            let path = folder.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(&path, text).unwrap();
            path
        };
        let main = write(
            "main.pl",
            ":- use_module(library(lists)).\n:- use_module(rules, [p/1]).\n\
             :- use_module('sub/deep').\n:- include(\"facts.pl\").\n:- consult(gone).\n:- use_module(X).\n",
        );
        let all = [
            main.clone(),
            write("rules.pl", ":- use_module(main).\n"),
            write("sub/deep.pl", ":- ensure_loaded(deeper)."),
            write("sub/deeper.pl", ""),
            write("facts.pl", "use_module("),
        ];
        write("other.pl", "");
        let utf_16 = "\u{feff}:- ensure_loaded(deeper).".encode_utf16().flat_map(u16::to_le_bytes);
        std::fs::write(&all[2], utf_16.collect::<Vec<_>>()).unwrap();
        assert_eq!(find(&main), all.into_iter().collect());
    }
}
