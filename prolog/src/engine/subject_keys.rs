//! The keys by which the facts in a base are read that say something of subjects.

use super::ask::ask_node;
use super::link::Link;
use crate::frame::Ask;
use crate::terms::arguments::chars;
use crate::terms::errors::{self, Ball};
use std::collections::BTreeSet;
use synod_core::subject::{KeyId, KeyRing};

/// Keys that are requested at once, at most. The answer is a term.
const MAX_KEYS: usize = 16_384;

/// Asks the node for keys. Those of forgotten subjects are missing.
pub(super) fn subject_keys(link: &mut Link, ids: BTreeSet<KeyId>) -> Result<KeyRing, Ball> {
    let ids: Vec<u64> = ids.into_iter().map(|id| id.0).collect();
    let mut all = KeyRing::missing();
    for some in ids.chunks(MAX_KEYS) {
        let answer = chars(&ask_node(link, Ask::SubjectKeys { ids: some.to_vec() })?);
        let keys = KeyRing::from_text(&answer).ok_or_else(|| errors::system("malformed keys"))?;
        all.extend(keys);
    }
    Ok(all)
}
