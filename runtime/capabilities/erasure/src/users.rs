//! The user whom a request to forget names. The log has users as the callers of writes, each sealed by a key of their own.

use super::unsealed::Plain;
use synod_api::{Code, ErrorBody, error};
use synod_capability::blocking;
use synod_core::subject::{KeyRing, user_subject};
use synod_history::was_forgotten;
use synod_space::Space;
use synod_store::past::At;
use synod_term::Term;

/// A name that is a user's, or may have been in a part of the log that this node lacks.
pub(crate) struct User {
    /// The user as a subject.
    pub(crate) subject: Vec<u8>,
    /// The user's calls in this node's log.
    pub(crate) calls: u64,
    /// Whether it is certain that there was such a user.
    pub(crate) is_known: bool,
}

/// Returns the name in `ann`, `"ann"`, `42` or `user(ann)`.
pub(crate) fn name_in(subject: &Term) -> Option<String> {
    let is_wrapped = subject.predicate() == Some(("user", 1));
    match if is_wrapped { subject.parts().next()? } else { subject } {
        Term::Atom(text) | Term::String(text) => Some(text.to_string()),
        number @ (Term::Integer(_) | Term::Big(_)) => Some(number.to_string()),
        _ => None,
    }
}

/// Searches the log for a user. With `force`, any name may be one.
pub(crate) async fn find(
    space: &Space,
    keys: &KeyRing,
    name: &str,
    force: bool,
) -> Result<Option<User>, ErrorBody> {
    let Some(term) = keys.sealed_user(name) else { return Ok(None) };
    let bytes = term.encode().map_err(|e| error(Code::BadRequest, e.to_string()))?;
    let past = space.past().await.map_err(|e| e.body())?;
    let search = move || {
        // A log that cannot be read must not keep anybody from being forgotten.
        let found = Plain { term, bytes }.search(&past);
        let is_whole = found.is_ok() && past.place_before(At::Index(0)).is_ok();
        Ok::<_, ErrorBody>((found.iter().flatten().map(|it| it.count).sum::<u64>(), is_whole))
    };
    let ((calls, is_whole), subject) = (blocking(search).await?, user_subject(name));
    let is_known = calls > 0 || was_forgotten(keys, &subject);
    Ok((is_known || !is_whole || force).then_some(User { subject, calls, is_known }))
}
