//! A text is refused, or parses to a term that is the same after writing and parsing it again.
#![no_main]

use libfuzzer_sys::fuzz_target;
use synod_term::text::{self, Dialect, WriteOptions};

fuzz_target!(|text: &str| {
    let _ = text::read(text, Dialect::Swi);
    let spelled = text::read_as_written(text, Dialect::Scryer).ok();
    let Some(term) = spelled.filter(|term| term.encode().is_ok()) else { return };
    let pasted = text::read_as_written(&term.to_string(), Dialect::Scryer);
    assert_eq!(pasted.map(|it| it.encode()), Ok(term.encode()), "{term}");
    let Ok(read) = text::read_named(text, Dialect::Scryer) else { return };
    assert!(text.contains("sealed") || term.normalized() == read.term);
    let mut written = String::new();
    text::write(&read.term, &mut written, WriteOptions::CANONICAL);
    assert_eq!(text::read(&written, Dialect::Scryer), Ok(read.term), "{written}");
});
