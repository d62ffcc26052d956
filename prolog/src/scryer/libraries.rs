//! Which library has a predicate that a program calls and neither defines nor imports.

use crate::library::{AT_BOOT, EXPORTS, ON_DEMAND, SWI};
use crate::source::code;
use crate::terms::arguments::{chars, indicator, indicators, items};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use synod_term::Term;
use synod_term::text::{self, Dialect};

#[derive(Debug)]
struct Library {
    name: &'static str,
    exports: Vec<(String, u32)>,
    /// Whether programs import its predicates by themselves.
    is_automatic: bool,
}

impl Library {
    fn exports(&self, name: &str, arity: u32) -> bool {
        self.exports.iter().any(|(known, of)| known == name && *of == arity)
    }
}

static LIBRARIES: LazyLock<Vec<Library>> = LazyLock::new(|| {
    let mut libraries: Vec<Library> = Vec::new();
    let mut is_automatic = true;
    for line in EXPORTS.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if line.starts_with('[') {
            is_automatic = line == "[automatic]";
            continue;
        }
        let exports = match line.split_once(": ") {
            Some((name, exports)) => {
                libraries.push(Library { name, exports: Vec::new(), is_automatic });
                exports
            }
            // It continues the line above.
            None => line,
        };
        let indicators = exports.split_whitespace().filter_map(|indicator| {
            let (name, arity) = indicator.rsplit_once('/')?;
            Some((name.to_owned(), arity.parse().ok()?))
        });
        if let Some(library) = libraries.last_mut() {
            library.exports.extend(indicators);
        }
    }
    // The last one, since it takes 0.3 s to load.
    let exports = indicators(&export_list(SWI));
    libraries.push(Library { name: "swi", exports, is_automatic: true });
    libraries
});

/// Returns the export list of a module's text.
fn export_list(module: &str) -> Term {
    let clause = module.find(":- module(").and_then(|from| {
        let to = module[from..].find("]).")?;
        module.get(from..from + to + "]).".len())
    });
    match text::read(clause.unwrap_or_default(), Dialect::Scryer) {
        Ok(Term::Compound(_, args)) => match args.as_slice() {
            [Term::Compound(_, args)] => args.get(1).cloned().unwrap_or(Term::EMPTY),
            _ => Term::EMPTY,
        },
        _ => Term::EMPTY,
    }
}

/// Returns a library that has a predicate. A goal that stands only in data is not imported from any by itself.
pub(super) fn having(name: &str, arity: u32) -> Option<&'static str> {
    LIBRARIES.iter().find(|library| library.exports(name, arity)).map(|library| library.name)
}

/// Returns the library to import each predicate from, unless one of the `used` libraries has it.
fn imported_from(
    predicates: Vec<(String, u32)>,
    used: &[String],
) -> BTreeMap<&'static str, Vec<(String, u32)>> {
    let mut imports: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (name, arity) in predicates {
        let mut having = LIBRARIES.iter().filter(|library| library.exports(&name, arity));
        if having.clone().any(|library| used.iter().any(|used| used == library.name)) {
            continue;
        }
        if let Some(library) = having.find(|library| library.is_automatic) {
            imports.entry(library.name).or_default().push((name, arity));
        }
    }
    imports
}

/// Returns the predicates and operators that a library of ours exports.
pub(super) fn exports(library: &Term) -> Term {
    let name = chars(library);
    let found = ON_DEMAND.iter().chain(AT_BOOT).find(|(known, _)| *known == name);
    found.map_or(Term::EMPTY, |(_, text)| export_list(text))
}

/// Returns the predicates that a library of ours or of Scryer's exports.
pub(super) fn exports_of(name: &str) -> Vec<(String, u32)> {
    let listed = LIBRARIES.iter().find(|library| library.name == name);
    listed.map_or_else(|| indicators(&exports(&Term::atom(name))), |it| it.exports.clone())
}

/// Returns the predicates that a program gets without an import, by their libraries.
pub(super) fn automatic() -> BTreeMap<&'static str, Vec<(String, u32)>> {
    let all = LIBRARIES.iter().filter(|it| it.is_automatic).flat_map(|it| &it.exports);
    imported_from(all.cloned().collect(), &[])
}

/// Returns `import(Library, PIs)` for each library from which some of these predicates are to be imported. `used` are
/// the libraries that the program imports as a whole.
pub(super) fn imports(predicates: &Term, used: &Term) -> Term {
    let used: Vec<String> = items(used).iter().map(chars).collect();
    let import = |(library, predicates): (&str, Vec<(String, u32)>)| {
        let predicates = predicates.into_iter().map(indicator).collect();
        Term::structure("import", [Term::atom(library), Term::List(predicates)])
    };
    let imports = imported_from(indicators(predicates), &used);
    Term::List(imports.into_iter().map(import).collect())
}

/// Returns the predicates that are imported by themselves and whose names are words of a text.
pub(super) fn named_in(text: &str) -> Term {
    let is_name = |word: &&str| word.starts_with(char::is_lowercase);
    let names: BTreeSet<&str> = code(text).filter(is_name).collect();
    let automatic = LIBRARIES.iter().filter(|library| library.is_automatic);
    let exports = automatic.flat_map(|library| &library.exports);
    let named = exports.filter(|(name, _)| names.contains(name.as_str()));
    Term::List(named.cloned().map(indicator).collect())
}
