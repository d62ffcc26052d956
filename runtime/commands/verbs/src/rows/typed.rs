//! The value of a cell whose column has a type.

use super::cell::{Cell, number, parse_json, parse_term, tidied};
use synod_json::{NULL, Type};
use synod_term::Term;

/// What programs write for an absent value. In a column of text, these are text.
const ABSENT: [&str; 7] = ["", "null", "na", "n/a", "#n/a", "nan", "\\n"];
/// Spreadsheets write these in the language of their user.
const TRUE: [&str; 8] = ["true", "t", "yes", "y", "1", "wahr", "vrai", "verdadero"];
const FALSE: [&str; 8] = ["false", "f", "no", "n", "0", "falsch", "faux", "falso"];

/// Returns the type of the values that are not absent.
pub(super) fn required(kind: &Type) -> &Type {
    if let Type::Optional(of) = kind { of } else { kind }
}

/// Whether the cells of a type are JSON texts.
pub(super) fn is_nested(kind: &Type) -> bool {
    matches!(required(kind), Type::Json | Type::List(_) | Type::Record(_))
}

fn is_among(text: &str, words: &[&str]) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(text.trim()))
}

/// Whether a text is a word for an absent value.
pub(super) fn is_absent(text: &str) -> bool {
    is_among(text, &ABSENT)
}

/// Converts a cell.
pub(super) fn value(cell: Cell, kind: &Type) -> Result<Term, String> {
    match (cell, kind) {
        (Cell::Empty | Cell::Missing, Type::Optional(_)) => Ok(Term::atom(NULL)),
        (Cell::Empty | Cell::Missing, _) => of_text(String::new(), kind),
        (Cell::Number(number @ Term::Integer(_), _), Type::Integer) => Ok(number),
        (Cell::Number(number, _), _) if *required(kind) == Type::Number => Ok(number),
        (Cell::Text(text) | Cell::Doubtful(text) | Cell::Number(_, text), _) => of_text(text, kind),
        (Cell::Other(term), Type::Term | Type::Json) => Ok(term),
        (Cell::Other(term), _) => checked(term, kind),
    }
}

fn checked(mut term: Term, kind: &Type) -> Result<Term, String> {
    kind.check(&term).map_err(|_| format!("expected {kind}, found `{:.60}`", term.to_string()))?;
    kind.spell(&mut term);
    Ok(term)
}

fn of_text(text: String, kind: &Type) -> Result<Term, String> {
    let wrong = |how: &str| format!("`{text:.60}` is not a valid {kind}: {how}");
    match kind {
        Type::String => Ok(Term::String(text.into())),
        Type::Atom => Ok(Term::Atom(text.into())),
        Type::Optional(of) if text.is_empty() && is_nested(of) => Ok(Term::atom(NULL)),
        Type::Optional(of) => {
            let may_be_absent = is_absent(&text);
            of_text(text, of)
                .or_else(|why| if may_be_absent { Ok(Term::atom(NULL)) } else { Err(why) })
        }
        Type::OneOf(names) if names.contains(&text) => Ok(Term::Atom(text.into())),
        Type::List(_) if text.is_empty() => Ok(Term::EMPTY),
        _ if text.is_empty() => {
            Err(format!("the cell is empty: fill it, or use the type optional({kind})"))
        }
        Type::OneOf(names) => {
            let lower = text.trim().to_lowercase();
            match names.iter().filter(|it| it.to_lowercase() == lower).collect::<Vec<_>>()[..] {
                [name] => Ok(Term::atom(&**name)),
                _ => Err(format!("`{text:.60}` is none of {}", names.join(", "))),
            }
        }
        Type::Number => padded_number(&text).ok_or_else(|| wrong("write it like 1234.5")),
        Type::Integer => {
            // Programs write `42.0` for the integers of a column with gaps.
            let whole = text.trim().split_once('.').filter(|it| it.1.bytes().all(|b| b == b'0'));
            let number = padded_number(whole.map_or(&text, |it| it.0));
            number.filter(|it| kind.check(it).is_ok()).ok_or_else(|| wrong("write it like 1234"))
        }
        Type::Boolean if is_among(&text, &TRUE) => Ok(Term::atom("true")),
        Type::Boolean if is_among(&text, &FALSE) => Ok(Term::atom("false")),
        Type::Boolean => Err(wrong("write true or false, yes or no, 1 or 0")),
        Type::Date => kind
            .read(&Term::string(iso_date(text.trim())))
            .map_err(|_| wrong("write it like 2027-01-31")),
        Type::Time => kind
            .read(&Term::string(
                text.trim().replace(" UTC", "Z").replace(" +", "+").replace(" -", "-"),
            ))
            .map_err(|_| wrong("write it with its offset, like 2027-01-31T09:00:00Z")),
        Type::Term => parse_term(&text),
        Type::Json => parse_json(&text),
        Type::List(_) | Type::Record(_) => match parse_json(&text) {
            Ok(json) => match surplus(&json, kind) {
                Some(name) => Err(format!("{kind} has no member {name}")),
                None => kind
                    .read(&json)
                    .map_err(|why| why.trim_start_matches([':', ' ', '.']).to_owned()),
            },
            Err(_) => parse_term(&text)
                .and_then(|term| checked(term, kind))
                .map_err(|_| wrong("write it as JSON, such as [\"a\", \"b\"] or {\"x\": 1}")),
        },
    }
}

/// Returns `2027/1/31`, `31.01.2027` and `2027-01-31 00:00:00` in the form of ISO 8601. `01/02/2027` may be either of two days.
fn iso_date(text: &str) -> String {
    let day =
        [" 00:00:00", "T00:00:00"].iter().find_map(|it| text.strip_suffix(it)).unwrap_or(text);
    let by_points: Vec<_> = day.rsplit('.').collect();
    let parts = if by_points.len() == 3 { by_points } else { day.split(['-', '/']).collect() };
    match parts[..] {
        [year, month, day] if year.len() == 4 => format!("{year}-{month:0>2}-{day:0>2}"),
        _ => text.to_owned(),
    }
}

/// Parses a number that may have zeros in front.
fn padded_number(text: &str) -> Option<Term> {
    let text = tidied(text.trim());
    let (sign, mut digits) = text.strip_prefix('-').map_or(("", &*text), |rest| ("-", rest));
    while let [b'0', b'0'..=b'9', ..] = digits.as_bytes() {
        digits = &digits[1..];
    }
    number(&[sign, digits].concat())
}

/// Returns the name of a member that a record would drop.
fn surplus<'a>(json: &'a Term, kind: &Type) -> Option<&'a Term> {
    let mut parts = json.parts().flat_map(Term::parts);
    match (required(kind), json.predicate()?) {
        (Type::List(of), ("array", 1)) => parts.find_map(|item| surplus(item, of)),
        (Type::Record(record), ("object", 1)) => parts.find_map(|member| {
            let (name, value) = (member.parts().next()?, member.parts().nth(1)?);
            let place = name.predicate().and_then(|it| record.position(it.0));
            place.map_or(Some(name), |n| surplus(value, &record.columns[n].kind))
        }),
        _ => None,
    }
}
