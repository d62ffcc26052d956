//! The files of spaces that this node observes.

use super::{Folder, FolderError, Found, make, write_json};
use serde::{Deserialize, Serialize};
use synod_api::hex::{fixed, hex};
use synod_core::apply::Chain;
use synod_core::group::Place;
use synod_core::log::Position;

/// The file in a space's folder that makes this node an observer.
pub(super) const OBSERVER: &str = "observer.json";

/// The information about a space that this node observes. The contents are secret to the observers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObserverFile {
    /// The key of the space's observers, in hexadecimal.
    pub key: String,
    /// The place at which `voters` were the voters. The log has to contain it.
    pub at: PlaceText,
    /// The voters' peer ids, in hexadecimal.
    pub voters: Vec<String>,
}

/// A place in a log, as text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceText {
    /// The term of Raft.
    pub term: u64,
    /// The index of Raft's entry.
    pub entry: u64,
    /// The space's index.
    pub index: u64,
    /// The space's time.
    pub time: u64,
    /// The chain there, in hexadecimal.
    pub chain: String,
}

impl PlaceText {
    /// Converts a place to text.
    pub fn of(place: &Place) -> Self {
        let Place { at, chain } = place;
        let (term, entry) = (at.term, at.index);
        Self { term, entry, index: chain.index, time: chain.time, chain: hex(&chain.hash) }
    }

    /// Parses the place.
    pub fn read(&self) -> Option<Place> {
        let at = Position { term: self.term, index: self.entry };
        let chain = Chain { index: self.index, time: self.time, hash: fixed(&self.chain)? };
        Some(Place { at, chain })
    }
}

impl Folder {
    /// The spaces that this node observes, by name.
    pub fn observations(&self) -> Result<Vec<Found<ObserverFile>>, FolderError> {
        self.with(OBSERVER)
    }

    /// Stores that this node observes a space, as the last step of joining it.
    pub fn become_observer(&self, name: &str, observer: &ObserverFile) -> Result<(), FolderError> {
        let folder = self.root.join("spaces").join(name);
        make(&folder)?;
        write_json(&folder.join(OBSERVER), observer).map(drop)
    }
}
