//! Images: snapshots that name the tables of this node in place of their facts. So they are quick to write and to read.
//!
//! ```text
//! table = [100, file, predicate, [written at, live slots, live places*]]      facts digest = [101, bytes]
//! ```
//! These come before the key versions. An image never leaves its node, which can do without it.

use super::State;
use super::items::{self, kind};
use super::snapshot::{FactsItem, SnapshotJob};
use bytes::Bytes;
use synod_term::cbor::{Reader, Writer};

/// Returns the items of an image: of the whole state, or of what engines need. `None` if a table has no file.
pub(super) fn encode(state: &State, is_whole: bool) -> Option<Vec<Bytes>> {
    state.kb().tables().try_for_each(|table| table.file().map(drop))?;
    let (mut all, mut w) = (Vec::new(), Writer::new());
    if is_whole {
        all = SnapshotJob::without_facts(state);
        w.array(2).uint(kind::FACTS_DIGEST).bytes(&state.kb().digest().to_bytes());
    } else {
        all.extend(items::encode_first(state));
        w.array(2).uint(kind::END).bytes(&[0; 32]);
    }
    all.push(w.into_vec().into());
    for (place, (_, predicate)) in state.kb().predicates().enumerate() {
        for layer in &predicate.layers {
            let mut w = Writer::new();
            layer.write(w.array(4).uint(kind::TABLE).uint(layer.table.file()?).uint(place as u64));
            all.push(w.into_vec().into());
        }
        let mut item = FactsItem::new(place);
        for (order, fact) in &predicate.loose {
            if item.add(*order, fact) {
                all.extend(std::mem::replace(&mut item, FactsItem::new(place)).finish());
            }
        }
        all.extend(item.finish());
    }
    all.sort_by_cached_key(|item| {
        let mut r = Reader::new(item);
        r.array().and_then(|_| r.uint()).ok().map(kind::place)
    });
    Some(all)
}
