//! Taking what a client shares into the store.

use super::Files;
use crate::manifest::{self, MAX_MANIFEST_BYTES, MAX_MEMBERS, Member, PrivateFolders};
use crate::names::{MAX_NAME_BYTES, check_name, check_path, printable};
use crate::pieces::Content;
use crate::store::{Intake, Store};
use crate::types::{Audience, Hash, Item, Kind, LeftOut, Offer, ShareQuery};
use axum::body::Body;
use bytes::{Buf, Bytes};
use http_body_util::BodyExt;
use std::collections::BTreeSet;
use std::io::{self, ErrorKind, Read};
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_capability::Host;
use synod_store::folder::LOCAL;
use tokio::runtime::Handle;
use tokio::time::timeout;

/// How long a client may send nothing.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(60);
/// The largest [`Item`] as JSON.
const MAX_ITEM_BYTES: u64 = 16 << 10;

/// The body of a request, for a thread that may block.
struct BodyReader {
    body: Body,
    chunk: Bytes,
    runtime: Handle,
}

impl Read for BodyReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            let next = async { timeout(SILENCE_TIMEOUT, self.body.frame()).await };
            match self.runtime.block_on(next) {
                Ok(None) => return Ok(0),
                Ok(Some(Ok(frame))) => self.chunk = frame.into_data().unwrap_or_default(),
                _ => {
                    return Err(io::Error::new(
                        ErrorKind::ConnectionAborted,
                        "the upload was interrupted or timed out",
                    ));
                }
            }
        }
        let len = buffer.len().min(self.chunk.len());
        self.chunk.copy_to_slice(&mut buffer[..len]);
        Ok(len)
    }
}

fn audience_of(host: &dyn Host, query: &ShareQuery) -> Result<Audience, ErrorBody> {
    let say = "say who may fetch it, with one of --space NAME, --group NAME and --open";
    match (&query.space, &query.group, query.open) {
        (Some(space), None, false) => Ok(Audience::Space(Hash(host.space(space)?.id()))),
        (None, Some(group), false) => {
            if group.is_empty() || group.len() > MAX_NAME_BYTES || printable(group) != *group {
                return Err(error(
                    Code::Name,
                    "a group's name must have 1 to 255 bytes, and no control characters",
                ));
            }
            Ok(Audience::Group(group.clone()))
        }
        (None, None, true) => Ok(Audience::Open),
        (None, None, false) => {
            let mut shared = host.spaces().into_iter().filter(|space| space.name() != LOCAL);
            match (shared.next(), shared.next()) {
                // Not that one itself: it may be the only one because the default is closed or was left.
                (Some(_), None) => Ok(Audience::Space(Hash(host.shared_space(None)?.id()))),
                _ => Err(error(Code::BadRequest, say)),
            }
        }
        _ => Err(error(Code::BadRequest, say)),
    }
}

impl Files {
    pub(crate) async fn share(
        &self,
        host: &dyn Host,
        query: ShareQuery,
        body: Body,
    ) -> Result<Offer, ErrorBody> {
        let name = &query.name;
        let is_hash = Hash::parse(name).map(|_| "a name must not look like a hash");
        if let Some(why) = check_name(name).err().or(is_hash) {
            return Err(error(Code::Name, format!("{name:?}: {why}; give another with --name")));
        }
        let audience = audience_of(host, &query)?;
        let net = match audience {
            Audience::Space(_) => self.joined(),
            _ => Some(host.net().await?),
        };
        let body = BodyReader { body, chunk: Bytes::new(), runtime: Handle::current() };
        let offer = self.in_store(move |store| take(store, audience, query, body)).await?;
        net.inspect(|net| net.announce());
        Ok(offer)
    }
}

fn take(
    store: &Store,
    audience: Audience,
    query: ShareQuery,
    mut body: impl Read,
) -> Result<Offer, ErrorBody> {
    let mut intake = Intake::new(store, &audience)?;
    let (kind, Content { hash, size }) = match query.folder {
        true => (Kind::Folder, take_folder(&mut intake, &mut body, query.private)?),
        false => (Kind::File, intake.take(body, query.size)?),
    };
    store.sync(&audience)?;
    let private = query.private && kind == Kind::File;
    let offer = Offer { hash, audience, kind, name: query.name, size, total: size, private };
    match kind {
        Kind::Folder => store.add_members(&offer).map(|(offer, _)| offer),
        _ => store.add(&offer).map(|_| offer),
    }
}

/// Takes the files of a folder, and then their manifest, which it returns.
fn take_folder(
    intake: &mut Intake<'_>,
    body: &mut impl Read,
    is_private: bool,
) -> Result<Content, ErrorBody> {
    let mut private_folders = PrivateFolders::from_iter(is_private.then(String::new));
    let (mut members, mut path_bytes, mut lacking) = (Vec::new(), 0, LeftOut::default());
    let malformed = |e| {
        error(
            Code::BadRequest,
            format!("the upload is not a valid folder, or was interrupted: {e}"),
        )
    };
    while let Some(Item { path, size, executable, private, left_out }) =
        next_item(body).map_err(malformed)?
    {
        if let Some(why) = left_out {
            lacking.add(&path, &why);
            continue;
        }
        check_path(&path)
            .map_err(|why| error(Code::Name, format!("{path:?}: {why}; rename it")))?;
        path_bytes += path.len() as u64;
        let is_private_folder = private && size.is_none();
        if members.len() >= MAX_MEMBERS && !is_private_folder || path_bytes > MAX_MANIFEST_BYTES {
            let why = format!(
                "a folder can have at most {MAX_MEMBERS} files: share its parts, or an archive"
            );
            return Err(error(Code::TooLarge, why));
        }
        if is_private_folder {
            private_folders.insert(path);
            continue;
        }
        let content = size.map(|size| intake.take(body.by_ref().take(size), Some(size)));
        let hash = content.transpose()?.map(|content| content.hash);
        members.push(Member { path, hash, size: size.unwrap_or(0), executable, private });
    }
    members.extend(empty_folders(&private_folders, &members));
    let bytes = manifest::encode_part(members, lacking, private_folders);
    manifest::decode(&bytes)
        .map_err(|why| error(Code::BadRequest, format!("the folder: {why}")))?;
    intake.take(&bytes[..], None)
}

/// Returns those of the private folders that have nothing below them, as members.
fn empty_folders(folders: &PrivateFolders, members: &[Member]) -> Vec<Member> {
    let paths = members.iter().map(|member| &member.path).chain(folders);
    let parents: BTreeSet<&str> =
        paths.flat_map(|path| path.match_indices('/').map(|(end, _)| &path[..end])).collect();
    let empty = folders.iter().filter(|path| !path.is_empty() && !parents.contains(path.as_str()));
    let member = |path| Member { path, hash: None, size: 0, executable: false, private: false };
    empty.cloned().map(member).collect()
}

fn next_item(body: &mut impl Read) -> io::Result<Option<Item>> {
    let mut len = [0; 4];
    body.read_exact(&mut len)?;
    match u64::from(u32::from_be_bytes(len)) {
        0 => Ok(None),
        len @ 1..=MAX_ITEM_BYTES => Ok(Some(serde_json::from_reader(body.take(len))?)),
        _ => Err(io::Error::other("an item is too long")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]

        #[test]
        fn a_folder_that_is_cut_off_leaves_nothing(cut in 1..45usize) {
            let item = br#"{"path":"a","size":3}"#;
            let one = [&(item.len() as u32).to_be_bytes()[..], item, b"abc"].concat();
            let body = [&one[..], b"\0\0\0\x0c", br#"{"path":"b"}"#, &[0; 4]].concat();
            let data = tempfile::tempdir().unwrap();
            let store = Store::new(data.path());
            let (name, space, group) = ("f".to_owned(), None, None);
            let query = ShareQuery { name, space, group, open: true, folder: true, size: None, private: false };
            prop_assert!(take(&store, Audience::Open, query.clone(), &body[..body.len() - cut]).is_err());
            prop_assert_eq!(store.room.used(), 0);
            prop_assert_eq!(std::fs::read_dir(store.folder(&Audience::Open)).unwrap().count(), 0);
            let offer = take(&store, Audience::Open, query, &body[..]).unwrap();
            prop_assert_eq!(store.room.used(), offer.size + 3);
        }
    }
}
