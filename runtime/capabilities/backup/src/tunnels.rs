//! The tunnels of a node. A restore switches them off: the copy may run beside the original, and would then carry each
//! datagram a second time, and claim the same addresses on a LAN.

use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::path::Path;
use synod_store::json::{decode, paths_in};

/// The options of all tunnels.
pub(crate) const FILE: &str = "tunnels.json";
/// The folder with the addresses that far devices have got, which people have saved.
pub(crate) const ALIASES: &str = "tunnel-aliases";

/// The paths of these files below a data folder.
pub(crate) fn files_in(data: &Path) -> impl Iterator<Item = String> + use<> {
    let names =
        paths_in(&data.join(ALIASES)).filter_map(|it| Some(it.file_name()?.to_str()?.to_owned()));
    let aliases =
        names.filter(|name| name.ends_with(".json")).map(|name| format!("{ALIASES}/{name}"));
    aliases.chain([FILE.to_owned()])
}

/// Reads [`FILE`], with all fields that the node knows of it.
pub(crate) fn read(content: &[u8]) -> Option<Map<String, Value>> {
    decode::<Map<_, _>>(content)
        .ok()
        .filter(|file| file.get("tunnels").is_some_and(Value::is_array))
}

/// Makes the file that of a restored node, whose spaces have the new `ids` for their old ones. Returns the names of the
/// tunnels.
pub(crate) fn switch_off(
    file: &mut Map<String, Value>,
    ids: &BTreeMap<String, String>,
) -> Vec<String> {
    let tunnels = file.get("tunnels").and_then(Value::as_array).into_iter().flatten();
    let names: Vec<_> = tunnels.filter_map(|it| Some(it["name"].as_str()?.to_owned())).collect();
    file.insert("off".to_owned(), names.clone().into());
    // It gets a tag of its own, or it would take the firewall rules of the original for its own.
    file.insert("tag".to_owned(), "".into());
    let bound =
        file.get_mut("spaces").and_then(Value::as_object_mut).into_iter().flat_map(Map::values_mut);
    for id in bound.filter_map(Value::as_object_mut).flat_map(Map::values_mut) {
        if let Some(new) = id.as_str().and_then(|old| ids.get(old)) {
            *id = new.as_str().into();
        }
    }
    names
}
