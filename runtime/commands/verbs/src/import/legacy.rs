//! Which encoding a file has that is not UTF-8.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, WINDOWS_1252};
use std::io::{self, BufRead, BufReader, Read};

/// The most bytes of the lines beyond ASCII that are looked at.
const MAX_BYTES: usize = 4 << 20;
/// The punctuation of Windows-1252 below 0xA0. Its other characters there are rare, and the letters of DOS and the Mac.
const PUNCTUATION: [u8; 10] = [0x80, 0x85, 0x91, 0x92, 0x93, 0x94, 0x95, 0x96, 0x97, 0x99];

/// What the bytes of a file suggest.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Guess {
    /// Windows-1252, which includes Latin-1.
    Western,
    /// The user has to confirm it. Text in one of these is seldom long enough to be sure.
    Perhaps(&'static Encoding),
}

pub(super) fn guess(input: impl Read) -> io::Result<Guess> {
    let (mut input, mut sample, mut line) = (BufReader::new(input), Vec::new(), Vec::new());
    while sample.len() < MAX_BYTES
        && input.by_ref().take(MAX_BYTES as u64).read_until(b'\n', &mut line)? > 0
    {
        if line.is_ascii() { line.clear() } else { sample.append(&mut line) }
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(&sample, true);
    let likely = detector.guess(None, Utf8Detection::Deny);
    let text_in = |encoding: &'static Encoding| encoding.decode_without_bom_handling(&sample).0;
    // Its characters would be garbled, as where two files were joined.
    let has_utf8 = sample.utf8_chunks().any(|it| !it.valid().is_ascii());
    let is_western = text_in(likely) == text_in(WINDOWS_1252) && !has_utf8 && !has_strays(&sample);
    Ok(if is_western { Guess::Western } else { Guess::Perhaps(likely) })
}

/// Whether a byte below 0xA0 is more likely a letter of another encoding than punctuation.
fn has_strays(bytes: &[u8]) -> bool {
    let is_low = |byte: &u8| (0x80..0xa0).contains(byte);
    let is_in_word = |it: &[u8]| {
        let is_apostrophe = it[1] == 0x92 && b"stdmlrv".contains(&it[2]);
        it[0].is_ascii_alphabetic()
            && is_low(&it[1])
            && it[2].is_ascii_lowercase()
            && !is_apostrophe
    };
    bytes.iter().any(|it| is_low(it) && !PUNCTUATION.contains(it))
        || bytes.windows(3).any(is_in_word)
}

#[cfg(test)]
mod tests {
    use super::*;
    use encoding_rs::{MACINTOSH, SHIFT_JIS, WINDOWS_1250, WINDOWS_1251};

    #[test]
    fn only_a_western_text_is_taken_without_asking() {
        for (encoding, text, is_taken) in [
            (WINDOWS_1252, "José,Müller\n", true),
            (WINDOWS_1252, "Curaçao\nCôte d’Ivoire – 5 €\n", true),
            (WINDOWS_1250, "Łódź,Kraków,Gdańsk\n", false),
            (WINDOWS_1251, "Москва,Казань\n", false),
            (SHIFT_JIS, "東京,大阪\n", false),
            (MACINTOSH, "José\n", false),
            (MACINTOSH, "Martín\n", false),
        ] {
            let found = guess(&*encoding.encode(text).0).unwrap();
            assert_eq!(found == Guess::Western, is_taken, "{text}: {found:?}");
        }
        assert_ne!(guess(&b"Jos\xc3\xa9\nJos\xe9\n"[..]).unwrap(), Guess::Western);
    }
}
