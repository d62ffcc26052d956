//! Applies commands of the log while another thread reads the next ones. Reading, hashing and decoding are half of the work.

use super::{Commands, PastError};
use std::panic::resume_unwind;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;
use synod_core::apply::{Chain, State};
use synod_core::command::Command;

/// A group is complete with so many commands or bytes. It should stay in the processor's cache.
const GROUP_COMMANDS: usize = 512;
const GROUP_BYTES: usize = 256 << 10;
/// The most groups that wait.
const MAX_QUEUED: usize = 4;

/// Commands with their places. One that cannot be decoded has a place, too.
type Group = Vec<(Chain, Option<Command>)>;

/// Applies the commands that follow a state, as long as their places are wanted.
pub(super) fn apply_while(
    state: &mut State,
    commands: Commands,
    is_wanted: impl Fn(&Chain) -> bool + Send,
) -> Result<(), PastError> {
    thread::scope(|scope| {
        let ((sender, groups), place) = (sync_channel(MAX_QUEUED), state.place());
        let reader = thread::Builder::new().name("replay".to_owned());
        let reader = reader.spawn_scoped(scope, move || read(place, commands, is_wanted, &sender));
        let reader = reader.map_err(PastError::Thread)?;
        for (place, command) in groups.into_iter().flatten() {
            state.apply_decoded(&place, command);
        }
        reader.join().unwrap_or_else(|cause| resume_unwind(cause))
    })
}

fn read(
    mut place: Chain,
    mut commands: Commands,
    is_wanted: impl Fn(&Chain) -> bool,
    to: &SyncSender<Group>,
) -> Result<(), PastError> {
    let new = || (Group::with_capacity(GROUP_COMMANDS), 0);
    let (mut group, mut bytes) = new();
    while let Some((stamp, command)) = commands.next_command()? {
        place.follow(stamp, &command);
        if !is_wanted(&place) {
            break;
        }
        group.push((place, Command::decode(&command).ok()));
        bytes += command.len();
        if group.len() == GROUP_COMMANDS || bytes >= GROUP_BYTES {
            if to.send(group).is_err() {
                return Ok(());
            }
            (group, bytes) = new();
        }
    }
    drop(to.send(group));
    Ok(())
}
