//! The stored form of a waiting branch: `branch(N, Phase, Wait, Place, Next)`.
//!
//! A large one is stored as its *outline*, with a shortened wait, and with `'$packed'(Digest, Top)` in place of `Next`. Its
//! [parts] hold `Wait-Next`.

use super::brief::brief;
use super::parts::{self, Parts};
use super::tokens::{bytes_of, tokens_with};
use crate::terms::arguments::{arguments, take};
use synod_term::{Term, TermError};

const PACKED: &str = "$packed";
/// A branch is large if it has more bytes than this without its names and places.
const MAX_SMALL_BYTES: usize = 1024;
/// A larger value is kept only if the rest of its clause needs it.
const MAX_UNUSED_BYTES: usize = 4096;

/// What a branch will do, whatever the files, the lines and the variables of its program are called.
pub struct Essence {
    /// Equal for branches that will do the same.
    pub digest: i64,
    /// Whether the branch is stored in parts, where the feature level allows that.
    pub is_large: bool,
}

/// Returns the essence of a branch or an outline.
pub fn essence(branch: &Term) -> Result<Essence, TermError> {
    let [_, _, wait, _, next] = arguments(branch) else {
        return Err(TermError::NotNormal("a branch"));
    };
    if let (Some((PACKED, 2)), [Term::Integer(digest), _]) = (next.predicate(), arguments(next)) {
        return Ok(Essence { digest: *digest, is_large: true });
    }
    fn shown<'a>(name: &str, args: &'a [Term]) -> Option<Vec<&'a Term>> {
        match (name, args) {
            ("$in", [env, goal]) => Some(env.parts().take(1).chain([goal]).collect()),
            ("$at", [_, _, goal]) | ("$lost", [goal, _]) => Some(vec![goal]),
            ("permission_error", [action, choice, _])
                if action.predicate() == Some(("backtrack", 0)) =>
            {
                Some(vec![action, choice])
            }
            _ => None,
        }
    }
    let mut tokens = tokens_with(wait, shown)?;
    // The last argument is the trace.
    tokens.extend(tokens_with(next, |name, args| match std::ptr::eq(args, arguments(next)) {
        true => Some(args.iter().take(3).collect()),
        false => shown(name, args),
    })?);
    let (mut hasher, mut bytes) = (blake3::Hasher::new(), 0);
    for token in tokens {
        bytes += bytes_of(&token);
        match token {
            Term::Integer(n) => hasher.update(&[0xff]).update(&n.to_le_bytes()),
            Term::Atom(text) => hasher.update(&[0xfe]).update(text.as_bytes()),
            Term::String(text) => hasher.update(&[0xfd]).update(text.as_bytes()),
            other => hasher.update(&[0xfc]).update(&other.encode()?),
        };
    }
    let digest = hasher.finalize().as_bytes().first_chunk().copied().unwrap_or_default();
    Ok(Essence { digest: i64::from_le_bytes(digest), is_large: bytes > MAX_SMALL_BYTES })
}

/// Returns the wait of a large branch as its outline has it.
pub fn outline_of_wait(branch: &Term) -> Option<Term> {
    let wait = arguments(branch).get(2)?;
    Some(if is_packed(branch) { wait.clone() } else { brief(wait) })
}

/// Whether a value is an outline.
pub fn is_packed(branch: &Term) -> bool {
    branch.predicate() == Some(("branch", 5))
        && arguments(branch)[4].predicate() == Some((PACKED, 2))
}

/// Turns a branch into its outline if it is large, and returns its parts.
pub(crate) fn pack(branch: &mut Term) -> Result<Option<Parts>, TermError> {
    if !exceeds(branch, MAX_SMALL_BYTES) {
        return Ok(None);
    }
    omit_unused(branch);
    let Essence { digest, is_large: true } = essence(branch)? else { return Ok(None) };
    let Term::Compound(_, args) = branch else { return Ok(None) };
    let short = brief(&args[2]);
    let whole = Term::structure("-", [std::mem::replace(&mut args[2], short), take(&mut args[4])]);
    let (top, parts) = parts::split(&whole)?;
    args[4] = Term::structure(PACKED, [Term::Integer(digest), top]);
    Ok(Some(parts))
}

/// Returns the branch that an outline stands for. `None` if its parts are damaged.
pub fn unpack(outline: &Term, parts: &Parts) -> Option<Term> {
    let [n, phase, _, place, packed] = arguments(outline) else { return None };
    let Term::Compound(_, whole) = parts::join(arguments(packed).get(1)?, parts)? else {
        return None;
    };
    let [wait, next] = whole.try_into().ok()?;
    Some(Term::structure("branch", [n.clone(), phase.clone(), wait, place.clone(), next]))
}

/// Whether a term has more than about so many bytes.
pub(crate) fn exceeds(term: &Term, max: usize) -> bool {
    let (mut open, mut bytes) = (vec![term], 0);
    while let Some(part) = open.pop().filter(|_| bytes <= max) {
        bytes += if let Term::Compound(name, _) = part { 4 + name.len() } else { bytes_of(part) };
        open.extend(part.parts().take(max));
    }
    bytes > max
}

/// Replaces large bindings that no goal needs by `'$omitted'(Beginning)`. A recursion over a list has one in each frame.
fn omit_unused(branch: &mut Term) {
    let mut rest = branch.parts_mut().nth(4).and_then(|next| next.parts_mut().nth(2));
    while let Some(Term::Compound(name, args)) = rest {
        if let ("$in", [env, goal]) = (&**name, &mut args[..]) {
            let bindings = env.parts_mut().skip(3).flat_map(Term::parts_mut);
            for value in bindings.filter_map(|it| it.parts_mut().nth(1)) {
                if exceeds(value, MAX_UNUSED_BYTES) && !occurs_in(value, goal) {
                    *value = Term::structure("$omitted", [brief(value)]);
                }
            }
        }
        rest = match &**name {
            "," | ";" | "->" | "catch" => args.first_mut(),
            "$in" | "$at" | "$apart" => args.last_mut(),
            _ => None,
        };
    }
}

fn occurs_in(value: &Term, goal: &Term) -> bool {
    let mut open = vec![goal];
    while let Some(part) = open.pop() {
        if part.functor() == value.functor() && part == value {
            return true;
        }
        open.extend(part.parts().skip(usize::from(part.predicate() == Some(("$in", 2)))));
    }
    false
}
