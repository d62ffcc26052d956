//! Which blobs of a space belong to a backup. `docs/reference/formats.md` has the layout of their store.

use super::index::{LEFT_OUT, blobs_path};
use super::source::{Source, SourceFile};
use serde_json::Value;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use synod_api::hex::{fixed, hex};
use synod_capability::RESTORED_BLOBS;
use synod_core::blobs::{BlobHash, erased, named};
use synod_core::kb::Kb;
use synod_core::subject::{Declared, KeyRing, Subjects};
use synod_store::files::SUBJECT_KEYS;
use synod_store::json::paths_in;
use synod_store::past::{At, Past, despite_damage};

/// The facts of a space, and what opens them.
pub(crate) type Facts = (Kb, Arc<Subjects>);

/// The files in a folder that are named by a hash.
fn hashes_in(folder: &Path) -> BTreeMap<BlobHash, PathBuf> {
    paths_in(folder).filter_map(|path| Some((fixed(path.file_name()?.to_str()?)?, path))).collect()
}

fn store_of(data: &Path, space: [u8; 32]) -> PathBuf {
    data.join("files").join(format!("space-{}", hex(&space)))
}

/// Adds the blobs of a space, and those of its shared files that facts name. A blob that no fact names is added, too, for an
/// event or pending work may have its hash, unless it is erased. `facts` is called only if the space has files.
pub(crate) fn add(
    source: &mut Source,
    data: &Path,
    (name, id): (&str, [u8; 32]),
    facts: impl FnOnce() -> Option<Facts>,
) {
    let mut files = hashes_in(&store_of(data, id));
    let mut restored = hashes_in(&data.join("spaces").join(name).join(RESTORED_BLOBS));
    let linked = hashes_in(&data.join("blobs").join(hex(&id)));
    if !files.is_empty()
        && let Some((kb, subjects)) = facts()
    {
        let unwanted = despite_damage(|| {
            let all: BTreeSet<_> = files.keys().copied().collect();
            let erased = erased(&kb, &subjects.keys, &all);
            let is_doubtful =
                |hash: &BlobHash| erased.contains_key(hash) || !linked.contains_key(hash);
            let doubtful: BTreeSet<_> = all.into_iter().filter(is_doubtful).collect();
            Ok(if doubtful.is_empty() {
                doubtful
            } else {
                &doubtful - &named(&kb, &subjects, &doubtful)
            })
        });
        // If the facts cannot be read, too many files are better than too few.
        let unwanted = unwanted.unwrap_or_default();
        files.retain(|hash, _| !unwanted.contains(hash));
    }
    restored.append(&mut files);
    let below = blobs_path(name);
    let file = |(hash, place): (BlobHash, _)| {
        SourceFile::unopened(format!("{below}{}", hex(&hash)), place)
    };
    source.files.extend(restored.into_iter().map(file));
}

/// The same for a node that does not run, and so cannot fetch the blobs that it has lost, or has only begun to fetch.
pub(crate) fn add_stored(source: &mut Source, data: &Path, (name, id): (&str, [u8; 32])) {
    let facts = LazyCell::new(|| stored_facts(&data.join("spaces").join(name)));
    add(source, data, (name, id), || (*facts).clone());
    let lost = |entry: PathBuf| {
        let entry: Value = serde_json::from_slice(&std::fs::read(entry).ok()?).ok()?;
        let (offer, hash) = (&entry["offer"], entry["offer"]["hash"].as_str()?);
        let is_blob = offer["kind"] == "blob" && offer["audience"]["space"] == hex(&id);
        fixed(hash).filter(|_| is_blob && !store_of(data, id).join(hash).exists())
    };
    let lost: BTreeSet<BlobHash> = paths_in(&data.join("files/entries")).filter_map(lost).collect();
    if !lost.is_empty()
        && let Some((kb, subjects)) = &*facts
        && let count @ 1.. =
            despite_damage(|| Ok(named(kb, subjects, &lost).len())).unwrap_or(lost.len())
    {
        source.leave_out(format!(
            "a part of the blobs of {name} {LEFT_OUT}: this node lacks {count} that facts name. Start it, so that it \
             fetches them"
        ));
    }
}

fn stored_facts(folder: &Path) -> Option<Facts> {
    let state = Past::of_folder(folder).ok()?.state_at(At::Time(u64::MAX)).ok()?;
    let subjects = match std::fs::read(folder.join(SUBJECT_KEYS)) {
        Ok(content) => Subjects::decode(&content).ok()?,
        Err(_) => Subjects { declared: Declared::of(state.kb()), keys: KeyRing::missing() },
    };
    Some((state.kb().clone(), Arc::new(subjects)))
}
