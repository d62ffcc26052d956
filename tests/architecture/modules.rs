//! Which modules of a crate use which, as far as paths that begin with `crate` or `super` tell.

use super::source::File;
use std::collections::{BTreeMap, BTreeSet};

/// A module by the folder of its crate and its path there: `["bridge/src", "node", "dialing"]`.
type Module<'a> = Vec<&'a str>;

/// Returns the modules that use a sibling which, directly or not, uses them. A module counts with all that it contains.
pub(crate) fn in_circles(files: &[File]) -> Vec<String> {
    reaching_themselves(&uses(files)).map(|module| module.join("/")).collect()
}

pub(crate) fn reaching_themselves<M: Ord>(
    uses: &BTreeMap<M, BTreeSet<M>>,
) -> impl Iterator<Item = &M> {
    let is_in_circle = |start: &&M| {
        let (mut reached, mut open) = (BTreeSet::new(), vec![*start]);
        while let Some(module) = open.pop() {
            let used = uses.get(module).into_iter().flatten();
            open.extend(used.filter(|used| reached.insert(*used)));
        }
        reached.contains(start)
    };
    uses.keys().filter(is_in_circle)
}

/// Returns the siblings that each module uses.
fn uses(files: &[File]) -> BTreeMap<Module<'_>, BTreeSet<Module<'_>>> {
    let crates: Vec<&str> =
        files.iter().filter_map(|file| file.path.strip_suffix("/lib.rs")).collect();
    let modules: BTreeMap<Module<'_>, &File> = files
        .iter()
        .filter(|file| !file.is_test())
        .filter_map(|file| Some((module_of(&file.path, &crates)?, file)))
        .collect();
    let mut uses: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (module, file) in &modules {
        for used in paths(file.without_tests(), module) {
            let Some(last) = module.iter().zip(&used).position(|(own, other)| own != other) else {
                continue;
            };
            if modules.contains_key(&used[..=last]) {
                uses.entry(module[..=last].to_vec()).or_default().insert(used[..=last].to_vec());
            }
        }
    }
    uses
}

fn module_of<'a>(path: &'a str, crates: &[&'a str]) -> Option<Module<'a>> {
    let within = |folder: &&'a str| Some((*folder, path.strip_prefix(folder)?.strip_prefix('/')?));
    let (folder, rest) = crates.iter().find_map(within)?;
    let names = rest.trim_end_matches(".rs").split('/');
    Some([folder].into_iter().chain(names.filter(|name| !["mod", "lib"].contains(name))).collect())
}

/// Returns the paths in a module's code that begin with `crate` or `super`, from the crate's folder on.
fn paths<'a>(code: &'a str, module: &Module<'a>) -> Vec<Module<'a>> {
    let mut found = Vec::new();
    let mut rest = code;
    while let Some(at) = rest.find("::") {
        let (before, after) = (&rest[..at], &rest[at + 2..]);
        rest = match before.rsplit(|c| !is_in_name(c)).next() {
            Some("crate") => read_tree(after, module[..1].to_vec(), &mut found),
            Some("super") => read_tree(after, module[..module.len() - 1].to_vec(), &mut found),
            _ => after,
        };
    }
    found
}

/// Reads `a::b` or `a::{b, c::d}` as paths below `path`. Returns the text behind it.
fn read_tree<'a>(text: &'a str, mut path: Module<'a>, found: &mut Vec<Module<'a>>) -> &'a str {
    let text = text.trim_start();
    if let Some(mut rest) = text.strip_prefix('{') {
        loop {
            rest = read_tree(rest, path.clone(), found);
            let end = rest.find([',', '}']).unwrap();
            if rest[end..].starts_with('}') {
                return &rest[end + 1..];
            }
            rest = &rest[end + 1..];
        }
    }
    let (name, rest) = text.split_at(text.find(|c| !is_in_name(c)).unwrap_or(text.len()));
    match name {
        "super" => drop(path.pop()),
        _ => path.push(name),
    }
    match rest.strip_prefix("::") {
        Some(rest) => read_tree(rest, path, found),
        None => {
            found.push(path);
            rest
        }
    }
}

fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_circle_is_seen_through_groups_and_inner_modules() {
        let circles = |last: &str| {
            let files = [
                ("x/lib.rs", "use crate::a::A;"),
                ("x/a.rs", "use crate::{Root, b::{self, B as Other},};"),
                ("x/b/mod.rs", "use crate::b::inner;"),
                ("x/b/inner.rs", "fn f() { super::super::c::g() }"),
                ("x/c.rs", last),
                ("x/d.rs", "use super::a;"),
            ];
            let file = |(path, code): (&str, &str)| File {
                path: path.to_owned(),
                text: String::new(),
                code: code.to_owned(),
            };
            in_circles(&files.map(file))
        };
        assert_eq!(circles("use super::a::A;"), ["x/a", "x/b", "x/c"]);
        assert_eq!(circles("use crate::Root;"), [""; 0]);
    }
}
