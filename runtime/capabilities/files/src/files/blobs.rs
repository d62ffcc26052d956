//! Blobs: files of a space that facts name by their hash.

use super::Files;
use super::fetch::Located;
use super::find::Search;
use crate::pieces::Content;
use crate::store::{Intake, Storing};
use crate::types::{Audience, Hash, Offer, Wanted};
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
use synod_capability::Host;
use synod_net::Place;
use synod_space::Space;
use synod_store::folder::LOCAL;

type Fetch = Shared<BoxFuture<'static, Result<PathBuf, ErrorBody>>>;
/// The blobs that are being fetched, by space and hash. Each has a job, which bounds their number.
pub(crate) type BlobFetches = Mutex<BTreeMap<(Hash, Hash), Fetch>>;

impl Files {
    /// Copies a regular file into the store as a blob of a space, whose members may fetch it.
    pub(super) async fn add_blob(&self, space: &Space, mut file: File) -> Result<Offer, ErrorBody> {
        let (space, index) = (Hash(space.id()), space.feed().applied());
        self.in_store(move |store| {
            let found =
                file.metadata().ok().filter(|found| found.is_file() && file.rewind().is_ok());
            let found =
                found.ok_or_else(|| error(Code::BadRequest, "a blob must be a regular file"))?;
            let audience = Audience::Space(space);
            let mut intake = Intake::new(store, &audience)?;
            store.room.check(found.len())?;
            let Content { hash, size } = intake.take(file, None)?;
            store.sync(&audience)?;
            store.link_stored(space, hash, Some(Storing { index, at: Some(Instant::now()) }))?;
            Ok(Offer::of_blob(space, hash, size))
        })
        .await
    }

    /// Notes that a program has stored a blob that is here, at an index, so that it stays for the fact that follows.
    pub(super) async fn renew_blob(
        &self,
        space: &Space,
        hash: Hash,
        index: u64,
    ) -> Result<(), ErrorBody> {
        let space = Hash(space.id());
        self.in_store(move |store| {
            store.sync(&Audience::Space(space))?;
            let linked = store.link_stored(
                space,
                hash,
                Some(Storing { index, at: Some(Instant::now()) }),
            )?;
            let gone = || {
                error(Code::NotFound, format!("the blob {hash} was removed while it was copied"))
            };
            linked.map(drop).ok_or_else(gone)
        })
        .await
    }

    /// Returns `DATA/blobs/SPACE/HASH`, a file that must only be read. If it is not here it is fetched from the space's
    /// members, which goes on if the caller is dropped. The code is `not_found` if none that answers has it. The first
    /// choice is a member that has `offered` it.
    pub(super) async fn blob_path(
        self: &Arc<Self>,
        host: &Arc<dyn Host>,
        space: &Space,
        hash: Hash,
        offered: Option<(Place, Offer)>,
    ) -> Result<PathBuf, ErrorBody> {
        let key @ (id, hash) = (Hash(space.id()), hash);
        let name = space.name().to_owned();
        let here = self.in_store(move |store| match store.link(id, hash)? {
            None => store.take_restored(&name).and_then(|()| store.link(id, hash)),
            path => Ok(path),
        });
        if let Some(path) = here.await? {
            return Ok(path);
        }
        let name = space.name();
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
                            let located = match offered {
                                Some((place, offer)) => Located::at(place, offer, search),
                                None => files.locate(&*host, search).await?,
                            };
                            files.fetch(&*host, located, &job).await?;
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
