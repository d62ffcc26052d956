//! Blobs: files of a space that facts name by their hash.

use crate::find::Search;
use crate::locks::lock;
use crate::part::Files;
use crate::store::Intake;
use crate::types::{Audience, Hash, Wanted};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Seek;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use synod_api::{ErrorBody, error};
use synod_capability::Host;
use synod_space::Space;
use synod_store::folder::LOCAL;

type Fetch = Shared<BoxFuture<'static, Result<PathBuf, ErrorBody>>>;
/// The blobs that are being fetched, by space and hash. Each has a job, which bounds their number.
pub(crate) type BlobFetches = Mutex<BTreeMap<(Hash, Hash), Fetch>>;

impl Files {
    /// Copies a regular file into the store as a blob of a space, whose members may fetch it. Returns its hash.
    pub async fn add_blob(
        self: &Arc<Self>,
        _host: &Arc<dyn Host>,
        space: &Space,
        mut file: File,
    ) -> Result<[u8; 32], ErrorBody> {
        let space = Hash(space.id());
        self.in_store(move |store| {
            let found =
                file.metadata().ok().filter(|found| found.is_file() && file.rewind().is_ok());
            let found =
                found.ok_or_else(|| error("bad_request", "a blob is made of a regular file"))?;
            let audience = Audience::Space(space);
            let mut intake = Intake::new(store, &audience)?;
            store.room.check(found.len())?;
            let hash = intake.take(file, None)?.hash;
            store.sync(&audience)?;
            store.link(space, hash)?;
            Ok(hash.0)
        })
        .await
    }

    /// Returns `DATA/blobs/SPACE/HASH`, a file that must only be read. If it is not here it is fetched from the space's
    /// members, which goes on if the caller is dropped. The code is `not_found` if none that answers has it.
    pub async fn blob_path(
        self: &Arc<Self>,
        host: &Arc<dyn Host>,
        space: &Space,
        hash: [u8; 32],
    ) -> Result<PathBuf, ErrorBody> {
        let key @ (id, hash) = (Hash(space.id()), Hash(hash));
        if let Some(path) = self.in_store(move |store| store.link(id, hash)).await? {
            return Ok(path);
        }
        let name = space.name().to_owned();
        let absent = error("not_found", format!("no member of {name} that answers has {hash}"));
        if name == LOCAL {
            return Err(absent);
        }
        let fetch = {
            let mut fetches = lock(&self.blob_fetches);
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
                        lock(&files.blob_fetches).remove(&key);
                        match fetched {
                            Err(e) if e.code == "not_found" => Err(absent),
                            fetched => fetched?.ok_or(absent),
                        }
                    });
                    let ended =
                        task.map(|ended| ended.map_err(|e| error("internal", e.to_string()))?);
                    fetches.entry(key).or_insert(ended.boxed().shared()).clone()
                }
            }
        };
        fetch.await
    }
}
