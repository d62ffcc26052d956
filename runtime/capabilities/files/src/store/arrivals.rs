//! The files of a space in the order of their arrival, so that who follows them need not read all again.

use super::Store;
use crate::types::{Audience, Hash, Kind};
use serde::{Deserialize, Serialize};

/// A place among the arrivals of a store. The default is before all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cursor {
    run: u64,
    number: u64,
}

impl Store {
    /// Returns up to `max` whole files and blobs of a space that have arrived after a place, and the place after them.
    pub(crate) fn arrivals(&self, space: Hash, after: Cursor, max: usize) -> (Vec<Hash>, Cursor) {
        let (index, audience) = (self.index.lock(), Audience::Space(space));
        let after = if after.run == self.run { after.number } else { 0 };
        let mut found = Vec::new();
        if after < index.arrivals {
            let ids = index.entries.keys().filter(|id| id.1 == audience && id.2 != Kind::Folder);
            found.extend(ids.filter_map(|(hash, ..)| {
                let stored = index.stored.get(&(audience.clone(), *hash))?;
                (stored.is_whole && stored.arrived > after).then_some((stored.arrived, *hash))
            }));
        }
        found.sort_unstable();
        found.dedup();
        let number = found.get(max).map_or(index.arrivals, |(next, _)| next - 1);
        let hashes = found.into_iter().take(max).map(|(_, hash)| hash).collect();
        (hashes, Cursor { run: self.run, number })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Intake;

    #[test]
    fn each_blob_is_listed_once_and_again_after_a_restart() {
        let data = tempfile::tempdir().unwrap();
        let (store, space) = (Store::new(data.path()), Hash([1; 32]));
        let add = |space, text: &str| {
            let mut intake = Intake::new(&store, &Audience::Space(space)).unwrap();
            let hash = intake.take(text.as_bytes(), None).unwrap().hash;
            store.link(space, hash).unwrap();
            hash
        };
        let [a, b, c] = ["a", "b", "c"].map(|text| add(space, text));
        add(Hash([2; 32]), "of another space");
        let (first, cursor) = store.arrivals(space, Cursor::default(), 2);
        let (second, cursor) = store.arrivals(space, cursor, 2);
        assert_eq!((first, second), (vec![a, b], vec![c]));
        assert_eq!(store.arrivals(space, cursor, 2), (Vec::new(), cursor));
        let d = add(space, "d");
        assert_eq!(store.arrivals(space, cursor, 2).0, [d]);
        let again = Store::new(data.path());
        again.load().unwrap();
        assert_eq!(again.arrivals(space, cursor, 9).0.len(), 4);
    }
}
