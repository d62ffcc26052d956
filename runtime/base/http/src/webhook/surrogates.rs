//! Senders that cut a text within an emoji write half of a surrogate pair, which JSON's grammar allows and no string can hold.

const ESCAPE_BYTES: usize = r"\ud83d".len();

/// Replaces each such half by U+FFFD, so that it does not cost the whole delivery.
pub(super) fn mended(mut json: String) -> String {
    let unit = |json: &str, at: usize| {
        u16::from_str_radix(json.get(at..at + ESCAPE_BYTES)?.strip_prefix(r"\u")?, 16).ok()
    };
    let mut from = 0;
    while let Some(found) = json.as_bytes().iter().skip(from).position(|byte| *byte == b'\\') {
        let at = from + found;
        from = match (unit(&json, at), unit(&json, at + ESCAPE_BYTES)) {
            (Some(0xd800..0xdc00), Some(0xdc00..0xe000)) => at + 2 * ESCAPE_BYTES,
            (Some(0xd800..0xe000), _) => {
                json.replace_range(at..at + ESCAPE_BYTES, r"\ufffd");
                at + ESCAPE_BYTES
            }
            // The escaped character may be a backslash.
            _ => at + 2,
        };
    }
    json
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lone_halves_are_replaced() {
        for (json, expected) in [
            (r#""a\ud83d""#, r#""a\ufffd""#),
            (r#""\uDE00\ud83d\ud83d\ude00é""#, r#""\ufffd\ufffd\ud83d\ude00é""#),
            (r#""\\ud83d \\\ud83d""#, r#""\\ud83d \\\ufffd""#),
            (r"\é\ud8\", r"\é\ud8\"),
        ] {
            assert_eq!(mended(json.to_owned()), expected);
        }
    }
}
