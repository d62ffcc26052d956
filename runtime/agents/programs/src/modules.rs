//! The space's modules for engines: which version counts at a position, and the files that it is loaded from.

use super::versions;
use crate::errors::existence_error;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use synod_api::hex::hex;
use synod_core::module_text;
use synod_space::Space;
use synod_store::past::At;
use synod_term::Term;

/// Versions of modules that an agent's folder has, at most. An engine reads its own when it loads the program.
const MAX_VERSIONS: usize = 64;
/// Numbers folders that are being written.
static NEXT_FOLDER: AtomicU64 = AtomicU64::new(0);

/// Returns a module's text for an engine whose first event is at `begins_at`, or 0 if none waits, and an index at
/// which the text was current. `NAME@PIN` names a version that never changes.
pub async fn module_text(space: &Space, name: &str, begins_at: u64) -> Result<(String, u64), Term> {
    if let Some((module, pin)) = name.split_once('@') {
        let versions = versions::versions(space, module).await.unwrap_or_default();
        let version = versions::pinned(&versions, pin);
        let missing = || existence_error("module", Term::atom(name));
        return version.map(|version| (version.text.clone(), u64::MAX)).ok_or_else(missing);
    }
    let wanted = name.to_owned();
    let look = space.read_state(move |state| {
        let module = state.modules().get(&wanted);
        module.map(|module| (module.text.clone(), module.index, state.index()))
    });
    let missing = || existence_error("module", Term::atom(name));
    let (text, published, now) = look.await.flatten().ok_or_else(missing)?;
    if begins_at == 0 || published < begins_at {
        return Ok((text, now));
    }
    if let Some(before) = text_before(space, name.to_owned(), begins_at).await {
        return Ok((before, begins_at));
    }
    // The log no longer has the old text, or the module did not exist yet: then its first version counts.
    let versions = versions::versions(space, name).await.unwrap_or_default();
    let version = versions.iter().rfind(|version| version.index <= begins_at).or(versions.first());
    Ok(version.map_or((text, now), |version| (version.text.clone(), version.index.max(begins_at))))
}

/// Returns a module's text as it was at an index.
async fn text_before(space: &Space, name: String, index: u64) -> Option<String> {
    let past = space.past().await.ok()?;
    let state = tokio::task::spawn_blocking(move || past.state_at(At::Index(index))).await;
    Some(state.ok()?.ok()?.modules().get(&name)?.text.clone())
}

/// Writes the files of a module to a folder of its text's own, and returns the path of the main one. Engines that load other
/// versions at the same time have their own files.
pub fn write_version(folder: &Path, name: &str, text: &str) -> io::Result<PathBuf> {
    // The files are named after the module, and one text can have several names: `prices` and `prices@3`.
    let hash = blake3::Hasher::new()
        .update(name.as_bytes())
        .update(b"\0")
        .update(text.as_bytes())
        .finalize();
    let version = hex(&hash.as_bytes()[..8]);
    let own = folder.join(&version);
    if !own.exists() {
        remove_old_versions(folder);
        // Renamed when it is complete, since another engine may want it at the same moment.
        let next = NEXT_FOLDER.fetch_add(1, Ordering::Relaxed);
        let new = folder.join(format!("{version}.{next}.new"));
        write_files(&new, name, text)?;
        if std::fs::rename(&new, &own).is_err() {
            std::fs::remove_dir_all(&new)?;
        }
    }
    let (_, files) = module_text::split(text);
    let name = file_stem(name);
    let main = format!("{name}.pl");
    Ok(if files.is_empty() { own.join(main) } else { own.join(name).join(main) })
}

/// Returns as much of a module's name as a file's name of 255 bytes has room for.
fn file_stem(name: &str) -> &str {
    &name[..name.floor_char_boundary(255 - ".pl".len())]
}

/// Removes the versions that were written first, beyond [`MAX_VERSIONS`].
fn remove_old_versions(folder: &Path) {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let written = |entry: &std::fs::DirEntry| entry.metadata().and_then(|of| of.modified()).ok();
    let mut all: Vec<_> = entries.map(|entry| (written(&entry), entry.path())).collect();
    all.sort();
    let surplus = all.len().saturating_sub(MAX_VERSIONS);
    for (_, path) in all.into_iter().take(surplus) {
        // What stays takes room, and does no other harm.
        drop(std::fs::remove_dir_all(&path).or_else(|_| std::fs::remove_file(&path)));
    }
}

/// Writes the files of a module below a folder that the engine may read, and returns the path of the main one.
pub fn write_files(folder: &Path, name: &str, text: &str) -> io::Result<PathBuf> {
    let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '@');
    if name.is_empty() || !name.chars().all(is_plain) {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "not a valid module name"));
    }
    let name = file_stem(name);
    let (main, files) = module_text::split(text);
    let folder = match files.is_empty() {
        true => folder.to_owned(),
        false => folder.join(name),
    };
    std::fs::create_dir_all(&folder)?;
    for (name, file) in files {
        let path = folder.join(name);
        std::fs::create_dir_all(path.parent().unwrap_or(&folder))?;
        std::fs::write(path, file)?;
    }
    let path = folder.join(format!("{name}.pl"));
    std::fs::write(&path, main)?;
    Ok(path)
}
