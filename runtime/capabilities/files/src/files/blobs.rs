//! Blobs: files of a space that facts name by their hash.

use super::Files;
use super::find::Search;
use crate::store::{Intake, Storing};
use crate::types::{Audience, Hash, Wanted};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Seek;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;
use synod_api::{Code, ErrorBody, error};
use synod_capability::{Call, Host, text_of};
use synod_space::Space;
use synod_store::folder::LOCAL;
use synod_term::Term;

type Fetch = Shared<BoxFuture<'static, Result<PathBuf, ErrorBody>>>;
/// The blobs that are being fetched, by space and hash. Each has a job, which bounds their number.
pub(crate) type BlobFetches = Mutex<BTreeMap<(Hash, Hash), Fetch>>;

/// What `blob/2` and `blob_file/2` of programs ask for.
pub(crate) const PREDICATES: &[&str] = &["blob", "blob_file"];

impl Files {
    /// Solves one of [`PREDICATES`].
    pub(crate) async fn solve_blob(
        self: Arc<Self>,
        host: Arc<dyn Host>,
        call: Call,
    ) -> Result<Term, ErrorBody> {
        if let Some(file) = call.file {
            return Ok(Term::string(self.add_blob(&call.space, file).await?.to_string()));
        }
        let named = if let Term::Compound(_, args) = &call.goal { args.first() } else { None };
        let Some(hash) = named.and_then(|hash| Hash::parse(text_of(hash))) else {
            return Ok(Term::atom("invalid"));
        };
        match self.blob_path(&host, &call.space, hash).await {
            Ok(path) => Ok(Term::structure("file", [Term::string(path.to_string_lossy())])),
            Err(why) if matches!(why.code, Code::NotFound | Code::Unreachable) => Ok(Term::EMPTY),
            Err(why) => Err(why),
        }
    }

    /// Copies a regular file into the store as a blob of a space, whose members may fetch it. Returns its hash.
    async fn add_blob(&self, space: &Space, mut file: File) -> Result<Hash, ErrorBody> {
        let (space, index) = (Hash(space.id()), space.feed().applied());
        self.in_store(move |store| {
            let found =
                file.metadata().ok().filter(|found| found.is_file() && file.rewind().is_ok());
            let found =
                found.ok_or_else(|| error(Code::BadRequest, "a blob must be a regular file"))?;
            let audience = Audience::Space(space);
            let mut intake = Intake::new(store, &audience)?;
            store.room.check(found.len())?;
            let hash = intake.take(file, None)?.hash;
            store.sync(&audience)?;
            store.link_stored(space, hash, Some(Storing { index, at: Some(Instant::now()) }))?;
            Ok(hash)
        })
        .await
    }

    /// Returns `DATA/blobs/SPACE/HASH`, a file that must only be read. If it is not here it is fetched from the space's
    /// members, which goes on if the caller is dropped. The code is `not_found` if none that answers has it.
    async fn blob_path(
        self: &Arc<Self>,
        host: &Arc<dyn Host>,
        space: &Space,
        hash: Hash,
    ) -> Result<PathBuf, ErrorBody> {
        let key @ (id, hash) = (Hash(space.id()), hash);
        if let Some(path) = self.in_store(move |store| store.link(id, hash)).await? {
            return Ok(path);
        }
        let name = space.name().to_owned();
        let absent = error(Code::NotFound, format!("no member of {name} that answers has {hash}"));
        if name == LOCAL {
            return Err(absent);
        }
        let fetch = {
            let mut fetches = self.blob_fetches.lock();
            match fetches.get(&key) {
                Some(fetch) => fetch.clone(),
                None => {
                    let (files, host, job) = (self.clone(), host.clone(), self.jobs.begin(hash)?);
                    let (wanted, space) = (Wanted::Hash(hash), Some(space.clone()));
                    let task = tokio::spawn(async move {
                        let fetched = async {
                            let search = Search { wanted, space, is_hasty: true };
                            files.fetch(&*host, files.locate(&*host, search).await?, &job).await?;
                            files.in_store(move |store| store.link(id, hash)).await
                        };
                        let fetched = fetched.await;
                        files.blob_fetches.lock().remove(&key);
                        match fetched {
                            Err(e) if e.code == Code::NotFound => Err(absent),
                            fetched => fetched?.ok_or(absent),
                        }
                    });
                    let ended = task
                        .map(|ended| ended.map_err(|e| error(Code::Internal, e.to_string()))?);
                    fetches.entry(key).or_insert(ended.boxed().shared()).clone()
                }
            }
        };
        fetch.await
    }
}
