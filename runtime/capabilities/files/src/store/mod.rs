//! The files of a node on its disk. All methods that touch the disk or the index block.
//!
//! ```text
//! DATA/files/store.json         the version of this format, and the limits
//! DATA/files/entries/ID.json    what is shared or fetched: an `Entry` each
//! DATA/files/AUDIENCE/HASH      the bytes, read-only; HASH.obao is the outboard
//! DATA/files/AUDIENCE/HASH.part what has come so far, with HASH.part-obao and HASH.pieces (`partial`)
//! DATA/files/tmp/               what is being copied in (`intake`)
//! DATA/blobs/SPACE/HASH         a hard link, for programs
//! ```
//!
//! Each audience has its own copy. Otherwise a peer that knows the hash of a secret could offer it to everybody, and
//! this node, which has the bytes already, would serve them on.

mod arrivals;
mod check;
mod intake;
mod load;
mod partial;
mod restored;
mod room;
mod storing;
mod unnamed;

use crate::manifest::{self, Member};
use crate::pieces::Content;
use crate::types::{Audience, Hash, Kind, LeftOut, Offer, Wanted};
pub(crate) use arrivals::Cursor;
pub(crate) use check::damage_error;
use check::stamp;
pub(crate) use intake::Intake;
use parking_lot::Mutex;
pub(crate) use partial::Partial;
pub(crate) use room::Room;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::SystemTime;
pub(crate) use storing::Storing;
use synod_api::clock::unix_micros;
use synod_api::{Code, ErrorBody, error};
use synod_store::folder::replace_file;
pub(crate) use unnamed::Unnamed;

/// The most files, folders and blobs of a node.
const MAX_ENTRIES: usize = 100_000;
const OUTBOARD: &str = "obao";
/// The extensions of what a fetch has brought so far: the record comes first, so that it never outlives the others.
const PARTIAL: [&str; 3] = ["pieces", "part", "part-obao"];

/// What is shared or fetched, as it is stored.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry {
    offer: Offer,
    /// For a blob that no fact has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unnamed: Option<Unnamed>,
    /// For a blob that a program has stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    stored: Option<Storing>,
    /// The files of a folder, once its manifest is there.
    #[serde(skip)]
    members: Option<Vec<(Hash, u64)>>,
}

/// What tells entries apart.
type Id = (Hash, Audience, Kind, String);
/// What tells stored bytes apart.
type Key = (Audience, Hash);

fn id_of(offer: &Offer) -> Id {
    (offer.hash, offer.audience.clone(), offer.kind, offer.name.clone())
}

/// Bytes on the disk.
#[derive(Debug, Default)]
struct Stored {
    /// The entries and intakes that need them. They are removed with the last one.
    uses: usize,
    bytes: u64,
    is_whole: bool,
    /// The file as it was when it was last found to have its hash.
    checked: Option<Stamp>,
    /// The number of its last arrival.
    arrived: u64,
}

/// What changes when a file is written to, or replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stamp {
    inode: u64,
    len: u64,
    modified: Option<SystemTime>,
}

#[derive(Debug, Default)]
struct Index {
    entries: BTreeMap<Id, Entry>,
    stored: BTreeMap<Key, Stored>,
    /// How often bytes have become whole, or have got a further entry.
    arrivals: u64,
}

/// An entry, and how much of it is there.
#[derive(Clone, Debug)]
pub(crate) struct Held {
    pub(crate) offer: Offer,
    pub(crate) stored: u64,
    pub(crate) is_whole: bool,
}

#[derive(Debug)]
pub(crate) struct Store {
    /// The data folder.
    pub(crate) data: PathBuf,
    root: PathBuf,
    pub(crate) room: Room,
    index: Mutex<Index>,
    /// Whether there are entries, for those who must not wait for the index.
    is_used: AtomicBool,
    /// Tells the numbers of its arrivals from those before a restart.
    run: u64,
    /// Held while restored blobs are taken in.
    restoring: Mutex<()>,
}

/// Returns the error for the user of what has happened to a path.
pub(crate) fn disk_error(path: &Path, e: &io::Error) -> ErrorBody {
    match e.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            error(Code::Full, format!("the disk of {} is full: make room", path.display()))
        }
        _ => error(Code::Disk, format!("{}: {e}", path.display())),
    }
}

fn make_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Removes a file if it is there. What stays is found at the next start.
fn discard(path: &Path) {
    match fs::remove_file(path) {
        Err(e) if e.kind() != ErrorKind::NotFound => tracing::warn!("{}: {e}", path.display()),
        _ => {}
    }
}

impl Index {
    fn held(&self, entry: &Entry) -> Held {
        let offer = entry.offer.clone();
        let (mut stored, mut is_whole) = (0, offer.kind != Kind::Folder || entry.members.is_some());
        for (hash, size) in entry.members.iter().flatten().chain([&(offer.hash, offer.size)]) {
            let found = self.stored.get(&(offer.audience.clone(), *hash));
            stored += found.map_or(0, |found| found.bytes.min(*size));
            is_whole &= found.is_some_and(|found| found.is_whole && found.bytes == *size);
        }
        // Files with the same bytes are stored once, and count each.
        Held { stored: if is_whole { offer.total } else { stored }, offer, is_whole }
    }

    fn acquire(&mut self, audience: &Audience, hash: Hash) {
        self.stored.entry((audience.clone(), hash)).or_default().uses += 1;
        self.note_arrival(&(audience.clone(), hash));
    }

    fn note_arrival(&mut self, key: &Key) {
        self.arrivals += 1;
        if let Some(stored) = self.stored.get_mut(key) {
            stored.arrived = self.arrivals;
        }
    }
}

impl Store {
    pub(crate) fn new(data: &Path) -> Self {
        let (root, index, is_used) = (data.join("files"), Mutex::default(), AtomicBool::default());
        let (run, restoring) = (unix_micros(), Mutex::default());
        Self { data: data.to_owned(), room: Room::new(&root), root, index, is_used, run, restoring }
    }

    pub(crate) fn is_used(&self) -> bool {
        self.is_used.load(Relaxed)
    }

    /// The folder with the bytes that are for an audience.
    pub(crate) fn folder(&self, audience: &Audience) -> PathBuf {
        self.root.join(match audience {
            Audience::Space(id) => format!("space-{id}"),
            Audience::Group(name) => format!("group-{}", Hash::of(name.as_bytes())),
            Audience::Open => "open".to_owned(),
        })
    }

    fn path(&self, (audience, hash): &Key) -> PathBuf {
        self.folder(audience).join(hash.to_string())
    }

    fn entry_path(&self, id: &Id) -> PathBuf {
        let name = Hash::of(&serde_json::to_vec(id).unwrap_or_default());
        self.root.join("entries").join(format!("{name}.json"))
    }

    fn link_path(&self, space: Hash, hash: Hash) -> PathBuf {
        self.data.join("blobs").join(space.to_string()).join(hash.to_string())
    }

    /// Creates the store if this is its first use, and a folder in it.
    fn prepare(&self, folder: &Path) -> Result<(), ErrorBody> {
        if !folder.is_dir() {
            self.room.change(|_| {})?;
            let made = make_folder(folder).and_then(|()| File::open(&self.root)?.sync_all());
            made.map_err(|e| disk_error(folder, &e))?;
        }
        Ok(())
    }

    fn write(&self, entry: &Entry) -> Result<(), ErrorBody> {
        self.prepare(&self.root.join("entries"))?;
        let path = self.entry_path(&id_of(&entry.offer));
        let written = synod_store::json::encode(entry).map_err(io::Error::from);
        written.and_then(|json| replace_file(&path, &json)).map_err(|e| disk_error(&path, &e))
    }

    /// Adds an entry, whose bytes need not be there yet, or renews it. Returns whether it is new.
    pub(crate) fn add(&self, offer: &Offer) -> Result<bool, ErrorBody> {
        self.add_stored(offer, None)
    }

    fn add_stored(&self, offer: &Offer, stored: Option<Storing>) -> Result<bool, ErrorBody> {
        let (id, mut index) = (id_of(offer), self.index.lock());
        let mut entry = Entry { offer: offer.clone(), unnamed: None, stored, members: None };
        if let Some(known) = index.entries.get_mut(&id) {
            if known.offer != *offer || known.unnamed.is_some() || stored.is_some() {
                // Requests of other members may overtake each other.
                entry.stored = known.stored.into_iter().chain(stored).max_by_key(|it| it.index);
                self.write(&entry)?;
                (known.offer, known.unnamed, known.stored) = (entry.offer, None, entry.stored);
            }
            return Ok(false);
        }
        if index.entries.len() >= MAX_ENTRIES {
            let why =
                format!("this node has {MAX_ENTRIES} files: remove some with `synod file rm`");
            return Err(error(Code::Full, why));
        }
        self.write(&entry)?;
        index.acquire(&offer.audience, offer.hash);
        index.entries.insert(id, entry);
        self.is_used.store(true, Relaxed);
        Ok(true)
    }

    /// What the sender of a folder that is here has left out. Blocks.
    pub(crate) fn left_out(&self, offer: &Offer) -> Result<LeftOut, ErrorBody> {
        if offer.kind != Kind::Folder {
            return Ok(LeftOut::default());
        }
        let path = self.path(&(offer.audience.clone(), offer.hash));
        Ok(manifest::left_out(&fs::read(&path).map_err(|e| disk_error(&path, &e))?))
    }

    fn read_manifest(&self, offer: &Offer) -> Result<Vec<Member>, ErrorBody> {
        let path = self.path(&(offer.audience.clone(), offer.hash));
        let bytes = fs::read(&path).map_err(|e| disk_error(&path, &e))?;
        if Hash::of(&bytes) != offer.hash {
            return Err(error(
                Code::Damaged,
                format!("{} is corrupt (hash mismatch)", path.display()),
            ));
        }
        let refused = |why| error(Code::Refused, format!("the folder {:?}: {why}", offer.name));
        manifest::decode(&bytes).map_err(refused)
    }

    /// Has the entry of a folder, whose manifest is there, keep its files. Returns the offer with its true total, and
    /// the files. The code is `refused` if the manifest is invalid.
    pub(crate) fn add_members(&self, offer: &Offer) -> Result<(Offer, Vec<Content>), ErrorBody> {
        let members = self.read_manifest(offer)?;
        let total = offer.size + members.iter().map(|member| member.size).sum::<u64>();
        let (offer, contents) = (Offer { total, ..offer.clone() }, manifest::contents(&members));
        self.add(&offer)?;
        let mut index = self.index.lock();
        let entry = index.entries.get_mut(&id_of(&offer));
        if let Some(entry) = entry.filter(|entry| entry.members.is_none()) {
            entry.members = Some(contents.iter().copied().collect());
            contents.iter().for_each(|(hash, _)| index.acquire(&offer.audience, *hash));
        }
        Ok((offer, contents.into_iter().map(|(hash, size)| Content { hash, size }).collect()))
    }

    /// The whole bytes of an audience that would go with these entries, since no other one needs them.
    pub(crate) fn freed_by(&self, audience: &Audience, offers: &[Offer]) -> BTreeSet<Hash> {
        let (index, mut uses) = (self.index.lock(), BTreeMap::<Hash, usize>::new());
        let offers = offers.iter().filter(|offer| offer.audience == *audience);
        for Entry { offer, members, .. } in offers.filter_map(|it| index.entries.get(&id_of(it))) {
            for hash in members.iter().flatten().map(|(hash, _)| *hash).chain([offer.hash]) {
                *uses.entry(hash).or_default() += 1;
            }
        }
        uses.retain(|hash, uses| {
            let stored = index.stored.get(&(audience.clone(), *hash));
            stored.is_some_and(|stored| stored.is_whole && stored.uses == *uses)
        });
        uses.into_keys().collect()
    }

    /// Removes an entry, and the bytes that no other one needs.
    pub(crate) fn remove(&self, offer: &Offer) -> Result<(), ErrorBody> {
        self.remove_in(&mut self.index.lock(), &id_of(offer))
    }

    /// Removes a blob if `goes` says so, given when it was stored. Nobody can store it again between the two.
    pub(crate) fn remove_if(
        &self,
        offer: &Offer,
        goes: impl FnOnce(Option<Storing>) -> bool,
    ) -> Result<(), ErrorBody> {
        let (id, mut index) = (id_of(offer), self.index.lock());
        match index.entries.get(&id).is_some_and(|entry| goes(entry.stored)) {
            true => self.remove_in(&mut index, &id),
            false => Ok(()),
        }
    }

    fn remove_in(&self, index: &mut Index, id: &Id) -> Result<(), ErrorBody> {
        let path = self.entry_path(id);
        // Synced, so that what was withdrawn is not served again after a crash.
        match fs::remove_file(&path)
            .and_then(|()| File::open(self.root.join("entries"))?.sync_all())
        {
            Err(e) if e.kind() != ErrorKind::NotFound => return Err(disk_error(&path, &e)),
            _ => {}
        }
        let Some(Entry { offer, members, .. }) = index.entries.remove(id) else { return Ok(()) };
        for hash in members.iter().flatten().map(|(hash, _)| *hash).chain([offer.hash]) {
            self.release(index, &(offer.audience.clone(), hash));
        }
        self.is_used.store(!index.entries.is_empty(), Relaxed);
        Ok(())
    }

    fn release(&self, index: &mut Index, key: &Key) {
        let Some(stored) = index.stored.get_mut(key) else { return };
        stored.uses -= 1;
        if stored.uses > 0 {
            return;
        }
        self.room.give_back(stored.bytes);
        index.stored.remove(key);
        self.discard_bytes(key);
    }

    fn discard_bytes(&self, key: &Key) {
        if let (Audience::Space(space), hash) = key {
            discard(&self.link_path(*space, *hash));
        }
        for extension in PARTIAL.into_iter().chain(["", OUTBOARD]) {
            discard(&self.path(key).with_extension(extension));
        }
    }

    /// Puts synced bytes and their outboard in their place, unless they are there already.
    fn settle(&self, key: &Key, content: Content, [data, outboard]: [&Path; 2]) -> io::Result<()> {
        let (path, mut index) = (self.path(key), self.index.lock());
        if let Some(stored) = index.stored.get_mut(key).filter(|stored| !stored.is_whole) {
            if content.has_outboard() {
                fs::rename(outboard, path.with_extension(OUTBOARD))?;
            }
            fs::set_permissions(data, Permissions::from_mode(0o400))?;
            fs::rename(data, &path)?;
            self.room.add(content.size);
            self.room.give_back(stored.bytes);
            (stored.bytes, stored.is_whole) = (content.size, true);
            index.note_arrival(key);
        }
        PARTIAL.into_iter().for_each(|extension| discard(&path.with_extension(extension)));
        Ok(())
    }

    /// Makes it durable that what was put in place for an audience is there.
    pub(crate) fn sync(&self, audience: &Audience) -> Result<(), ErrorBody> {
        let folder = self.folder(audience);
        File::open(&folder).and_then(|open| open.sync_all()).map_err(|e| disk_error(&folder, &e))
    }

    /// Up to `max` entries that match, if anything is wanted, and that `keeps` lets pass.
    pub(crate) fn select(
        &self,
        wanted: Option<&Wanted>,
        max: usize,
        keeps: impl Fn(&Offer) -> bool,
    ) -> Vec<Held> {
        let index = self.index.lock();
        let entries: Box<dyn Iterator<Item = (&Id, &Entry)>> = match wanted {
            Some(Wanted::Hash(hash)) => {
                let first = (*hash, Audience::Space(Hash([0; 32])), Kind::Folder, String::new());
                Box::new(index.entries.range(first..).take_while(move |(id, _)| id.0 == *hash))
            }
            _ => Box::new(index.entries.iter()),
        };
        let matches = |entry: &&Entry| wanted.is_none_or(|wanted| wanted.matches(&entry.offer));
        let entries = entries.map(|(_, entry)| entry).filter(matches);
        entries.filter(|entry| keeps(&entry.offer)).take(max).map(|it| index.held(it)).collect()
    }

    /// The bytes that are there of a hash, and whether that is all.
    pub(crate) fn stored(&self, audience: &Audience, hash: Hash) -> (u64, bool) {
        let index = self.index.lock();
        let stored = index.stored.get(&(audience.clone(), hash));
        stored.map_or((0, false), |stored| (stored.bytes, stored.is_whole))
    }

    /// Opens whole bytes.
    pub(crate) fn open(&self, audience: &Audience, hash: Hash) -> io::Result<Opened> {
        let (size, true) = self.stored(audience, hash) else {
            return Err(ErrorKind::NotFound.into());
        };
        let (content, path) = (Content { hash, size }, self.path(&(audience.clone(), hash)));
        let outboard = content.has_outboard().then(|| File::open(path.with_extension(OUTBOARD)));
        Ok(Opened { content, data: File::open(path)?, outboard: outboard.transpose()? })
    }

    /// Checks and opens whole bytes, whichever audience they are for.
    pub(crate) fn open_any(&self, hash: Hash) -> Result<Option<Opened>, ErrorBody> {
        let (mut audiences, index) = (Vec::new(), self.index.lock());
        let mut next = index.stored.first_key_value();
        while let Some(((audience, _), _)) = next {
            audiences.push(audience.clone());
            let after = std::ops::Bound::Excluded((audience.clone(), Hash([u8::MAX; 32])));
            next = index.stored.range((after, std::ops::Bound::Unbounded)).next();
        }
        drop(index);
        let mut was_damaged = false;
        for audience in &audiences {
            was_damaged |= self.drop_if_damaged(audience, hash)?;
            if let Ok(opened) = self.open(audience, hash) {
                return Ok(Some(opened));
            }
        }
        if was_damaged { Err(damage_error(hash, "fetch or share it again")) } else { Ok(None) }
    }

    /// Keeps whole bytes of a space as a blob, and returns the path for programs. `None` if they are not there.
    pub(crate) fn link(&self, space: Hash, hash: Hash) -> Result<Option<PathBuf>, ErrorBody> {
        self.link_stored(space, hash, None)
    }

    /// The same, and notes that a program has just stored them.
    pub(crate) fn link_stored(
        &self,
        space: Hash,
        hash: Hash,
        stored: Option<Storing>,
    ) -> Result<Option<PathBuf>, ErrorBody> {
        let audience = Audience::Space(space);
        self.drop_if_changed(&(audience.clone(), hash))?;
        let (size, true) = self.stored(&audience, hash) else { return Ok(None) };
        self.add_stored(&Offer::of_blob(space, hash, size), stored)?;
        let (link, path) = (self.link_path(space, hash), self.path(&(audience, hash)));
        let _index = self.index.lock();
        if stamp(&link).is_some_and(|linked| Some(linked) != stamp(&path)) {
            discard(&link);
        }
        match link.parent().map_or(Ok(()), make_folder).and_then(|()| fs::hard_link(path, &link)) {
            Err(e) if e.kind() == ErrorKind::NotFound => Ok(None),
            Err(e) if e.kind() != ErrorKind::AlreadyExists => Err(disk_error(&link, &e)),
            _ => Ok(Some(link)),
        }
    }

    /// Has `judge` say what is noted of a blob from now on, or with `None` that it is removed. Nobody can use the blob
    /// between the decision and the removal.
    pub(crate) fn review(
        &self,
        offer: &Offer,
        judge: impl FnOnce(Option<Unnamed>) -> Option<Option<Unnamed>>,
    ) -> Result<(), ErrorBody> {
        let (id, mut index) = (id_of(offer), self.index.lock());
        let Some(entry) = index.entries.get_mut(&id) else { return Ok(()) };
        match judge(entry.unnamed) {
            None => self.remove_in(&mut index, &id),
            Some(unnamed) if unnamed == entry.unnamed => Ok(()),
            Some(unnamed) => {
                entry.unnamed = unnamed;
                self.write(entry)
            }
        }
    }
}

/// Whole bytes that are open.
#[derive(Debug)]
pub(crate) struct Opened {
    pub(crate) content: Content,
    pub(crate) data: File,
    pub(crate) outboard: Option<File>,
}
