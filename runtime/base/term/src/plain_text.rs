//! Bytes into text: UTF-8, or what a byte order mark or the user names. Nothing is guessed, since a wrong guess stores other
//! letters without a sign.

use encoding_rs::{DecoderResult, UTF_8};
pub use encoding_rs::{Encoding, mem::decode_latin1};
use std::borrow::Cow;

/// Why bytes are no text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Flaw {
    /// They are not in the encoding with this name.
    #[error("this is not {0}")]
    Malformed(&'static str),
    /// They contain a byte 0, as programs and pictures do.
    #[error("this is a binary file, or UTF-16 without a byte order mark")]
    Binary,
}

/// A flaw, and its place.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {}, column {}: {flaw}: save the file as UTF-8", self.place().0, self.place().1)]
pub struct TextError {
    /// What is wrong.
    pub flaw: Flaw,
    /// The text up to there.
    pub before: String,
}

impl TextError {
    /// Returns the line and the column. Both count from 1, and columns are characters.
    pub fn place(&self) -> (usize, usize) {
        let last = self.before.rsplit('\n').next().unwrap_or_default();
        (self.before.matches('\n').count() + 1, last.chars().count() + 1)
    }
}

/// Decodes a text that arrives in pieces, and drops its byte order mark.
pub struct Decoder {
    decoder: encoding_rs::Decoder,
    /// Whether the user has named the encoding. Only then is U+0000 a character.
    is_named: bool,
}

impl Decoder {
    /// A byte order mark wins over the encoding that is named.
    pub fn new(named: Option<&'static Encoding>) -> Self {
        Self { decoder: named.unwrap_or(UTF_8).new_decoder(), is_named: named.is_some() }
    }

    /// Appends all complete characters to `text`; at a flaw, those before it. No call may follow the end or a flaw.
    pub fn decode(&mut self, bytes: &[u8], is_end: bool, text: &mut String) -> Result<(), Flaw> {
        let (start, mut rest) = (text.len(), bytes);
        let is_malformed = loop {
            // A character has at most four bytes.
            text.reserve(rest.len() + 4);
            match self.decoder.decode_to_string_without_replacement(rest, text, is_end) {
                (DecoderResult::OutputFull, read) => rest = &rest[read..],
                (result, _) => break result != DecoderResult::InputEmpty,
            }
        };
        if let Some(at) = text[start..].find('\0').filter(|_| !self.is_named) {
            text.truncate(start + at);
            return Err(Flaw::Binary);
        }
        if is_malformed { Err(Flaw::Malformed(self.decoder.encoding().name())) } else { Ok(()) }
    }
}

/// Returns the text of a file, without its byte order mark.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, TextError> {
    decode_as(bytes, None)
}

/// As [`decode`], for a file whose encoding the user may have named.
pub fn decode_as<'a>(
    bytes: &'a [u8],
    named: Option<&'static Encoding>,
) -> Result<Cow<'a, str>, TextError> {
    let (text, _, is_malformed) = named.unwrap_or(UTF_8).decode(bytes);
    if !is_malformed && !text.contains('\0') {
        return Ok(text);
    }
    // Only the decoder tells the place.
    let mut before = String::new();
    match Decoder::new(named).decode(bytes, true, &mut before) {
        Ok(()) => Ok(before.into()),
        Err(flaw) => Err(TextError { flaw, before }),
    }
}

/// Drops the byte order mark of a text that another program has decoded.
pub fn without_mark(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn utf_16_of(text: &str, to_bytes: impl Fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    #[test]
    fn what_is_no_text_is_told_by_its_place() {
        let error = decode(b"a.\nb(\xe9).").unwrap_err();
        assert_eq!(
            error.to_string(),
            "line 2, column 3: this is not UTF-8: save the file as UTF-8"
        );
        for bytes in [b"\x7fELF\x02\x01\0\0".to_vec(), utf_16_of("a.", u16::to_le_bytes)] {
            assert_eq!(decode(&bytes).unwrap_err().flaw, Flaw::Binary);
        }
    }

    #[test]
    fn another_encoding_is_read_only_if_it_is_named() {
        assert!(decode(b"Gy\xf5r").is_err());
        assert_eq!(decode_as(b"Gy\xf5r", Some(encoding_rs::WINDOWS_1250)).unwrap(), "Győr");
        assert_eq!(decode_as(b"a\0", Some(encoding_rs::UTF_16LE)).unwrap(), "a");
    }

    proptest! {
        #[test]
        fn each_way_to_save_a_text_gives_the_text(text in "[a-z(). \n]{3,20}[a-zé😀]?") {
            let marked = format!("\u{feff}{text}");
            for bytes in [
                text.clone().into_bytes(),
                marked.clone().into_bytes(),
                utf_16_of(&marked, u16::to_le_bytes),
                utf_16_of(&marked, u16::to_be_bytes),
            ] {
                prop_assert_eq!(decode(&bytes).map(Cow::into_owned), Ok(text.clone()));
                let (mut decoder, mut pieces) = (Decoder::new(None), String::new());
                bytes.chunks(1).for_each(|it| decoder.decode(it, false, &mut pieces).unwrap());
                prop_assert_eq!((decoder.decode(&[], true, &mut pieces), &pieces), (Ok(()), &text));
            }
        }

        #[test]
        fn any_bytes_are_text_or_an_error(bytes in prop::collection::vec(any::<u8>(), 0..40)) {
            if let Ok(text) = decode(&bytes) {
                prop_assert!(!text.contains('\0'));
            }
        }
    }
}
