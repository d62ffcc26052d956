//! The rules for the Prolog modules in `prolog/lib`.

use super::source::{File, text_files, words};
use super::{assert_none, modules};
use crate::{root, support};
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

const LIB: &str = "prolog/lib/";

/// Returns the module of a file. The files of a folder `synod` or `workflow`, and those of `scryer/swi`, are one.
fn module_of(path: &str) -> Option<&str> {
    let mut names = path.strip_prefix(LIB)?.strip_suffix(".pl")?.rsplit('/');
    let stem = if path.contains("lib/workflow/") { Some("synod_workflow") } else { names.next() };
    names.next().filter(|folder| *folder == "synod" || path.contains("scryer/swi/")).or(stem)
}

/// Returns the names that a text imports or has before a colon, also in goals that it only builds. An optional library is
/// named apart from the goal, by `'$module_call'` or as `Module`.
fn named(text: &str) -> BTreeSet<&str> {
    let code = text.strip_prefix("/**").map_or(text, |rest| rest.split_once("*/").unwrap().1);
    let mut names = BTreeSet::new();
    for line in code.lines().filter_map(|line| line.split("% ").next()) {
        let before_colons = line
            .match_indices(':')
            .filter(|(at, _)| !line[*at..].starts_with("://"))
            .map(|(at, _)| &line[..at]);
        let behind = [
            line.strip_prefix(":- use_module(library("),
            line.split("'$module_call'(").nth(1),
            line.split("Module = ").nth(1),
        ];
        names.extend(behind.into_iter().flatten().filter_map(|rest| words(rest).next()));
        names.extend(
            before_colons.filter_map(|text| words(text).last().filter(|it| text.ends_with(it))),
        );
    }
    names
}

fn uses(files: &[File]) -> BTreeMap<&str, BTreeSet<&str>> {
    let mut uses: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (module, file) in files.iter().filter_map(|file| Some((module_of(&file.path)?, file))) {
        let others = named(&file.text).into_iter().filter(|name| *name != module);
        uses.entry(module).or_default().extend(others);
    }
    uses
}

#[test]
fn no_modules_use_each_other_in_a_circle() {
    for other in ["lib/swi/", "lib/scryer/"] {
        let mut files = text_files();
        files.retain(|file| !file.path.contains(other));
        let uses = uses(&files);
        assert!(uses["synod_engine"].is_superset(&["synod_host", "synod_program"].into()));
        assert_eq!(uses["synod_engine"].contains("swi"), other == "lib/swi/");
        let found: Vec<_> =
            modules::reaching_themselves(&uses).map(|it| (*it).to_owned()).collect();
        assert_none("Prolog modules in circles", &found);
    }
}

#[test]
fn the_portable_libraries_name_only_their_interface() {
    let mut files = text_files();
    files.retain(|file| file.path.contains("lib/synod/") || file.path.ends_with("lib/cbor.pl"));
    let mut names: BTreeSet<_> = uses(&files).into_values().flatten().collect();
    names.retain(|name| name.starts_with(char::is_lowercase));
    assert_eq!(names, ["synod_system"].into());
}

#[test]
fn the_portable_libraries_call_only_iso_prolog_and_their_interface() {
    if !support::installed("swipl") {
        return support::skip(
            "the_portable_libraries_call_only_iso_prolog_and_their_interface",
            "`swipl` is not installed",
        );
    }
    let mut swipl = Command::new("swipl");
    swipl.args(["-f", "none", "../tests/portable/check.pl"]).current_dir(root().join(LIB));
    let output = swipl.output().unwrap();
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success() && said.is_empty(), "{said}");
}
