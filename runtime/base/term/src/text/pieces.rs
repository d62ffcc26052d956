//! Divides a text into pieces, so that quoted text and comments are not taken for code. Unlike the reader, it goes
//! through any text, also that of other systems.

use super::lex::{is_alphanumeric, is_swi_symbol, is_symbol};

/// What a piece is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PieceKind {
    /// A comment, without the line break that ends it.
    Comment,
    /// Quoted text, with its quotes.
    Quoted,
    /// A character code, such as `0'a`.
    Code,
    /// A name, a variable or a number.
    Word,
    /// Any other character.
    Other,
}

/// An iterator over the pieces of a text. Together they are the text.
#[derive(Clone, Debug)]
pub struct Pieces<'a> {
    rest: &'a str,
    is_after_symbol: bool,
}

impl<'a> Pieces<'a> {
    /// Returns the pieces of a text.
    pub fn new(text: &'a str) -> Self {
        Self { rest: text, is_after_symbol: false }
    }

    /// The text that has not been divided yet.
    pub fn rest(&self) -> &'a str {
        self.rest
    }
}

impl<'a> Iterator for Pieces<'a> {
    type Item = (PieceKind, &'a str);

    fn next(&mut self) -> Option<Self::Item> {
        let (text, first) = (self.rest, self.rest.chars().next()?);
        let (kind, len) = match first {
            '%' => (PieceKind::Comment, text.find(['\n', '\r']).unwrap_or(text.len())),
            '/' if text.starts_with("/*") && !self.is_after_symbol => {
                (PieceKind::Comment, text[2..].find("*/").map_or(text.len(), |at| at + 4))
            }
            '\'' | '"' | '`' => (PieceKind::Quoted, quoted_len(text, first)),
            '0' if text.starts_with("0'") => (PieceKind::Code, 2 + code_len(&text[2..])),
            '0'..='9' => (PieceKind::Word, number_len(text)),
            _ if first.is_alphanumeric() || first == '_' => (PieceKind::Word, word_len(text)),
            _ => (PieceKind::Other, first.len_utf8()),
        };
        self.is_after_symbol = kind != PieceKind::Comment
            && (u8::try_from(first).is_ok_and(is_symbol) || is_swi_symbol(first));
        let (piece, rest) = text.split_at(len);
        self.rest = rest;
        Some((kind, piece))
    }
}

/// The length of a name or a variable. As for the reader, most signs beyond ASCII belong to it.
fn word_len(text: &str) -> usize {
    text.find(|c| !is_alphanumeric(c)).unwrap_or(text.len())
}

/// The length of a number with its fraction and exponent, so that no `0` in these begins a character code.
fn number_len(text: &str) -> usize {
    let digits_behind = |len: usize, signs: &[char]| {
        let rest = text[len..].strip_prefix(signs)?;
        rest.starts_with(|c: char| c.is_ascii_digit()).then(|| len + 1 + word_len(rest))
    };
    let whole = word_len(text);
    // `_` parts groups of digits.
    let is_digit = |byte: u8| byte.is_ascii_digit() || byte == b'_';
    let is_decimal = text[..whole].bytes().all(is_digit);
    let len = digits_behind(whole, &['.']).filter(|_| is_decimal).unwrap_or(whole);
    let mantissa = text[..len].strip_suffix(['e', 'E']);
    let has_exponent = mantissa.is_some_and(|it| it.bytes().all(|b| is_digit(b) || b == b'.'));
    digits_behind(len, &['+', '-']).filter(|_| has_exponent).unwrap_or(len)
}

/// The length of a character behind `0'`.
fn code_len(text: &str) -> usize {
    match text.chars().next() {
        Some('\\') => escape_len(text),
        Some('\'') if text.starts_with("''") => 2,
        next => next.map_or(0, char::len_utf8),
    }
}

/// The length of a quoted item with its quotes, or of the whole text if it has no end.
fn quoted_len(text: &str, quote: char) -> usize {
    let mut at = 1;
    while let Some(next) = text[at..].chars().next() {
        let rest = &text[at..];
        at += if next == '\\' { escape_len(rest) } else { next.len_utf8() };
        if next == quote {
            if !rest[1..].starts_with(quote) {
                break;
            }
            at += 1;
        }
    }
    at
}

/// The length of the escape sequence at the beginning of a text: `\n`, `\x41\`, `\101\`.
pub fn escape_len(text: &str) -> usize {
    let (digits, radix) = text[1..].strip_prefix('x').map_or((&text[1..], 8), |hex| (hex, 16));
    let behind = digits.trim_start_matches(|c: char| c.is_digit(radix));
    match text[1..].chars().next() {
        // SWI-Prolog needs no closing backslash.
        Some('x' | '0'..='7') => text.len() - behind.len() + usize::from(behind.starts_with('\\')),
        Some(next) => 1 + next.len_utf8(),
        None => 1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn quotes_and_comments_are_pieces() {
        let text = "p('\\0\\''', 0'', \"a\\x41\\%\", X1)/*b*/ % c\n=/*";
        let pieces: Vec<&str> =
            Pieces::new(text).map(|(_, piece)| piece).filter(|piece| piece.len() > 1).collect();
        assert_eq!(pieces, ["'\\0\\'''", "0''", "\"a\\x41\\%\"", "X1", "/*b*/", "% c"]);
    }

    #[test]
    fn pieces_end_where_the_reader_ends_them() {
        let pieces = |text| Pieces::new(text).map(|(_, piece)| piece).collect::<Vec<_>>();
        assert_eq!(pieces("/*/ ' */a"), ["/*/ ' */", "a"]);
        assert_eq!(pieces("/*a*//*X*/"), ["/*a*/", "/*X*/"]);
        // SWI-Prolog needs no backslash behind digits, and has more symbols.
        assert_eq!(pieces(r"'\0a\'',"), [r"'\0a\''", ","]);
        assert_eq!(pieces("×/*)"), ["×", "/", "*", ")"]);
        assert_eq!(pieces("f«/*X*/"), ["f«", "/*X*/"]);
        assert_eq!(pieces("8.0'^'1.0e+0'a'"), ["8.0", "'^'", "1.0e+0", "'a'"]);
        assert_eq!(pieces("1_000.0'^'1_0.0e+0'a'"), ["1_000.0", "'^'", "1_0.0e+0", "'a'"]);
        assert_eq!(pieces("0'\\10'*'"), ["0'\\10", "'*'"]);
        assert_eq!(pieces("0xe+0'a,1."), ["0xe", "+", "0'a", ",", "1", "."]);
    }

    proptest! {
        #[test]
        fn the_pieces_are_the_text(text in "\\PC{0,30}|[\"'`\\\\0x%/*.\\na]{0,20}") {
            let pieces: String = Pieces::new(&text).map(|(_, piece)| piece).collect();
            prop_assert_eq!(pieces, text);
        }
    }
}
