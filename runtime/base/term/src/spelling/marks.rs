//! The spellings of a term as a short text, which travels beside its normal form. `gossip.cddl` describes it.

use crate::{Term, chars};

/// Returns the marks of an encoded term; `None` if marks cannot say its spelling.
pub fn marks(spelled: &[u8]) -> Option<String> {
    let mut term = Term::decode_spelled(spelled).ok()?;
    let (mut marks, mut skipped) = (String::new(), 0u32);
    each_place(&mut term, |part| {
        if part.is_spelled_top() {
            marks.extend((skipped > 0).then(|| skipped.to_string()));
            marks.push(if matches!(part, Term::Atom(_)) { 'a' } else { 's' });
            skipped = 0;
        } else {
            skipped += 1;
        }
    });
    (with_marks(&super::normal(spelled), &marks)? == spelled).then_some(marks)
}

/// Returns the spelled term of a normal form and its marks; `None` if they do not fit.
pub fn with_marks(normal: &[u8], marks: &str) -> Option<Vec<u8>> {
    let mark = |text: &str| {
        let number = text.strip_suffix(['a', 's'])?;
        Some((if number.is_empty() { 0u32 } else { number.parse().ok()? }, text.ends_with('a')))
    };
    let mut marks =
        marks.split_inclusive(['a', 's']).rev().map(mark).collect::<Option<Vec<_>>>()?;
    let mut term = Term::decode(normal).ok()?;
    each_place(&mut term, |part| match marks.pop() {
        Some((0, is_atom)) => {
            *part = match &*part {
                Term::String(text) => Term::List(chars(text).collect()),
                Term::Rational(it) => super::as_compound(it),
                Term::Float(_) => Term::Float(-0.0),
                _ if is_atom => Term::Atom("[]".into()),
                _ => Term::String("".into()),
            }
        }
        Some((skipped, is_atom)) => marks.push((skipped - 1, is_atom)),
        None => {}
    });
    term.encode().ok().filter(|_| marks.is_empty())
}

/// Visits the parts that have or could have a spelling, from left to right.
fn each_place(term: &mut Term, mut visit: impl FnMut(&mut Term)) {
    let mut pending = vec![term];
    while let Some(part) = pending.pop() {
        if part.is_spelled_top()
            || *part == Term::EMPTY
            || matches!(part, Term::String(_) | Term::Rational(_) | Term::Float(0.0))
        {
            visit(part);
        } else {
            let first = pending.len();
            pending.extend(part.parts_mut());
            pending[first..].reverse();
        }
    }
}
