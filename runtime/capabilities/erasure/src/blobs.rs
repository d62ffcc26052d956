//! The blobs of a subject. Their bytes are not sealed, so the space has each node remove them ([`synod_core::blobs`]).
//! That is committed before the facts and the key go: afterwards nobody could tell which they were.

use super::unsealed::Plain;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error, stopping};
use synod_core::blobs::{BlobHash, erasing, hashes_in, named};
use synod_core::command::Op;
use synod_core::kb::End;
use synod_core::subject::Subjects;
use synod_core::transaction::Draft;
use synod_space::{Committed, Space, commit_draft, proposal_error};
use tokio::task::spawn_blocking;

/// Blobs that one command erases, at most.
const MAX_ERASED: usize = 10_000;

/// Hashes, each with an index of the log.
type Hashes = BTreeMap<BlobHash, u64>;

pub(crate) struct Blobs {
    /// From before the key is destroyed.
    subjects: Arc<Subjects>,
    /// The subject as it is sealed.
    sealed: Plain,
    /// The index up to which the log was searched.
    searched: u64,
    erased: Hashes,
}

impl Blobs {
    pub(crate) fn new(subjects: Arc<Subjects>, sealed: Plain) -> Self {
        Self { subjects, sealed, searched: 0, erased: Hashes::new() }
    }

    /// Erases those that the log names in sealed terms of the subject, as far as it was not searched yet.
    pub(crate) async fn erase_in_log(&mut self, space: &Space) -> Result<(), ErrorBody> {
        if self.subjects.declared.is_empty() {
            return Ok(());
        }
        let past = space.past().await.map_err(|e| e.body())?;
        let (subjects, sealed, after) = (self.subjects.clone(), self.sealed.clone(), self.searched);
        let search = spawn_blocking(move || {
            let mut found = Hashes::new();
            // An event may have parts about others, whose blobs stay.
            let end = sealed.each_in_log(&past, after, |index, _, term| {
                let parts = sealed.parents_in(term);
                parts.iter().for_each(|part| note(&mut found, &subjects, index, part));
            });
            // A log that cannot be read must not keep anybody from being forgotten. A later search reports it.
            (end.unwrap_or(after), found)
        });
        let (searched, found) = search.await.map_err(|_| stopping())?;
        self.searched = searched;
        self.erase(space, found).await
    }

    /// Erases those that these facts of the subject name. Each comes with the index at which it was written.
    pub(crate) async fn erase_in_facts(
        &mut self,
        space: &Space,
        facts: Vec<(u64, Bytes)>,
    ) -> Result<(), ErrorBody> {
        let subjects = Arc::clone(&self.subjects);
        let search = spawn_blocking(move || {
            let mut found = Hashes::new();
            facts.iter().for_each(|(index, fact)| note(&mut found, &subjects, *index, fact));
            found
        });
        self.erase(space, search.await.map_err(|_| stopping())?).await
    }

    /// Returns how many of the erased ones no fact names any more.
    pub(crate) async fn count_unnamed(self, space: &Space) -> Result<u64, ErrorBody> {
        if self.erased.is_empty() {
            return Ok(0);
        }
        let kb = space.read_state(|state| state.kb().clone()).await.ok_or_else(stopping)?;
        let (subjects, erased) = (space.subjects().get(), self.erased.into_keys().collect());
        let count = spawn_blocking(move || {
            let named = named(&kb, &subjects, &erased);
            (erased.len() - named.len()) as u64
        });
        count.await.map_err(|_| stopping())
    }

    async fn erase(&mut self, space: &Space, mut found: Hashes) -> Result<(), ErrorBody> {
        // An erasure does not cover a blob that was stored after it.
        found.retain(|hash, named_at| self.erased.get(hash).is_none_or(|at| *at < *named_at));
        for hashes in Vec::from_iter(found.into_keys()).chunks(MAX_ERASED) {
            let facts =
                hashes.iter().filter_map(|it| erasing(&self.subjects.keys, it)?.encode().ok());
            let ops = facts.map(|fact| Op::Assert { end: End::Last, fact: fact.into() }).collect();
            let version = space.read_state(|state| state.index()).await.ok_or_else(stopping)?;
            match commit_draft(space, &[], Draft { version, reads: Vec::new(), ops }).await {
                Committed::At(index) => self.erased.extend(hashes.iter().map(|it| (*it, index))),
                Committed::Refused(why) => return Err(why),
                Committed::NotProposed(why) => return Err(proposal_error(&why)),
                Committed::Conflict(_) | Committed::Unknown(_) => {
                    let text = "the subject's blobs may not be erased: run `synod forget` again";
                    return Err(error(Code::Unknown, text));
                }
            }
        }
        Ok(())
    }
}

/// Adds the hashes in a term that was written at an index.
fn note(found: &mut Hashes, subjects: &Subjects, index: u64, term: &Bytes) {
    let Some(opened) = subjects.open(term).of(term) else { return };
    for hash in hashes_in(&opened) {
        let last = found.entry(hash).or_default();
        *last = index.max(*last);
    }
}
