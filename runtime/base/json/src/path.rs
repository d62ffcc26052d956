//! Parts of a JSON term.

use crate::error::Error;
use crate::shape::{Shape, items, key, member, shape};
use synod_term::Term;

enum Step<'a> {
    Key(&'a str),
    /// From 0. `None` is outside of any array.
    Index(Option<usize>),
}

/// Returns the value at a path, which is a key, an index from 0, or a list of these. Of equal keys the last one counts,
/// as in JavaScript.
pub fn get(json: &Term, path: &Term) -> Result<Option<Term>, Error> {
    let path = items(path).unwrap_or_else(|_| std::slice::from_ref(path).into());
    let steps = path.iter().map(|step| match step {
        Term::Integer(n) => Ok(Step::Index(usize::try_from(*n).ok())),
        Term::Big(_) => Ok(Step::Index(None)),
        _ => key(step).map(Step::Key),
    });
    let steps = steps.collect::<Result<Vec<_>, _>>()?;
    if steps.len() > crate::error::MAX_DEPTH { Err(Error::TooDeep) } else { follow(json, &steps) }
}

fn follow(json: &Term, steps: &[Step<'_>]) -> Result<Option<Term>, Error> {
    let shape = shape(json)?;
    let Some((step, rest)) = steps.split_first() else { return Ok(Some(json.clone())) };
    let found = match (&shape, step) {
        (Shape::Array(items), Step::Index(Some(n))) => items.get(*n),
        (Shape::Object(pairs), Step::Key(wanted)) => {
            pairs.iter().try_fold(None, |last, pair| {
                member(pair).map(|(key, value)| if key == *wanted { Some(value) } else { last })
            })?
        }
        _ => None,
    };
    found.map_or(Ok(None), |value| follow(value, rest))
}
