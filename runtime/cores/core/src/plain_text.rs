//! Text files as people save them: UTF-8 with or without a byte order mark, and UTF-16.

use std::borrow::Cow;

/// Why bytes are no text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    /// They are in another encoding. Counted from 1, in characters.
    #[error("line {line}, column {column}: byte 0x{byte:02x} is not UTF-8: save the file as UTF-8")]
    NotUtf8 {
        /// The line.
        line: usize,
        /// The column.
        column: usize,
        /// The byte that no character begins with.
        byte: u8,
        /// Its offset.
        offset: usize,
    },
    /// They contain a byte 0, as programs and pictures do.
    #[error("it is a binary file, not text")]
    Binary,
}

/// Returns the text of a file, without its byte order mark.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, TextError> {
    if let Some(text) = utf_16(bytes) {
        return Ok(Cow::Owned(text));
    }
    let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    if bytes.contains(&0) {
        return Err(TextError::Binary);
    }
    std::str::from_utf8(bytes).map(Cow::Borrowed).map_err(|error| {
        let offset = error.valid_up_to();
        let before = String::from_utf8_lossy(&bytes[..offset]);
        let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
        let (line, byte) = (before.matches('\n').count() + 1, bytes[offset]);
        TextError::NotUtf8 { line, column, byte, offset }
    })
}

/// Returns the text of a file in ISO 8859-1, in which each byte is a character.
pub fn from_latin_1(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

/// Decodes UTF-16 with a byte order mark, or with ASCII letters at most places.
fn utf_16(bytes: &[u8]) -> Option<String> {
    let (is_little, rest) = match bytes {
        [0xff, 0xfe, rest @ ..] => (true, rest),
        [0xfe, 0xff, rest @ ..] => (false, rest),
        [_, 0, ..] => (true, bytes),
        [0, _, ..] => (false, bytes),
        _ => return None,
    };
    let (pairs, odd) = rest.as_chunks::<2>();
    let is_ascii = |pair: &&[u8; 2]| pair[usize::from(is_little)] == 0;
    let is_marked = rest.len() < bytes.len();
    if !odd.is_empty() || !is_marked && pairs.iter().filter(is_ascii).count() * 2 < pairs.len() {
        return None;
    }
    let unit = |pair: &[u8; 2]| match is_little {
        true => u16::from_le_bytes(*pair),
        false => u16::from_be_bytes(*pair),
    };
    let text = char::decode_utf16(pairs.iter().map(unit)).collect::<Result<String, _>>().ok()?;
    (!text.contains('\0')).then_some(text)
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
            "line 2, column 3: byte 0xe9 is not UTF-8: save the file as UTF-8"
        );
        assert_eq!(decode(b"\x7fELF\x02\x01\0\0"), Err(TextError::Binary));
        assert_eq!(from_latin_1(b"caf\xe9"), "café");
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
                utf_16_of(&text, u16::to_le_bytes),
                utf_16_of(&text, u16::to_be_bytes),
            ] {
                prop_assert_eq!(decode(&bytes).map(Cow::into_owned), Ok(text.clone()));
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
