//! Answers of simulated members to observers, as in `runtime/spaces/space/src/observing/serving.rs`.

use super::node::Running;
use super::observers::{Observers, place_of};
use super::snapshots::{SPACE, folder, kept};
use synod_core::apply::{Restore, State};
use synod_core::group::Place;
use synod_core::group::observer::{Answer, Fetched, Found, Piece, Request};
use synod_core::log::Position;
use synod_core::snapshot::Reader;

pub(crate) fn answer_of(
    observers: &mut Observers,
    m: u64,
    run: &Running,
    request: Request,
) -> Fetched<Vec<u8>> {
    let last = place_of(run);
    match request {
        Request::Entries { before, chain } => {
            let mut others = places(run);
            let origin = State::new(SPACE).place();
            others.push(Place { at: Position::default(), chain: origin });
            let publisher = observers.publishers.entry(m).or_default();
            let found =
                publisher.places.find(&run.shell.log.reader(), &others, (before, &chain), &last);
            match found {
                Ok(Found::Entries(entries, place)) => {
                    let head = observers.head(m, run, place);
                    let before = place.at.index - entries.len() as u64;
                    Fetched::Answer(Answer::Piece(Piece { head, before, entries }))
                }
                Ok(Found::Gone) => Fetched::Answer(Answer::Gone),
                Ok(Found::Diverged) => Fetched::Answer(Answer::Diverged),
                Err(_) => Fetched::Answer(Answer::Busy),
            }
        }
        Request::Snapshot => {
            let Some(place) = places(run).into_iter().max_by_key(|place| place.at.index) else {
                return Fetched::Answer(Answer::Gone);
            };
            let all = synod_core::snapshot::list(&run.shell.disk, folder()).unwrap_or_default();
            let path = all.iter().find(|(index, _)| *index == place.chain.index);
            let Some(file) = path.and_then(|(_, path)| run.shell.disk.contents(path)) else {
                return Fetched::Answer(Answer::Gone);
            };
            Fetched::Snapshot(observers.head(m, run, place), file)
        }
        Request::Index => Fetched::Answer(Answer::Index(run.state().index())),
    }
}

/// Returns the positions of a member's snapshots.
fn places(run: &Running) -> Vec<Place> {
    let all = kept(&run.shell.disk).unwrap_or_default();
    let paths = synod_core::snapshot::list(&run.shell.disk, folder()).unwrap_or_default();
    let paths = paths.into_iter().filter(|(index, _)| all.iter().any(|kept| kept.index == *index));
    let place = |(_, path): (u64, std::path::PathBuf)| {
        let mut reader = Reader::open(&run.shell.disk, &path, Some(SPACE)).ok()?;
        let at = reader.meta().at;
        let first = reader.next()?.ok()?;
        Some(Place { at, chain: Restore::place_of(&first.items).ok()? })
    };
    paths.filter_map(place).collect()
}
