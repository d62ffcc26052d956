//! Each row of a file is refused, or is an event that is the same after writing it as CSV and as a line of JSON, which
//! has it as a term in JSON, too.
//!
//! The first line of the input is a template, if it is one. The rest is the file.
#![no_main]

use libfuzzer_sys::fuzz_target;
use synod_term::Term;

#[path = "../../runtime/commands/verbs/src/rows/mod.rs"]
#[allow(dead_code, unused_imports)]
mod rows;

use rows::{EventRow, Format, RowWriter, Rows, Template};

fuzz_target!(|bytes: &[u8]| {
    let mut parts = bytes.splitn(2, |byte| *byte == b'\n');
    let (Some(first), Some(file)) = (parts.next(), parts.next()) else { return };
    let template = Template::parse(&String::from_utf8_lossy(first)).ok();
    for format in [None, Some(Format::Csv), Some(Format::Jsonl)] {
        let Ok(rows) = Rows::read(file, None, template.clone(), format) else { continue };
        for (_, event) in rows.events().flatten() {
            check(event, template.as_ref());
        }
    }
});

fn check(event: Term, template: Option<&Template>) {
    let (space, by) = ("local".to_owned(), "cli".to_owned());
    let row = EventRow { space, index: 1, n: 0, micros: 0, by, event };
    for format in [Format::Csv, Format::Jsonl] {
        let mut writer = RowWriter::new(format, template.cloned()).expect("a header");
        if !writer.add(&row).expect("a row") {
            continue;
        }
        let rows = Rows::read(&writer.take(Vec::new()), None, None, Some(format)).expect("a file");
        let events: Vec<_> =
            rows.events().map(|row| row.map(|(_, event)| event.encode())).collect();
        assert_eq!(events, [Ok(row.event.encode())], "{format:?}: {}", row.event);
    }
}
