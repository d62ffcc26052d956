//! The text of a file or a stream, whatever Unicode encoding it has.

pub(crate) const NOT_UTF8: &str = "this is not UTF-8: save the file as UTF-8";

/// Returns the text of a file. Carriage returns that end lines alone become line feeds.
///
/// # Errors
/// Names the first line that has another encoding.
pub(super) fn decode(bytes: Vec<u8>) -> Result<String, (usize, String)> {
    let mut text = String::new();
    let decoded = Decoder { bytes, ..Decoder::default() }.decode(true, &mut text);
    decoded.map_err(|why| (1 + line_feeds(&text), why.to_owned()))?;
    let has_own_ends = text.contains('\n') || !text.contains('\r');
    Ok(if has_own_ends { text } else { text.replace('\r', "\n") })
}

pub(super) fn line_feeds(text: &str) -> usize {
    text.bytes().filter(|byte| *byte == b'\n').count()
}

/// Decodes UTF-8, or UTF-16 as spreadsheets save it, and drops a byte-order mark.
#[derive(Default)]
pub(super) struct Decoder {
    /// What has arrived and is not decoded yet.
    pub(super) bytes: Vec<u8>,
    encoding: Option<Encoding>,
}

#[derive(Clone, Copy)]
enum Encoding {
    Utf8,
    Utf16(fn([u8; 2]) -> u16),
}

impl Decoder {
    /// Appends all complete characters to `text`; at an error, those before it.
    pub(super) fn decode(&mut self, is_end: bool, text: &mut String) -> Result<(), &'static str> {
        self.encoding = self.encoding.or_else(|| self.detect(is_end));
        match self.encoding {
            None => Ok(()),
            Some(Encoding::Utf8) => self.utf8(is_end, text),
            Some(Encoding::Utf16(unit)) => self.utf16(unit, is_end, text),
        }
    }

    fn detect(&mut self, is_end: bool) -> Option<Encoding> {
        let (encoding, mark) = match self.bytes.as_slice() {
            [0xef, 0xbb, 0xbf, ..] => (Encoding::Utf8, 3),
            [0xff, 0xfe, ..] => (Encoding::Utf16(u16::from_le_bytes), 2),
            [0xfe, 0xff, ..] => (Encoding::Utf16(u16::from_be_bytes), 2),
            // Without a mark: the first character of a table is in ASCII, and no text contains NUL.
            [1..=255, 0, 1..=255, 0, ..] => (Encoding::Utf16(u16::from_le_bytes), 0),
            [0, 1..=255, 0, 1..=255, ..] => (Encoding::Utf16(u16::from_be_bytes), 0),
            [1..=255, b'\n', ..] | [1..=255, 1..=255, _, ..] => (Encoding::Utf8, 0),
            few if few.len() < 4 && !is_end => return None,
            _ => (Encoding::Utf8, 0),
        };
        self.bytes.drain(..mark);
        Some(encoding)
    }

    fn utf8(&mut self, is_end: bool, text: &mut String) -> Result<(), &'static str> {
        match String::from_utf8(std::mem::take(&mut self.bytes)) {
            // A whole file is not copied.
            Ok(all) if text.is_empty() => *text = all,
            Ok(all) => text.push_str(&all),
            Err(e) => {
                let (valid, rest) = e.as_bytes().split_at(e.utf8_error().valid_up_to());
                text.push_str(&String::from_utf8_lossy(valid));
                if is_end || e.utf8_error().error_len().is_some() {
                    return Err(NOT_UTF8);
                }
                self.bytes = rest.to_vec();
            }
        }
        Ok(())
    }

    fn utf16(
        &mut self,
        unit: fn([u8; 2]) -> u16,
        is_end: bool,
        text: &mut String,
    ) -> Result<(), &'static str> {
        let units = match self.bytes.as_chunks::<2>().0 {
            [before @ .., last] if !is_end && (0xd800..0xdc00).contains(&unit(*last)) => before,
            all => all,
        };
        for character in char::decode_utf16(units.iter().map(|pair| unit(*pair))) {
            text.push(character.or(Err("this is not UTF-16"))?);
        }
        self.bytes.drain(..2 * units.len());
        if is_end && !self.bytes.is_empty() {
            Err("the file ends within a character")
        } else {
            Ok(())
        }
    }
}
