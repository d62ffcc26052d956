//! The text of a file.

use synod_term::plain_text::{Encoding, Flaw, decode_as};

/// Parses the value of `--encoding`.
pub(crate) fn encoding(name: &str) -> Result<&'static Encoding, &'static str> {
    Encoding::for_label_no_replacement(name.as_bytes()).ok_or(
        "unknown encoding: use a name such as windows-1252, iso-8859-2, macintosh, shift_jis or utf-16le",
    )
}

pub(super) fn advice(flaw: Flaw) -> String {
    let likely = if flaw == Flaw::Binary { "utf-16le" } else { "windows-1252" };
    format!("{flaw}: save the file as UTF-8, or name its encoding, as in --encoding {likely}")
}

/// Returns the text of a file. Carriage returns that end lines alone become line feeds.
pub(super) fn decode(
    bytes: &[u8],
    named: Option<&'static Encoding>,
) -> Result<String, (usize, String)> {
    let text = decode_as(bytes, named);
    let text = text.map_err(|e| (e.place().0, advice(e.flaw)))?;
    let has_own_ends = text.contains('\n') || !text.contains('\r');
    Ok(if has_own_ends { text.into_owned() } else { text.replace('\r', "\n") })
}

pub(super) fn line_feeds(text: &str) -> usize {
    text.bytes().filter(|byte| *byte == b'\n').count()
}
