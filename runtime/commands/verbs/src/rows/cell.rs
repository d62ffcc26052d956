//! The values of cells, and their text in CSV.

use super::template::is_number;
use std::borrow::Cow;
use synod_term::Term;
use synod_term::text::{self, Dialect};

/// Characters at the beginning of a cell that make spreadsheets take it for a formula, in both widths.
const FORMULA: [char; 11] = ['=', '+', '-', '@', '\t', '\r', '\n', '=', '+', '-', '@'];

/// A cell as the file has it.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Cell {
    /// A number, whose text is kept so that nothing is rounded before its type is known.
    Number(Term, String),
    /// Text.
    Text(String),
    /// Text that may be a number, or another one than it seems.
    Doubtful(String),
    /// A value of JSON that is neither.
    Other(Term),
    /// Nothing, not even quotes; `null` in JSON.
    Empty,
    /// The row lacks the column.
    Missing,
}

/// Parses the text of a cell of CSV. Spaces around it are ignored.
pub(super) fn cell(text: &str) -> Cell {
    let text = text.trim();
    match number(&tidied(text)) {
        None if text.is_empty() => Cell::Empty,
        Some(_) if is_phone_number(text) => Cell::Text(text.to_owned()),
        // Spreadsheets write and round long numbers this way.
        Some(_) if text.split_once(['e', 'E']).is_some_and(|it| !it.1.starts_with('-')) => {
            Cell::Doubtful(text.to_owned())
        }
        Some(number) => Cell::Number(number, text.to_owned()),
        None if is_doubtful(text) => Cell::Doubtful(text.to_owned()),
        None => Cell::Text(unguarded(text).to_owned()),
    }
}

/// Parses the text of a cell that stood in quotes. Spaces around it belong to it, unless it becomes a number.
pub(super) fn quoted(text: &str) -> Cell {
    match cell(text) {
        Cell::Number(number, _) => Cell::Number(number, text.to_owned()),
        Cell::Doubtful(_) => Cell::Doubtful(text.to_owned()),
        _ => Cell::Text(unguarded(text).to_owned()),
    }
}

/// Returns `+5`, `.5`, `5.` and `−5` as JSON writes them, and any other text as it is.
pub(super) fn tidied(text: &str) -> Cow<'_, str> {
    let bare = text.strip_prefix(['+', '-', '−']).unwrap_or(text);
    let (before, behind) = match bare.as_bytes() {
        [b'.' | b',', b'0'..=b'9', ..] => ("0", ""),
        [b'0'..=b'9', .., b'.'] => ("", "0"),
        [b'0'..=b'9', ..] if text.starts_with(['+', '−']) => ("", ""),
        _ => return text.into(),
    };
    [if text.starts_with(['-', '−']) { "-" } else { "" }, before, bare, behind].concat().into()
}

/// Whether a text has the form of an international one (ITU-T E.164), which would lose its sign as a number.
pub(super) fn is_phone_number(text: &str) -> bool {
    text.strip_prefix('+').is_some_and(|rest| {
        rest.bytes().all(|b| b.is_ascii_digit() || b == b' ')
            && rest.bytes().filter(u8::is_ascii_digit).count() >= 8
    })
}

/// Parses what JSON takes for a number (RFC 8259, section 6). So `007` is text.
pub(super) fn number(text: &str) -> Option<Term> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    let whole = digits.find(|c: char| !c.is_ascii_digit()).unwrap_or(digits.len());
    let (whole, rest) = digits.split_at(whole);
    if whole.is_empty() || (whole.len() > 1 && whole.starts_with('0')) {
        return None;
    }
    if let Ok(small) = text.parse() {
        return Some(Term::Integer(small));
    }
    if rest.is_empty() {
        let read = text::read(text, Dialect::Scryer).ok()?;
        return is_number(&read).then_some(read);
    }
    let is_number = serde_json::from_str::<serde_json::Number>(text).is_ok();
    let float = text.parse().ok().filter(|_| is_number)?;
    f64::is_finite(float).then_some(Term::Float(float))
}

/// Whether a text may be meant as a number: `1,50`, `1.234.567,00`, `1'000`, `$100`, `12 %`.
fn is_doubtful(text: &str) -> bool {
    if text.starts_with(|c: char| c.is_ascii_alphabetic()) {
        return false;
    }
    let bare = text.trim_matches(|c: char| "$€£¥%".contains(c) || c.is_whitespace());
    if bare != text && (number(&tidied(bare)).is_some() || is_doubtful(bare)) {
        return true;
    }
    let digits = text.trim_start_matches(['-', '+']);
    let groups: Vec<&str> =
        digits.split([',', '.', '\'', '’', ' ', '\u{a0}', '\u{202f}']).collect();
    let are_digits = groups.iter().all(|g| !g.is_empty() && g.bytes().all(|b| b.is_ascii_digit()));
    let [first, between @ .., last] = groups.as_slice() else { return false };
    let are_thousands = first.len() <= 3 && between.iter().all(|group| group.len() == 3);
    let has_decimal_comma = between.is_empty() && digits.contains(',');
    are_digits && (has_decimal_comma || are_thousands && (!between.is_empty() || last.len() == 3))
}

/// Whether a number has three digits after its point. Where a semicolon separates cells, the point may separate
/// thousands.
pub(super) fn has_thousands(text: &str) -> bool {
    text.trim().split_once('.').is_some_and(|(_, decimals)| decimals.len() == 3)
}

/// Whether a decimal loses digits as a float. Programs that print floats write the shortest text that names one, perhaps
/// with zeros behind it, or its digits up to some place.
fn is_rounded(text: &str) -> bool {
    /// No float has more digits behind its point.
    const MAX_DECIMALS: usize = 1074;
    let (Some((_, decimals)), Ok(float)) = (text.split_once('.'), text.parse::<f64>()) else {
        return false;
    };
    !decimals.contains(['e', 'E'])
        && text.trim_end_matches('0').trim_end_matches('.') != float.to_string()
        && text != format!("{float:.*}", decimals.len().min(MAX_DECIMALS))
}

impl Cell {
    /// Converts a cell whose column has no type.
    pub(super) fn untyped(self) -> Result<Term, String> {
        match self {
            Self::Number(number @ Term::Float(_), text) if is_rounded(&tidied(text.trim())) => {
                Err(format!("`{text}` has too many digits, and as a number is rounded to {number}"))
            }
            Self::Number(term, _) | Self::Other(term) => Ok(term),
            Self::Text(text) if !text.is_empty() => Ok(Term::Atom(text.into())),
            Self::Text(_) | Self::Empty | Self::Missing => Err("the cell is empty".to_owned()),
            Self::Doubtful(text) => Err(format!(
                "`{text}` may be a number or a text, and numbers are written as 1234.5"
            )),
        }
    }
}

pub(super) fn parse_json(text: &str) -> Result<Term, String> {
    synod_json::from_text(text).map_err(|e| e.to_string())
}

/// Parses a term that is data: a variable with a name is most likely a name without quotes.
pub(super) fn parse_term(text: &str) -> Result<Term, String> {
    let read = text::read_named_as_written(text, Dialect::Scryer)
        .map_err(|e| format!("column {}: syntax error: {}", e.column, e.what))?;
    as_data(read)
}

pub(super) fn as_data(read: text::Read) -> Result<Term, String> {
    match read.variables.iter().any(|(name, _)| !name.starts_with('_')) {
        true => Err(text::why_no_data(&read.variables)),
        false => Ok(read.term),
    }
}

/// The text of a value in a cell of CSV: atoms and strings as they are, and anything else as Prolog writes it.
pub(super) fn text_of(value: &Term) -> String {
    match value {
        Term::Atom(text) | Term::String(text) => guarded(text),
        Term::List(items) if items.is_empty() => String::new(),
        value if is_number(value) => value.to_string(),
        value => guarded(&value.to_string()),
    }
}

/// Puts an apostrophe before a text that a spreadsheet would take for a formula, so that it stays text there. An
/// apostrophe before such a text gets another one, so that [`unguarded`] returns any text as it was.
pub(super) fn guarded(text: &str) -> String {
    if is_formula(text) { format!("'{text}") } else { text.to_owned() }
}

/// Removes the apostrophe that [`guarded`] adds.
pub(super) fn unguarded(text: &str) -> &str {
    match text.strip_prefix('\'') {
        Some(rest) if is_formula(rest) => rest,
        _ => text,
    }
}

fn is_formula(text: &str) -> bool {
    text.trim_start_matches('\'').starts_with(FORMULA)
}
