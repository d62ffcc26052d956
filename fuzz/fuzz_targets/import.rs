//! A file for `synod import` has the same facts and errors when it is saved as UTF-16, and a fact that was printed is
//! not imported as another.
//!
//! The first line of the input is the value of `--term` or a declaration, if it is one. The rest is the file.
#![no_main]

use libfuzzer_sys::fuzz_target;
use synod_term::Term;
use synod_term::text::{self, Dialect};

#[path = "../../runtime/commands/verbs/src/rows/mod.rs"]
#[allow(dead_code, unused_imports)]
mod rows;

use rows::{Decimal, Format, Hints, ReadError, Row, Shape, Source, Table, read_clauses};

fuzz_target!(|bytes: &[u8]| {
    let mut parts = bytes.splitn(2, |byte| *byte == b'\n');
    let (Some(first), Some(file)) = (parts.next(), parts.next()) else { return };
    let first = String::from_utf8_lossy(first);
    let shape = Shape::parse(&first).ok().or_else(|| {
        let relation = synod_json::Relation::of(&text::read(&first, Dialect::Scryer).ok()?).ok()?;
        Some(Shape::Declared(rows::Declared::new(relation.record)))
    });
    let decimal = [None, Some(Decimal::Point), Some(Decimal::Comma)][bytes.len() % 3];
    let has_header = !bytes.len().is_multiple_of(4);
    let hints = |format| Some(Hints { format, shape: shape.as_ref(), decimal, has_header });
    for hints in [None, hints(Format::Csv), hints(Format::Jsonl)] {
        let found = read(file, hints);
        if let Some(saved) = as_utf16(file) {
            assert_eq!(read(&saved, hints), found);
        }
        found.0.iter().filter_map(|(_, fact)| fact.as_ref().ok()).for_each(check_printed);
    }
});

/// Reads a table, or without hints clauses.
fn read(file: &[u8], hints: Option<Hints<'_>>) -> (Vec<Row>, Result<(), ReadError>) {
    let mut found = Vec::new();
    let take = |row| {
        found.push(row);
        true
    };
    let ended = Source::open(file, None).and_then(|source| match hints {
        Some(hints) => Table::find(&source.text, hints)?.read(source, take),
        None => read_clauses(source, take),
    });
    (found, ended)
}

/// `None` if the bytes are no UTF-8, or may be taken for another encoding.
fn as_utf16(file: &[u8]) -> Option<Vec<u8>> {
    let text = std::str::from_utf8(file).ok().filter(|it| !it.contains(['\0', '\u{feff}']))?;
    Some([0xfeff].into_iter().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect())
}

fn check_printed(fact: &Term) {
    let Ok(encoded) = fact.encode() else { return };
    let (again, _) = read(format!("{fact} .\n").as_bytes(), None);
    for again in again.into_iter().filter_map(|(_, it)| it.ok()) {
        assert_eq!(again.encode().as_ref(), Ok(&encoded), "{fact}");
    }
}
