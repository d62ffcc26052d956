//! The objects of a JSON file that has not one a line: an array, or objects over several lines. One at a time is in memory.

use super::decode::line_feeds;
use super::read::ReadError;
use super::source::Source;
use serde_json::value::RawValue;
use std::io::Read;

/// What was read last.
#[derive(Clone, Copy, PartialEq)]
enum After {
    /// Nothing, or something outside of an array.
    Top,
    Bracket,
    Item,
    Comma,
}

/// Returns the text of the value with which a text begins.
fn first_value(text: &str) -> Option<serde_json::Result<&str>> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<&RawValue>();
    Some(values.next()?.map(RawValue::get))
}

/// Whether a text needs this reader.
pub(super) fn is_spread(text: &str) -> bool {
    let text = text.trim_start();
    text.starts_with('[')
        || text.lines().next().is_some_and(|line| line.trim_end() == "{")
        || matches!(first_value(text), Some(Ok(first)) if first.contains('\n'))
}

/// Returns the first object of such a text, or what stands in its place; `None` for an empty array.
pub(super) fn first(text: &str) -> Option<&str> {
    let text = text.trim_start();
    let text = text.strip_prefix('[').unwrap_or(text).trim_start();
    (!text.starts_with(']')).then(|| first_value(text).and_then(Result::ok).unwrap_or(text))
}

/// Passes the line and the text of each object to `take`, as long as that returns true.
pub(super) fn read(
    mut source: Source<impl Read>,
    mut take: impl FnMut(usize, &str) -> bool,
) -> Result<(), ReadError> {
    let (mut at, mut after) = (0, After::Top);
    loop {
        let rest = source.text[at..].trim_ascii_start();
        let start = source.text.len() - rest.len();
        source.before += line_feeds(&source.text[at..start]);
        let line = source.before + 1;
        let wrong = |why: &str| ReadError { line, why: why.to_owned() };
        (at, after) = match (rest.bytes().next(), after) {
            (Some(b'['), After::Top) => (start + 1, After::Bracket),
            (Some(b']'), After::Bracket | After::Item) => (start + 1, After::Top),
            (Some(b','), After::Item) => (start + 1, After::Comma),
            (Some(_), After::Item) => return Err(wrong("invalid JSON: expected `,` or `]`")),
            (Some(b'{') | None, _) => match first_value(rest) {
                Some(Ok(object)) if !take(line, object) => return Ok(()),
                Some(Ok(object)) => {
                    source.before += line_feeds(object);
                    (start + object.len(), if after == After::Top { after } else { After::Item })
                }
                // An object that is cut within a number has another error than that of the end.
                _ if !source.has_ended && rest.len() <= synod_json::MAX_BYTES => {
                    source.text.drain(..start);
                    source.fill()?;
                    (0, after)
                }
                None if after == After::Top => return Ok(()),
                Some(Err(e)) if !e.is_eof() => {
                    let why = e.to_string();
                    let why =
                        format!("invalid JSON: {}", why.split(" at line ").next().unwrap_or(&why));
                    return Err(ReadError { line: source.before + e.line(), why });
                }
                _ if source.has_ended => {
                    return Err(wrong("the JSON does not end: is the file cut off?"));
                }
                _ => {
                    return Err(wrong(&format!(
                        "the object is longer than {} MiB",
                        synod_json::MAX_BYTES >> 20
                    )));
                }
            },
            (Some(_), _) => return Err(wrong("expected a row as an object, such as {\"id\": 1}")),
        };
    }
}
