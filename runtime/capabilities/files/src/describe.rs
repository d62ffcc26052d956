//! Offers as people see them.

use crate::names::printable;
use crate::types::{Audience, AudienceName, FileInfo, Kind, Offer};
use synod_capability::Host;

/// Returns the function that shows offers, with the names that their spaces have on this node.
pub(crate) fn describer(host: &dyn Host) -> impl Fn(Offer, Option<u64>) -> FileInfo + use<> {
    let spaces = host.spaces();
    move |offer, stored| {
        let audience = match &offer.audience {
            Audience::Space(id) => match spaces.iter().find(|space| space.id() == id.0) {
                Some(space) => AudienceName::Space(space.name().to_owned()),
                None => AudienceName::Space(id.to_string()),
            },
            Audience::Group(name) => AudienceName::Group(printable(name)),
            Audience::Open => AudienceName::Open,
        };
        let Offer { hash, name, kind, size, total, .. } = offer;
        // People do not count the manifest.
        let manifest = if kind == Kind::Folder { size } else { 0 };
        let stored = stored.map(|stored| stored.saturating_sub(manifest));
        let bytes = total.saturating_sub(manifest);
        FileInfo { hash, name, kind, bytes, audience, stored, nodes: Vec::new(), named: false }
    }
}
