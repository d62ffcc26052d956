//! Numbers as the spreadsheets of different countries write them.

use super::cell::{is_phone_number, number, tidied};

const OR_TEXT: &str = "or give its column the type atom or string";

/// What stands before the decimals. The other sign may separate thousands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decimal {
    Point,
    Comma,
}

impl Decimal {
    /// Returns a number in the form of JSON. `None` if the text is none by this convention.
    pub(super) fn plain(self, text: &str) -> Option<String> {
        let (mark, other) = if self == Self::Point { ('.', ',') } else { (',', '.') };
        let text = text.trim();
        let (sign, digits) = text.strip_prefix(['-', '−']).map_or(("", text), |rest| ("-", rest));
        digits.starts_with(|c: char| c.is_ascii_digit()).then_some(())?;
        let (whole, rest) = digits.split_at(digits.find(mark).unwrap_or(digits.len()));
        let between = whole.chars().find(|c| *c == other || "'’ \u{a0}\u{202f}".contains(*c));
        let groups: Vec<&str> = whole.split(between.unwrap_or(other)).collect();
        let is_group = |it: &&str| it.len() == 3 && it.bytes().all(|byte| byte.is_ascii_digit());
        let is_grouped =
            between.is_none() || groups[0].len() <= 3 && groups[1..].iter().all(is_group);
        let plain = [sign, &groups.concat(), &rest.replacen(mark, ".", 1)].concat();
        (is_grouped && number(&plain).is_some()).then_some(plain)
    }
}

/// Returns the text of a number in the form of JSON, if it has another. Refuses one whose value depends on a convention that
/// is not known.
pub(super) fn respelled(
    text: &str,
    decimal: Option<Decimal>,
    is_point_likely: bool,
) -> Result<Option<String>, String> {
    let text = text.trim();
    // Most numbers are plain, and trying both conventions takes longer than all else.
    let has_own_point = is_point_likely && decimal.is_none();
    let (whole, rest) = text.split_once('.').filter(|_| has_own_point).unwrap_or((text, ""));
    if whole.bytes().chain(rest.bytes()).all(|byte| byte.is_ascii_digit()) || is_phone_number(text)
    {
        return Ok(None);
    }
    let tidy = &*tidied(text);
    let (by_point, by_comma) = (Decimal::Point.plain(tidy), Decimal::Comma.plain(tidy));
    match (decimal, by_point, by_comma) {
        (_, None, None) => Ok(None),
        (Some(Decimal::Point), Some(plain), _) | (Some(Decimal::Comma), _, Some(plain)) => {
            Ok(Some(plain))
        }
        (Some(Decimal::Point), ..) => {
            Err(format!("`{text}` is not a number with a decimal point: correct it, {OR_TEXT}"))
        }
        (Some(Decimal::Comma), ..) => {
            Err(format!("`{text}` is not a number with a decimal comma: correct it, {OR_TEXT}"))
        }
        (None, Some(plain), other)
            if plain == tidy && (is_point_likely || other.as_ref().is_none_or(|it| it == tidy)) =>
        {
            Ok(None)
        }
        (None, by_point, by_comma) => {
            let flags = [(by_comma, "--decimal-comma"), (by_point, "--decimal-point")];
            let ways = flags.map(|(value, flag)| Some(format!("{flag} if it is {}", value?)));
            let ways = ways.into_iter().flatten().collect::<Vec<_>>().join(", ");
            Err(format!("`{text}`: say {ways}, {OR_TEXT}"))
        }
    }
}
