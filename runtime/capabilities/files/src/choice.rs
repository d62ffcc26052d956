//! Which file a name stands for. Pure.

use crate::types::{FileInfo, Hash, Wanted, some_of};
use std::collections::{BTreeMap, BTreeSet};
use synod_api::{Code, ErrorBody, error};
use synod_cli::table::bytes;

/// How the asking node is called among those that have a file.
pub(crate) const HERE: &str = "this node";
/// The hashes that the error about an ambiguous name lists.
const MAX_LISTED: usize = 8;

/// Returns the only hash among those that a name has.
pub(crate) fn only_hash(wanted: &Wanted, files: &[FileInfo]) -> Result<Option<Hash>, ErrorBody> {
    let mut by_hash = BTreeMap::<Hash, Vec<&FileInfo>>::new();
    for file in files {
        by_hash.entry(file.hash).or_default().push(file);
    }
    if by_hash.len() <= 1 {
        return Ok(by_hash.into_keys().next());
    }
    let listed = by_hash.iter().take(MAX_LISTED).map(|(hash, same)| shown(*hash, same));
    let (count, listed) = (by_hash.len(), listed.collect::<Vec<_>>().join(", "));
    let mut why = format!("{count} files are named {wanted}; give one of the hashes: {listed}");
    // Offers have no time, so this node's copy may as well be the newer one.
    let mut own = by_hash.iter().filter(|(_, same)| same.iter().any(|it| it.nodes == [HERE]));
    if let (Some((hash, _)), None) = (own.next(), own.next()) {
        why += &format!("; if this node's copy is out of date, `synod file rm {hash}` removes it");
    }
    Err(error(Code::Ambiguous, why))
}

/// Refuses a file that anybody may have offered under its name, while members that may have another one are away.
pub(crate) fn check_origin(
    wanted: &Wanted,
    hash: Hash,
    files: &[FileInfo],
    absent_members: &[String],
) -> Result<(), ErrorBody> {
    let is_named = matches!(wanted, Wanted::Name(_));
    if !is_named || absent_members.is_empty() || files.iter().any(FileInfo::is_for_space) {
        return Ok(());
    }
    let (file, absent) = (shown(hash, &files.iter().collect::<Vec<_>>()), some_of(absent_members));
    let why = format!(
        "{absent} could not be asked for {wanted}, and the file of that name that is offered is not of a space, \
         so it may be anybody's; try again later, or give its hash: {file}"
    );
    Err(error(Code::Ambiguous, why))
}

/// A hash with its size, its audiences, and who has it.
fn shown(hash: Hash, same: &[&FileInfo]) -> String {
    let listed = |all: BTreeSet<String>| some_of(&Vec::from_iter(all));
    let size = bytes(same.first().map_or(0, |file| file.bytes));
    let audiences = listed(same.iter().map(|file| file.audience.to_string()).collect());
    match listed(same.iter().flat_map(|file| file.nodes.clone()).collect()).as_str() {
        "" => format!("{hash} ({size}, {audiences})"),
        nodes => format!("{hash} ({size}, {audiences}, on {nodes})"),
    }
}
