//! Makes `lib/scryer/prepared.txt` from the boot libraries, and checks that the compiler gets the same clauses from both.

use scryer_prolog::{MachineBuilder, OutputStreamConfig, StreamConfig};
use std::cell::RefCell;
use std::rc::Rc;
use synod_prolog::library::AT_BOOT;
use synod_prolog::prepared::{HEADING, first_line};
use synod_term::Term;
use synod_term::text::{self, Dialect, WriteOptions};

crate::tests! {
    the_prepared_libraries_are_current
}

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/lib/scryer/prepared.txt");

fn the_prepared_libraries_are_current() {
    // The first library prepares the others.
    let sources = &AT_BOOT[1..];
    let from_sources = load(sources);
    let texts: Vec<_> = sources.iter().map(|(name, _)| text_of(name, &from_sources)).collect();
    let prepared: Vec<_> = sources.iter().zip(&texts).map(|(it, text)| (it.0, &**text)).collect();
    let compiled = |reports: Vec<Report>| -> Vec<_> {
        let compiled = reports.into_iter().filter(|it| it.kind == "compiled");
        compiled.map(|it| it.line).collect()
    };
    let (wanted, found) = (compiled(from_sources), compiled(load(&prepared)));
    assert!(wanted.len() > 1000, "{}", wanted.len());
    wanted.iter().zip(&found).for_each(|(wanted, found)| assert_eq!(wanted, found));
    assert_eq!(wanted.len(), found.len());
    let sections = prepared.iter().map(|(name, text)| format!("{HEADING}{name}\n{text}"));
    let file = first_line() + &sections.collect::<String>();
    if std::env::var_os("SYNOD_WRITE_DOCS").is_some() {
        std::fs::write(PATH, &file).unwrap();
    }
    assert!(
        std::fs::read_to_string(PATH).unwrap() == file,
        "{PATH} is stale: SYNOD_WRITE_DOCS=1 tests/run prepared::"
    );
}

/// What `prepared.pl` says of a term.
struct Report {
    /// `source` or `prepared` for what belongs in the file, and `compiled` for what the compiler gets.
    kind: String,
    library: String,
    /// Its place in the library.
    at: Option<Term>,
    term: String,
    /// The report in Scryer's own words, so that a mistake of our reader or writer shows.
    line: String,
}

fn load(libraries: &[(&str, &str)]) -> Vec<Report> {
    let said = Rc::new(RefCell::new(Vec::new()));
    let collected = Rc::clone(&said);
    let user_error = OutputStreamConfig::callback(Box::new(move |cursor| {
        collected.borrow_mut().append(cursor.get_mut());
        cursor.set_position(0);
    }));
    let streams = StreamConfig::default().with_user_error(user_error);
    let mut machine = MachineBuilder::default().with_streams(streams).build();
    let first = [AT_BOOT[0], ("synod_preparing", include_str!("prepared.pl"))];
    for (name, text) in first.iter().chain(libraries) {
        machine.load_module_string(name, *text);
    }
    let said = String::from_utf8(said.take()).unwrap();
    said.lines().map(report).collect()
}

fn report(line: &str) -> Report {
    let read = text::read(line, Dialect::Scryer).unwrap_or_else(|why| panic!("{line}: {why}"));
    let Term::Compound(kind, parts) = &read else { panic!("{line}") };
    let mut term = String::new();
    text::write(parts.last().unwrap(), &mut term, WriteOptions::PRETTY);
    // The machine makes a path of the library's name.
    let library = parts[0].as_text().unwrap().rsplit('/').next().unwrap().to_owned();
    let at = parts.get(2).map(|_| &parts[1]);
    Report { kind: kind.to_string(), library, at: at.cloned(), term, line: numbered(line) }
}

/// Replaces the addresses by which variables are named with their order.
fn numbered(line: &str) -> String {
    let mut known = Vec::new();
    let word = |part: &str| {
        let (name, end) = part.split_at(part.trim_end_matches(is_punctuation).len());
        if name.strip_prefix('_').is_none_or(|digits| digits.parse::<u64>().is_err()) {
            return part.to_owned();
        }
        known.extend((!known.iter().any(|it| it == name)).then(|| name.to_owned()));
        format!("_{}{end}", known.iter().position(|it| it == name).unwrap())
    };
    line.split_inclusive(is_punctuation).map(word).collect()
}

fn is_punctuation(c: char) -> bool {
    "(),[]{}|".contains(c)
}

/// Returns the prepared text of a library. Neighbouring prepared clauses are one term, which is read at once.
fn text_of(library: &str, reports: &[Report]) -> String {
    let mut terms: Vec<_> =
        reports.iter().filter(|it| it.library == library && it.at.is_some()).collect();
    // A term that expands to several is reported for each.
    terms.dedup_by_key(|it| it.at.clone());
    let runs = terms.chunk_by(|one, next| one.kind == "prepared" && next.kind == "prepared");
    let text = |run: &[&Report]| match &*run[0].kind {
        "prepared" => {
            let clauses: Vec<_> = run.iter().map(|it| &*it.term).collect();
            format!("'$prepared'([\n{}\n]).\n", clauses.join(",\n"))
        }
        _ => format!("{} .\n", run[0].term),
    };
    runs.map(text).collect()
}
